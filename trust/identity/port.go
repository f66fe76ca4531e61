package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	handshakeTimeout = 10 * time.Second // from Accept of the port to Accept of a Listener
	firstRetry       = 5 * time.Millisecond
	lastRetry        = time.Second
)

// Port distributes the connections of one listener to a listener for each protocol. The protocol is
// the one that the TLS handshake has agreed on.
type Port struct {
	ln        net.Listener
	id        *Identity
	listeners map[string]*protoListener // by protocol; does not change after Run was called
	limit     int                       // of concurrent handshakes
	turns     turns

	mu    sync.Mutex // guards conns
	conns map[*portConn]Peer
}

// Peer identifies the other end of a connection.
type Peer struct {
	Node string // its node ID at the time of the handshake; empty if it is not a node
	Key  string // see PeerKey; empty if it sent no certificate
}

// portConn is a connection that the port has accepted.
type portConn struct {
	net.Conn
	port    *Port
	hasTurn atomic.Bool // see turns
}

// Close closes the connection.
func (g *portConn) Close() error {
	g.port.mu.Lock()
	delete(g.port.conns, g)
	g.port.mu.Unlock()
	return g.Conn.Close()
}

// NetConn returns the connection as the underlying listener returned it.
func (g *portConn) NetConn() net.Conn { return g.Conn }

// Each calls do for each delivered connection, as the underlying listener returned it.
func (p *Port) Each(do func(Peer, net.Conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for g, peer := range p.conns {
		do(peer, g.Conn)
	}
}

// CloseConns closes the delivered connections to those peers for which gone returns true, and logs why.
func (p *Port) CloseConns(why string, gone func(Peer) bool) {
	var cut []*portConn
	p.mu.Lock()
	for g, peer := range p.conns {
		if gone(peer) {
			cut = append(cut, g)
		}
	}
	p.mu.Unlock()
	for _, g := range cut {
		slog.Info("connection closed", "peer", g.RemoteAddr(), "why", why)
		g.Close()
	}
}

// register records the peer of a connection, for Each and Cut.
func (p *Port) register(g *portConn, cs *tls.ConnectionState) {
	var peer Peer
	peer.Node, _ = p.id.PeerID(cs)
	peer.Key, _ = PeerKey(cs)
	p.mu.Lock()
	p.conns[g] = peer
	p.mu.Unlock()
}

// NewPort returns a port over ln, which it owns from then on. It runs at most the given number of
// handshakes at once. It accepts no connections before Run.
func NewPort(ln net.Listener, id *Identity, handshakes int) *Port {
	return &Port{ln: ln, id: id, limit: handshakes, listeners: map[string]*protoListener{}, conns: map[*portConn]Peer{}}
}

// Listener returns the listener for proto, one of the Proto constants. Its Accept returns a
// *tls.Conn whose handshake is complete. Closing it refuses further connections with that protocol,
// and leaves the other protocols alone. Call Listener once per protocol, before Run. A protocol
// without a listener is refused.
//
// An http.Server closes every *tls.Conn whose ALPN protocol it does not know. To serve HTTP on a
// protocol other than ProtoHTTP, wrap the connections in another type.
func (p *Port) Listener(proto string) net.Listener {
	d := &protoListener{addr: p.ln.Addr(), conns: make(chan *tls.Conn), closed: make(chan struct{})}
	p.listeners[proto] = d
	return d
}

// Run accepts connections until ctx ends, and then returns nil. It returns an error if the
// underlying listener is closed before that. In both cases it first closes the Listeners and every
// connection that they have not delivered. Delivered connections belong to their receivers.
//
// A peer has 10 seconds to complete its handshake, and does not delay others meanwhile. When there
// are too many handshakes, the oldest one from the address with the most handshakes is ended. A
// connection that is not accepted from its Listener within these 10 seconds is closed as well.
func (p *Port) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	config := p.id.Server(slices.Sorted(maps.Keys(p.listeners))...)
	config.GetConfigForClient = p.awaitTurn
	crowd := NewCrowd(p.limit, p.limit, 0)
	var handshakes sync.WaitGroup
	stop := context.AfterFunc(ctx, func() { p.ln.Close() })
	defer func() {
		cancel()
		stop()
		p.ln.Close()
		handshakes.Wait()
		for _, d := range p.listeners {
			d.Close()
		}
	}()
	for {
		conn, err := p.accept(ctx)
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accept connections: %w", err)
		}
		ctx, evict := context.WithCancel(ctx)
		place := crowd.Acquire(Source(conn), func() { evict(); conn.Close() })
		if place == nil {
			evict()
			conn.Close()
			continue
		}
		handshakes.Go(func() {
			defer evict()
			defer place.Release()
			g := &portConn{Conn: conn, port: p}
			p.serve(ctx, g, tls.Server(g, config), place)
		})
	}
}

// accept returns the next connection. It fails only when ctx ends or the listener is closed. Other
// errors, such as too many open files, are temporary, and it tries again.
func (p *Port) accept(ctx context.Context) (net.Conn, error) {
	for wait := firstRetry; ; wait = min(2*wait, lastRetry) {
		conn, err := p.ln.Accept()
		if err == nil || ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return conn, err
		}
		slog.Warn("could not accept a connection, retrying", "retry", wait, "err", err)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// serve delivers a connection to the listener for its protocol, or closes it.
func (p *Port) serve(ctx context.Context, g *portConn, conn *tls.Conn, place *Slot) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	err := conn.HandshakeContext(ctx)
	g.endTurn()
	if err == nil && !place.SetBusy(true) {
		err = errCrowded
	}
	if err != nil {
		slog.Debug("handshake failed", "peer", conn.RemoteAddr(), "err", err)
		conn.NetConn().Close()
		return
	}
	state := conn.ConnectionState()
	p.register(g, &state)
	proto := state.NegotiatedProtocol
	if proto == "" {
		proto = ProtoHTTP
	}
	d := p.listeners[proto]
	if _, node := p.id.PeerID(&state); !node && proto != ProtoHTTP {
		d = nil // the node was removed after the handshake, when Cut did not know this connection yet
	}
	if d == nil || !d.deliver(ctx, conn) {
		slog.Debug("no listener accepted the connection", "peer", conn.RemoteAddr(), "protocol", proto)
		conn.Close()
	}
}

// errCrowded is logged for a completed handshake whose connection was evicted.
var errCrowded = errors.New("closed to make room for other connections")

// Source returns the IP address of the connection's peer.
func Source(conn net.Conn) string {
	if host, _, err := net.SplitHostPort(conn.RemoteAddr().String()); err == nil {
		return host
	}
	return conn.RemoteAddr().String()
}

// protoListener is the listener for one protocol.
type protoListener struct {
	addr   net.Addr
	conns  chan *tls.Conn
	once   sync.Once
	closed chan struct{}
}

func (d *protoListener) deliver(ctx context.Context, conn *tls.Conn) bool {
	select {
	case d.conns <- conn:
		return true
	case <-d.closed:
	case <-ctx.Done():
	}
	return false
}

// Accept implements net.Listener. It blocks until there is a connection, the listener is closed, or
// the Run of its Port has ended.
func (d *protoListener) Accept() (net.Conn, error) {
	select {
	case conn := <-d.conns:
		return conn, nil
	case <-d.closed:
		return nil, &net.OpError{Op: "accept", Net: d.addr.Network(), Addr: d.addr, Err: net.ErrClosed}
	}
}

// Close implements net.Listener.
func (d *protoListener) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

// Addr returns the address of the port.
func (d *protoListener) Addr() net.Addr { return d.addr }
