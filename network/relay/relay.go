package relay

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/sched"
)

// Network is how a relay listens and connects. If Listen or ListenPacket gets an address without a
// host, it should accept both IPv4 and IPv6.
type Network interface {
	Listen(addr string) (net.Listener, error)
	ListenPacket(addr string) (net.PacketConn, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
	// DialPacket returns a socket that exchanges datagrams with this address only.
	DialPacket(ctx context.Context, addr string) (net.Conn, error)
}

// Config says how a relay reaches the other hosts. All fields are required.
type Config struct {
	Network Network
	// Address returns the IP address of a node. It returns false if the address is unknown, or if
	// it is this host's own: the relay would send the traffic to itself.
	Address func(node string) (ip string, ok bool)
	// Loopback connects to an address on a node's loopback interface.
	Loopback func(ctx context.Context, node, addr string) (net.Conn, error)
	Gate     Admitter
	Logger   *slog.Logger
}

// Admitter decides which clients are let in. [Gate] describes the methods.
type Admitter interface {
	Admits(context.Context, Client) bool
	Expect(node string)
}

// Target is a port of a container on another host.
type Target struct {
	Port      sched.Port // the port on both hosts; tcp or udp
	Placement string     // ID of the container's placement; a target with another ID is another target
	Node      string     // ID of the node that runs the container
	At        string     // the address of this host to answer on; empty for all
	Loopback  bool       // At is a loopback address on both hosts; tcp only
}

// These limits bound what clients can make a relay hold. A connection takes six file descriptors, a
// session of datagrams one.
const (
	portStreams  = 4096
	allStreams   = 16384
	portSessions = 1024
	allSessions  = 8192
	// dialTimeout limits how long connecting to the container's host may take.
	dialTimeout = 3 * time.Second
	// retryDelay is how long a relay waits after an error such as a lack of file descriptors.
	retryDelay = 100 * time.Millisecond
)

// Relay answers on this host for containers on other hosts.
type Relay struct {
	cfg     Config
	life    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup // all goroutines
	buffers sync.Pool      // of *datagram

	streams, sessions         quota
	portStreams, portSessions int64

	mu    sync.Mutex // guards the fields below and some of relayedPort; never held while waiting
	round uint64     // number of calls of Set
	ports map[Target]*relayedPort
}

// New returns a relay that answers on no port yet.
func New(cfg Config) *Relay {
	life, stop := context.WithCancel(context.Background())
	return &Relay{
		cfg: cfg, life: life, stop: stop, ports: map[Target]*relayedPort{},
		buffers: sync.Pool{New: func() any { return new(datagram) }},
		streams: quota{most: allStreams}, sessions: quota{most: allSessions},
		portStreams: portStreams, portSessions: portSessions,
	}
}

// Set makes this host answer for the targets in open, and for no others. For the targets in kept,
// the existing connections continue, but sessions of datagrams end. Everything that is open to any
// other target ends. When Set returns, the ports that it has given up are free.
//
// Set returns the number of ports that it could not open because another process has them. To try
// again, call it with the same arguments.
func (r *Relay) Set(open, kept []Target) (missing int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.round++
	for _, to := range open {
		if d := r.ports[to]; d != nil {
			d.seen = r.round
		}
	}
	for _, to := range kept {
		if d := r.ports[to]; d != nil {
			d.seen = r.round
			d.shut()
		}
	}
	for to, d := range r.ports {
		if d.seen != r.round {
			d.shut()
			d.end()
			delete(r.ports, to)
		}
	}
	for _, to := range open { // after the others are closed, as a port may have moved to another target
		if !r.open(to) {
			missing++
		}
	}
	return missing
}

// open listens on a target's port unless it does so already. It reports whether the relay listens.
// The caller holds mu.
func (r *Relay) open(to Target) bool {
	if r.life.Err() != nil {
		return true // the relay is closed: there is nothing to try again
	}
	d := r.ports[to]
	if d == nil {
		life, end := context.WithCancel(r.life)
		d = &relayedPort{r: r, to: to, life: life, end: end, seen: r.round}
		d.streams.most, d.sessions.most = r.portStreams, r.portSessions
		r.ports[to] = d
		if !to.Loopback {
			r.cfg.Gate.Expect(to.Node)
		}
	}
	if d.listener != nil {
		return true
	}
	err := d.listen()
	if err != nil && !d.logged {
		r.cfg.Logger.Info("could not listen on a port that another host publishes", "port", to.port(), "err", err)
	}
	d.logged = err != nil
	return err == nil
}

// Ports returns the ports and addresses on which this host answers for others.
func (r *Relay) Ports() map[sched.Socket]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	ports := make(map[sched.Socket]bool, len(r.ports))
	for to, d := range r.ports {
		if d.listener != nil {
			ports[sched.Socket{Number: to.Port.Number, Proto: to.Port.Proto, IP: to.At}] = true
		}
	}
	return ports
}

