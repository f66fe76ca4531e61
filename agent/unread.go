package agent

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"ddocker/api/wire"
	"ddocker/internal/socket"
)

// unreadTimeout is how long a client may read nothing of an answer before its connection is closed.
// It is long enough for a user who leaves a page of a log open overnight.
const unreadTimeout = 24 * time.Hour

// readListener returns connections for clients. The kernel alone would wait for ever for a client
// that does not read.
type readListener struct{ net.Listener }

// Accept waits for the next connection.
func (l readListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &readConn{Conn: socket.Direct(c)}, nil
}

// readConn is a client's connection that fails if the client reads nothing for unreadTimeout. That
// limit does not apply if the connection was hijacked (patient) or has a deadline from its user
// (limited).
type readConn struct {
	net.Conn
	patient, limited atomic.Bool
}

// Read reads what the client sends. It returns io.EOF if the client's program has ended without
// reading everything: the Docker Engine sees that as the end of the input, too.
func (c *readConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, syscall.ECONNRESET) {
		err = io.EOF
	}
	return n, err
}

// Write sends p. The error wraps [wire.ErrClientGone] if the client has ended.
func (c *readConn) Write(p []byte) (int, error) {
	if !c.patient.Load() && !c.limited.Load() {
		c.Conn.SetWriteDeadline(time.Now().Add(unreadTimeout)) // if this fails, Write does, too
	}
	n, err := c.Conn.Write(p)
	if errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		err = fmt.Errorf("%w: %w", wire.ErrClientGone, err)
	}
	return n, err
}

// SetDeadline sets both deadlines. unreadTimeout does not apply until t is zero.
func (c *readConn) SetDeadline(t time.Time) error {
	c.limited.Store(!t.IsZero())
	return c.Conn.SetDeadline(t)
}

// SetWriteDeadline sets the deadline for Write. unreadTimeout does not apply until t is zero.
func (c *readConn) SetWriteDeadline(t time.Time) error {
	c.limited.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

// NetConn returns the connection below.
func (c *readConn) NetConn() net.Conn { return c.Conn }

// CloseWrite ends the stream to the client, which can still send.
func (c *readConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
