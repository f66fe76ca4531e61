package rpc

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"ddocker/api/wire"
)

// ServeUpgraded takes over the connection of a request that asks for HTTP/2, and serves its calls until it or the request's
// context ends.
func ServeUpgraded(w http.ResponseWriter, r *http.Request, calls http.HandlerFunc, log *slog.Logger) error {
	if r.Header.Get("Upgrade") != "h2c" {
		return wire.Invalid("this route needs the header Upgrade: h2c")
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return wire.Invalid("the connection cannot be taken over: use HTTP/1.1")
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"); err != nil {
		return nil // the client is gone
	}

	ctx, end := context.WithCancel(r.Context())
	defer end()
	early := io.LimitReader(buffered, int64(buffered.Reader.Buffered()))
	only := &upgraded{Conn: conn, in: io.MultiReader(early, conn), end: end}

	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	server := &http.Server{
		Handler: calls, Protocols: protocols, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		// With the default, a session whose files BuildKit does not read yet would block the connection's other calls.
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 256 << 10, MaxReceiveBufferPerConnection: 4<<20 - 1},
	}
	_ = server.Serve(&listener{only: only, ctx: ctx}) // it ends with the connection
	return nil
}

// upgraded is a connection of which some bytes may have been read with the request.
type upgraded struct {
	net.Conn
	in  io.Reader
	end func()
}

// Read returns those bytes first.
func (u *upgraded) Read(p []byte) (int, error) { return u.in.Read(p) }

// Close also ends the listener.
func (u *upgraded) Close() error {
	defer u.end()
	return u.Conn.Close()
}

// listener has one connection: net/http serves none without a listener.
type listener struct {
	only  net.Conn
	ctx   context.Context
	first sync.Once
}

// Accept returns the connection, and then waits for its end.
func (l *listener) Accept() (conn net.Conn, err error) {
	l.first.Do(func() { conn = l.only })
	if conn != nil {
		return conn, nil
	}
	<-l.ctx.Done()
	return nil, net.ErrClosed
}

// Close has nothing to release.
func (l *listener) Close() error { return nil }

// Addr returns the connection's own address.
func (l *listener) Addr() net.Addr { return l.only.LocalAddr() }
