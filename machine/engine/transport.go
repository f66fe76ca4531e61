package engine

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/versions"
)

// closedIdle is the error of net/http if the engine has closed an idle connection before a request
// was sent on it.
const closedIdle = "http: server closed idle connection"

// RoundTripper returns a transport for httputil.ReverseProxy. It sends every request to the engine,
// whatever the request's scheme and host, over HTTP/1.1, and changes no body but those of
// explainAway. The body of a 101 reply is an io.ReadWriteCloser. There is no time limit, because a
// stream lasts as long as its client wants: the caller can limit the request's context.
func (e *Engine) RoundTripper() http.RoundTripper { return roundTripper{e} }

type roundTripper struct{ e *Engine }

func (rt roundTripper) RoundTrip(req *http.Request) (*http.Response, error) {
	to := *req.URL
	to.Scheme, to.Host = "http", "docker"
	out := req.WithContext(req.Context()) // a shallow copy: the caller's request stays as it is
	out.URL, out.Host = &to, "docker"
	defer rt.e.admitRequest(req)()
	ended := rt.e.watchRequest(req)
	resp, err := rt.e.way.RoundTrip(out)
	ended(resp)
	if err != nil {
		if req.Context().Err() == nil {
			rt.e.forget()
		}
		return nil, err
	}
	rt.e.observe(resp.Header)
	if err := explainAway(resp); err != nil {
		return nil, err
	}
	return resp, nil
}

// cleaningUp matches the requests with which owners save and remove their files, except those that need no space.
var cleaningUp = regexp.MustCompile(`^DELETE .*/images/|^(GET|HEAD) .*/(archive|export)$|^POST .*/containers/[^/]+/(start|restart)$`)

// MakeRoomFor prepares the engine for a request, if that must work on a full disk. The engine writes a little for each, and a
// second attempt would come too late: an engine that fails to remove an image has already forgotten its name.
func (e *Engine) MakeRoomFor(req *http.Request) {
	isCleanUp := req.Context().Value(trialKey{}) == nil && cleaningUp.MatchString(req.Method+" "+req.URL.Path)
	if isCleanUp && e.makeRoom != nil {
		e.makeRoom(req.Context())
	}
}

// AwaySuffix ends the target of the dangling link that stands for a volume whose files are on another host.
const AwaySuffix = ".is-on-another-host"

// explainAway replaces an engine's error about such a link, which tells a user nothing. It arises for a container that has
// outlived its volume, so that the cluster does not know where to get the files.
func explainAway(resp *http.Response) error {
	const longest = 4096
	if resp.StatusCode < http.StatusBadRequest || resp.ContentLength <= 0 || resp.ContentLength > longest {
		return nil
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if bytes.Contains(body, []byte(AwaySuffix)) {
		body = []byte(`{"message":"the files of one of the container's volumes are not on its host: see \"ddocker volume ls\"; \"ddocker export\" reads the container's other files"}`)
		resp.ContentLength = int64(len(body))
		resp.Header.Set("Content-Length", strconv.Itoa(len(body)))
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return err
}

// sender is the direct way to the engine.
type sender struct{ *Engine }

// RoundTrip sends a request. It sends it once more if the engine cannot have seen it, because the idle
// connection had been closed by an engine that has ended. net/http does that by itself, but not for
// a POST.
func (e sender) RoundTrip(req *http.Request) (*http.Response, error) {
	e.MakeRoomFor(req)
	resp, err := e.transport.RoundTrip(req)
	if err == nil || err.Error() != closedIdle {
		return resp, err
	}
	if req.Body != nil && req.Body != http.NoBody {
		if req.GetBody == nil {
			return nil, err
		}
		body, bad := req.GetBody()
		if bad != nil {
			return nil, err
		}
		req.Body = body
	}
	e.transport.CloseIdleConnections() // they belong to the same engine that has ended
	return e.transport.RoundTrip(req)
}

// nativeGRPC is the first API version whose engines accept gRPC directly on their socket. Older
// engines have a route for it.
const nativeGRPC = "1.53"

// GRPC returns a transport for gRPC requests, which use HTTP/2, to the engine's BuildKit. Every
// request goes to the engine, whatever its scheme and host. Each has its own connection, because on
// a shared one a request whose body is not read would block the others.
func (e *Engine) GRPC() http.RoundTripper {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return e.dialGRPC(ctx) },
		Protocols:   protocols, DisableCompression: true, DisableKeepAlives: true,
	}
}

func (e *Engine) dialGRPC(ctx context.Context) (net.Conn, error) {
	_, newest, err := e.Versions(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := e.dial(ctx)
	if err != nil || !versions.LessThan(newest, nativeGRPC) {
		return conn, err
	}
	upgraded, err := Upgrade(conn, "/grpc", "h2c")
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect to the engine's BuildKit: %w", err)
	}
	return upgraded, nil
}

// Upgrade sends a request to upgrade a connection to another protocol, and returns the connection
// for that protocol. Path is that of the request.
func Upgrade(conn net.Conn, path, protocol string) (net.Conn, error) {
	if err := conn.SetDeadline(time.Now().Add(dialTimeout)); err != nil {
		return nil, err
	}
	if _, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", path, protocol); err != nil {
		return nil, err
	}
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		return nil, fmt.Errorf("the engine answered %s", resp.Status)
	}
	return buffered{conn, in}, conn.SetDeadline(time.Time{})
}

// buffered is a connection of which some bytes are already in a buffer.
type buffered struct {
	net.Conn
	in *bufio.Reader
}

// Read returns the buffered bytes first.
func (b buffered) Read(p []byte) (int, error) { return b.in.Read(p) }

// CloseWrite closes the sending side, if the connection supports that. Otherwise it does nothing.
func (b buffered) CloseWrite() error {
	if half, ok := b.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
