package identity

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheNewestHandshakeGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all turns
		var order []int
		all.take(t.Context())
		for i, patience := range []time.Duration{time.Hour, time.Second, time.Hour} {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			go func() {
				if all.take(ctx) == nil {
					order = append(order, i)
					all.pass()
				}
			}()
			time.Sleep(time.Minute)
		}
		all.pass()
		if synctest.Wait(); !slices.Equal(order, []int{2, 0}) || all.taken {
			t.Errorf("order %v, still taken: %v", order, all.taken)
		}
	})
}

func TestOnlyRaftNeedsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id, ln := newNode(t, newCluster(t)), newPipes()
		port := NewPort(ln, id, maxHandshakes)
		port.Listener(ProtoRPC).Close()
		port.Listener(ProtoRaft).Close()
		run(t, port)
		port.turns.take(t.Context())
		time.AfterFunc(time.Second, port.turns.pass)
		start := time.Now()
		for seconds, proto := range []string{ProtoRaft, ProtoRPC} {
			if _, _, err := ask(ln.dial(), id.Client(proto, "")); err != nil || time.Since(start).Seconds() != float64(seconds) {
				t.Errorf("%s: served after %v: %v", proto, time.Since(start), err)
			}
		}
	})
}

// deaf is a connection of a client that sends its first message and reads nothing.
type deaf struct{ net.Conn }

func (deaf) Read([]byte) (int, error) { return 0, io.EOF }

func TestAClientThatDoesNotReadKeepsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id, ln := newNode(t, newCluster(t)), newPipes()
		greeter(t, ln, id)
		tls.Client(deaf{ln.dial()}, id.Client(ProtoRPC, "")).Handshake()
		synctest.Wait()
		start := time.Now()
		if _, _, err := ask(ln.dial(), id.Client(ProtoRPC, "")); err != nil || time.Since(start) != 0 {
			t.Errorf("the next client was served after %v: %v", time.Since(start), err)
		}
	})
}

func TestAClientThatGaveUpCostsNoArithmetic(t *testing.T) {
	id := newNode(t, newCluster(t))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	tls.Client(deaf{conn}, id.Client(ProtoRPC, "")).Handshake()
	conn.(*net.TCPConn).CloseWrite()
	greeter(t, ln, id)
	if answer, _ := io.ReadAll(conn); len(answer) > 7 { // an alert
		t.Errorf("it gets %d bytes", len(answer))
	}
}
