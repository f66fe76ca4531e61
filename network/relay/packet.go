package relay

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// datagram is a buffer that is large enough for any datagram.
type datagram [1 << 16]byte

const (
	// sessionIdle is how long a session lasts after the last datagram in either direction.
	sessionIdle = 90 * time.Second
	// sendTimeout limits how long sending one datagram may take.
	sendTimeout = time.Second
	// maxEarly is how many bytes a port keeps for the clients that the gate is judging.
	maxEarly = 256 << 10
)

// flow identifies a client: its address, and the address of this host to which it sends.
type flow struct {
	from netip.AddrPort
	at   netip.Addr // zero if unknown
}

// session is the exchange of one client with the target. It has its own socket, so that the target
// can tell clients apart. The socket receives only what the target sends.
type session struct {
	far   net.Conn     // nil while the gate judges the client
	early [][]byte     // what the client has sent meanwhile
	used  atomic.Int64 // time of the last datagram in either direction, in ns
}

func (s *session) touch()           { s.used.Store(time.Now().UnixNano()) }
func (s *session) until() time.Time { return time.Unix(0, s.used.Load()).Add(sessionIdle) }

func (s *session) send(data []byte) {
	s.touch()
	s.far.SetWriteDeadline(time.Now().Add(sendTimeout))
	s.far.Write(data)
}

// exchange has the sessions of one port.
type exchange struct {
	*relayedPort
	socket *socket
	open   context.Context // ends when the socket is closed

	mu      sync.Mutex // guards the fields below, and the sessions until they are open
	clients map[flow]*session
	early   int // the cost of the datagrams that the sessions keep
}

// exchange carries datagrams until the socket is closed.
func (d *relayedPort) exchange(c net.PacketConn) {
	open, end := context.WithCancel(d.life)
	defer end()
	x := &exchange{relayedPort: d, socket: newSocket(c), open: open, clients: map[flow]*session{}}
	for {
		err := x.next()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			d.r.cfg.Logger.Debug("receive on a relayed port", "port", d.to.port(), "err", err)
			if !d.waitToRetry() {
				return
			}
		}
	}
}

// next carries one datagram to the target. A datagram that cannot be sent is dropped, as any
// network may do.
func (x *exchange) next() error {
	if err := waitReadable(x.socket.c); err != nil {
		return err
	}
	buf := x.r.buffers.Get().(*datagram)
	defer x.r.buffers.Put(buf)
	n, from, err := x.socket.read(buf[:])
	if err != nil {
		return err
	}
	if s := x.route(from, buf[:n]); s != nil {
		s.send(buf[:n])
	}
	return nil
}

// route returns the client's session if that is open. Otherwise it keeps the datagram until then, as far
// as there is space. It never waits for the gate, which would stall the other clients.
func (x *exchange) route(from flow, data []byte) *session {
	x.mu.Lock()
	defer x.mu.Unlock()
	s := x.clients[from]
	if s != nil && s.far != nil {
		return s
	}
	if x.early+costOf(data) > maxEarly {
		return nil
	}
	if s == nil {
		if !enterBoth(&x.relayedPort.sessions, &x.r.sessions) {
			return nil
		}
		s = &session{}
		x.clients[from] = s
		x.r.running.Go(func() { x.serve(s, from) })
	}
	s.early, x.early = append(s.early, bytes.Clone(data)), x.early+costOf(data)
	return nil
}

// costOf returns the memory that a kept datagram takes, roughly.
func costOf(data []byte) int { return len(data) + 64 }

// serve runs a session. It ends at once if the gate keeps the client out, or the target cannot be reached.
func (x *exchange) serve(s *session, from flow) {
	defer x.remove(s, from)
	client := Client{To: x.to, From: from.from, At: from.at}
	if !x.admits(client) {
		return
	}
	far, err := x.dial(x.r.cfg.Network.DialPacket)
	if err != nil {
		x.r.cfg.Logger.Debug("could not connect to the target of a relayed port", "port", x.to.port(), "node", x.to.Node, "err", err)
		return
	}
	defer far.Close()
	defer context.AfterFunc(x.open, func() { far.Close() })()
	x.mu.Lock()
	s.far = far
	for _, data := range x.takeEarly(s) {
		s.send(data)
	}
	x.mu.Unlock()
	defer x.watch(client, func() time.Duration { return time.Since(time.Unix(0, s.used.Load())) }, func() { far.Close() })()
	for x.answer(s, from) {
	}
}

func (x *exchange) remove(s *session, from flow) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.takeEarly(s)
	delete(x.clients, from)
	x.relayedPort.sessions.leave()
	x.r.sessions.leave()
}

// takeEarly removes and returns the datagrams that a session has kept. The caller holds mu.
func (x *exchange) takeEarly(s *session) (early [][]byte) {
	early, s.early = s.early, nil
	for _, data := range early {
		x.early -= costOf(data)
	}
	return early
}

// answer carries one datagram back from the target. It returns false when the session is over: it
// was idle for too long, or the target's host reports that no process has the port.
func (x *exchange) answer(s *session, to flow) bool {
	s.far.SetReadDeadline(s.until())
	err := waitReadable(s.far)
	if err == nil {
		buf := x.r.buffers.Get().(*datagram)
		defer x.r.buffers.Put(buf)
		var n int
		if n, err = s.far.Read(buf[:]); err == nil {
			s.touch()
			x.socket.write(buf[:n], to) // on an error the datagram is lost, and the client may ask again
			return true
		}
	}
	var fault net.Error
	return errors.As(err, &fault) && fault.Timeout() && time.Now().Before(s.until())
}