// Close ends all connections and sessions, and returns when everything has ended. Set does nothing
// afterwards.
func (r *Relay) Close() {
	r.stop()
	r.Set(nil, nil)
	r.running.Wait()
}

func (t Target) port() string { return fmt.Sprintf("%d/%s", t.Port.Number, t.Port.Proto) }

// relayedPort is a target with its listener, and with what is open to the target.
type relayedPort struct {
	r    *Relay
	to   Target
	life context.Context // ends when the target is removed
	end  context.CancelFunc

	// These are guarded by the relay's mu.
	listener io.Closer // nil if the relay does not listen on the port
	logged   bool      // the last attempt to listen failed, and that was logged
	seen     uint64    // the last round of Set that had the target

	streams, sessions quota
}

// listen starts to answer on the port.
func (d *relayedPort) listen() error {
	at := net.JoinHostPort(d.to.At, strconv.Itoa(int(d.to.Port.Number)))
	if d.to.Port.Proto == "udp" {
		c, err := d.r.cfg.Network.ListenPacket(at)
		if err != nil {
			return err
		}
		d.listener = c
		d.r.running.Go(func() { d.exchange(c) })
		return nil
	}
	l, err := d.r.cfg.Network.Listen(at)
	if err != nil {
		return err
	}
	d.listener = l
	d.r.running.Go(func() { d.accept(l) })
	return nil
}

// shut stops answering on the port. Open connections continue.
func (d *relayedPort) shut() {
	if d.listener == nil {
		return
	}
	if err := d.listener.Close(); err != nil {
		d.r.cfg.Logger.Debug("close a relayed port", "port", d.to.port(), "err", err)
	}
	d.listener = nil
}

// dial connects to the target with connect, which is one of the two ways to dial of the Network.
func (d *relayedPort) dial(connect func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	if d.to.Loopback {
		ctx, cancel := context.WithTimeout(d.life, dialTimeout)
		defer cancel()
		return d.r.cfg.Loopback(ctx, d.to.Node, net.JoinHostPort(d.to.At, strconv.Itoa(int(d.to.Port.Number))))
	}
	ip, ok := d.r.cfg.Address(d.to.Node)
	if !ok {
		return nil, fmt.Errorf("node %s has no address other than this host's", d.to.Node)
	}
	ctx, cancel := context.WithTimeout(d.life, dialTimeout)
	defer cancel()
	return connect(ctx, net.JoinHostPort(ip, strconv.Itoa(int(d.to.Port.Number))))
}

// quota limits the number of connections or sessions.
type quota struct {
	most int64
	n    atomic.Int64
}

func (r *quota) enter() bool {
	if r.n.Add(1) > r.most {
		r.n.Add(-1)
		return false
	}
	return true
}

func (r *quota) leave() { r.n.Add(-1) }

// enterBoth counts one more in a port's quota and in that of all ports, or in neither.
func enterBoth(own, all *quota) bool {
	if !own.enter() {
		return false
	}
	if !all.enter() {
		own.leave()
		return false
	}
	return true
}

// waitToRetry waits for retryDelay. It returns false if the target was removed meanwhile.
func (d *relayedPort) waitToRetry() bool {
	t := time.NewTimer(retryDelay)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-d.life.Done():
		return false
	}
}
