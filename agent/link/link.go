package link

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// linkPiece is how many bytes a link sends or receives with one system call: eight full TLS records
// with their overhead.
const linkPiece = 8 * (16<<10 + 64)

// link is a connection to another node. TLS reads and writes records of at most 16 KiB one by one,
// and each would cost both machines a system call and a wake-up. A link sends and receives records
// together that are available together, and delays none. One goroutine may read while another one
// writes, as net/http does. Close may be called at any time.
//
// Read returns io.EOF only if the other end has ended the stream with TLS's close_notify. If the
// connection is closed without it, as the kernel does for an agent that was killed, Read returns
// errBrokenOff.
type link struct {
	*tls.Conn
	below   *BatchedConn
	dialled bool         // this node has opened the connection
	writing atomic.Int32 // number of Writes under way
	abrupt  atomic.Bool  // SetLinger(0) was called
}

// Read waits for the first record, and adds those that have arrived with it.
func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if err != nil || n == len(p) {
		return n, err
	}
	l.below.nonblocking = true
	for more := 0; err == nil && n < len(p); n += more {
		more, err = l.Conn.Read(p[n:]) // no error is lost: either nothing more has arrived, or the next Read returns it
	}
	l.below.nonblocking = false
	return n, nil
}

// Write sends all records of p together.
func (l *link) Write(p []byte) (int, error) {
	l.writing.Add(1)
	defer l.writing.Add(-1)
	l.below.hold()
	n, err := l.Conn.Write(p)
	if fault := l.below.release(); err == nil && fault != nil {
		return 0, fault
	}
	return n, err
}

// SetLinger with 0 makes Close break the connection off, as on a TCP connection.
func (l *link) SetLinger(seconds int) error {
	l.abrupt.Store(seconds == 0)
	return nil
}

// Close sends close_notify, so that the other end reads io.EOF. In three cases it breaks the
// connection off instead: after SetLinger(0); while a Write is under way, which Close has to end;
// and if this node has opened the connection. On a hijacked connection, io.EOF ends the input of a
// program, and only CloseWrite may do that.
func (l *link) Close() error {
	if l.dialled || l.abrupt.Load() || l.writing.Load() > 0 {
		return l.Conn.NetConn().Close()
	}
	return l.Conn.Close()
}

// errBrokenOff is the error of reading from a connection that was closed without close_notify. To
// net/http it is a network error.
var errBrokenOff = &net.OpError{Op: "read", Net: "tcp", Err: errors.New("the other end closed the connection unexpectedly")}

// BufferPool is a pool of buffers for links. The zero value is ready for use.
type BufferPool struct{ idle sync.Pool }

func (p *BufferPool) get() *[linkPiece]byte {
	if piece, ok := p.idle.Get().(*[linkPiece]byte); ok {
		return piece
	}
	return new([linkPiece]byte)
}

// BatchedConn is the connection below the TLS of a link. It has a buffer only while there are bytes in
// it, or while much is expected.
type BatchedConn struct {
	net.Conn
	pieces *BufferPool
	inLink bool // newLink has taken it

	// Only Read uses the following fields.
	nonblocking bool // Read must not wait for the network
	full        bool // the last read filled its buffer: much more may have arrived
	in          *[linkPiece]byte
	unread      []byte // part of in

	turn  chan struct{} // 1 buffered; works as a lock, and guards the fields below
	held  bool          // Write only collects, because more will follow
	out   *[linkPiece]byte
	ready int // number of collected bytes in out
	err   error
}

func newGathered(c net.Conn, p *BufferPool) *BatchedConn {
	return &BatchedConn{Conn: c, pieces: p, turn: make(chan struct{}, 1)}
}

// Read reads encrypted bytes for TLS.
func (g *BatchedConn) Read(p []byte) (int, error) {
	switch {
	case len(g.unread) > 0:
	case g.nonblocking:
		return 0, os.ErrDeadlineExceeded // TLS can go on after a timeout
	case !g.full:
		n, err := g.receive(p)
		g.full = n == len(p)
		return n, err
	default:
		g.in = g.pieces.get()
		n, err := g.receive(g.in[:])
		g.unread, g.full = g.in[:n], n > len(p)
		if n == 0 {
			g.pieces.idle.Put(g.in)
			g.in = nil
			return 0, err
		}
	}
	n := copy(p, g.unread)
	if g.unread = g.unread[n:]; len(g.unread) == 0 {
		g.pieces.idle.Put(g.in)
		g.in, g.unread = nil, nil
	}
	return n, nil
}

// receive reads from the network. TLS does not read again after close_notify, so io.EOF means here
// that the connection was closed without it.
func (g *BatchedConn) receive(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	if err == io.EOF && g.inLink {
		err = errBrokenOff
	}
	return n, err
}

// SyscallConn returns the socket, so that its state can be checked. Connections in memory have none.
func (g *BatchedConn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := g.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// hold makes Write collect bytes until release is called.
func (g *BatchedConn) hold() {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	g.held = true
}

// release sends the collected bytes.
func (g *BatchedConn) release() error {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	g.held = false
	g.send()
	return g.err
}

// Write writes encrypted bytes for TLS.
func (g *BatchedConn) Write(p []byte) (int, error) {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.err != nil {
		return 0, g.err
	}
	if !g.held {
		return g.Conn.Write(p)
	}
	for rest := p; len(rest) > 0; {
		if g.out == nil {
			g.out = g.pieces.get()
		}
		n := copy(g.out[g.ready:], rest)
		g.ready += n
		if rest = rest[n:]; g.ready == len(g.out) {
			if g.send(); g.err != nil {
				return 0, g.err
			}
		}
	}
	return len(p), nil
}

// send sends the collected bytes. The caller must hold turn.
func (g *BatchedConn) send() {
	if g.out == nil {
		return
	}
	if g.err == nil {
		_, g.err = g.Conn.Write(g.out[:g.ready])
	}
	g.pieces.idle.Put(g.out)
	g.out, g.ready = nil, 0
}

// BatchedNetwork is a network whose connections are of type [*BatchedConn].
type BatchedNetwork struct {
	Network
	Pieces *BufferPool
}

// Dial connects to an address.
func (n BatchedNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return newGathered(c, n.Pieces), nil
}

// Listen listens on an address.
func (n BatchedNetwork) Listen(addr string) (net.Listener, error) {
	ln, err := n.Network.Listen(addr)
	return gatheringListener{ln, n.Pieces}, err
}

type gatheringListener struct {
	net.Listener
	pieces *BufferPool
}

// Accept waits for the next connection.
func (l gatheringListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newGathered(c, l.pieces), nil
}

// newLink returns the link for a TLS connection above a [*BatchedConn]. Dialled says whether this node
// has opened the connection. If newLink fails, it closes the connection.
func newLink(c net.Conn, dialled bool) (net.Conn, error) {
	if secure, ok := c.(*tls.Conn); ok {
		raw := secure.NetConn()
		if guest, ok := raw.(interface{ NetConn() net.Conn }); ok {
			raw = guest.NetConn()
		}
		if below, ok := raw.(*BatchedConn); ok {
			below.inLink = true
			return &link{Conn: secure, below: below, dialled: dialled}, nil
		}
	}
	c.Close()
	return nil, errors.New("the connection to a node is not TLS above a *link.Gathered")
}
