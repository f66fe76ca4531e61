package socket

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// gatherTime is the longest that a Read holds bytes back.
	gatherTime = 4 * time.Millisecond
	// floodReads is how many quick reads in a row show that a long stream comes.
	floodReads = 64
)

// gatherer fills its reader's buffer while a long stream comes. Every piece that the reader passes on
// wakes each program on the way to the client.
type gatherer struct {
	*direct

	reading sync.Mutex // held during a Read, as package net does; guards the fields below
	quick   int        // reads in a row that took less than gatherTime, with no write between them
	asked   uint64     // writes, at the last read
	err     error      // met while gathering, for the next Read
}

// Gather is like Direct, but while bytes keep coming and none are sent, a Read waits a few
// milliseconds for more. It replaces the read deadline then. A dialogue is never delayed.
func Gather(c net.Conn) net.Conn {
	if d, ok := Direct(c).(*direct); ok {
		return &gatherer{direct: d}
	}
	return c
}

// Read implements net.Conn.
func (g *gatherer) Read(p []byte) (int, error) {
	g.reading.Lock()
	defer g.reading.Unlock()
	if g.err != nil {
		return 0, g.err
	}
	began := time.Now()
	n, err := g.direct.Read(p)
	g.quick++
	if writes := g.writes.Load(); writes != g.asked || time.Since(began) >= gatherTime {
		g.asked, g.quick = writes, 0
	}
	if err != nil || n == len(p) || g.quick < floodReads {
		return n, err
	}
	g.SetReadDeadline(time.Now().Add(gatherTime)) // if this fails, Read does, too
	defer g.SetReadDeadline(time.Time{})
	for more := 0; err == nil && n < len(p); n += more {
		more, err = g.direct.Read(p[n:])
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		g.err = err
	}
	return n, nil
}
