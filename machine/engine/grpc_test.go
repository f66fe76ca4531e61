package engine_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
)

// echo sends back the body of a gRPC call as it arrives.
func echo(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Trailer", "Grpc-Status")
	out := http.NewResponseController(w)
	out.Flush()
	for word := make([]byte, 100); ; {
		n, err := r.Body.Read(word)
		w.Write(word[:n])
		out.Flush()
		if err != nil {
			break
		}
	}
	w.Header().Set("Grpc-Status", "0")
}

// oneConn is a listener with a single connection.
type oneConn struct{ conns chan net.Conn }

func (l oneConn) Accept() (net.Conn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (l oneConn) Close() error   { return nil }
func (l oneConn) Addr() net.Addr { return &net.UnixAddr{} }

func h2c(handler http.HandlerFunc) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{Handler: handler, Protocols: protocols}
}

func TestCallsReachBuildKitOfAnyEngine(t *testing.T) {
	for version, upgrades := range map[string]int32{"1.41": 2, "1.53": 0} {
		synctest.Test(t, func(t *testing.T) {
			var came, upgraded atomic.Int32
			inner := h2c(echo)
			server := h2c(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/version":
					fmt.Fprintf(w, `{"ApiVersion":%q}`, version)
				case r.URL.Path == "/grpc" && r.Header.Get("Upgrade") == "h2c":
					upgraded.Add(1)
					conn, _, err := http.NewResponseController(w).Hijack()
					if err != nil {
						t.Error(err)
						return
					}
					io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
					one := make(chan net.Conn, 1)
					one <- conn
					close(one)
					inner.Serve(oneConn{one})
				case r.ProtoMajor == 2 && version == "1.53":
					echo(w, r)
				default:
					http.NotFound(w, r)
				}
			})
			server.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					came.Add(1)
				}
			}
			pipe := enginetest.Listen()
			go server.Serve(pipe)
			defer inner.Close()
			defer server.Close()
			e, err := engine.New(engine.Config{Dial: pipe.Dial})
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			way := e.GRPC()
			for range 2 { // both calls run at the same time
				in, out := io.Pipe()
				defer out.Close()
				req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://any/moby.buildkit.v1.Control/Session", in)
				resp, err := way.RoundTrip(req)
				if err != nil {
					t.Fatal(version, err)
				}
				defer resp.Body.Close()
				for _, word := range []string{"hello", "again"} {
					io.WriteString(out, word)
					got := make([]byte, len(word))
					if _, err := io.ReadFull(resp.Body, got); string(got) != word {
						t.Fatalf("%s: got %q, %v", version, got, err)
					}
				}
				out.Close()
				if rest, err := io.ReadAll(resp.Body); len(rest) > 0 || err != nil || resp.Trailer.Get("Grpc-Status") != "0" {
					t.Errorf("%s: ends with %q, %v and %v", version, rest, err, resp.Trailer)
				}
			}
			if upgraded.Load() != upgrades || came.Load() != 3 {
				t.Errorf("%s: %d of %d connections were upgraded", version, upgraded.Load(), came.Load())
			}
		})
	}
}

func TestAnEngineWithoutBuildKitSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := h2c(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/version" {
				fmt.Fprint(w, `{"ApiVersion":"1.30"}`)
				return
			}
			http.NotFound(w, r)
		})
		pipe := enginetest.Listen()
		go server.Serve(pipe)
		defer server.Close()
		e, err := engine.New(engine.Config{Dial: pipe.Dial})
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://any/x.Y/Z", strings.NewReader("hello"))
		if _, err := e.GRPC().RoundTrip(req); err == nil || !strings.Contains(err.Error(), "connect to the engine's BuildKit: the engine answered 404") {
			t.Errorf("got %v", err)
		}
	})
}
