package names

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"
)

// The limits of one container. Queries beyond the rate and connections beyond the limit wait in the
// kernel, which drops what it has no space for.
const (
	maxQuery       = 4096 // bytes
	maxRate        = 2000 // queries and connections a second
	maxConnections = 32
	maxForwards    = 128 // queries that wait for the engine; more are refused

	// idleTimeout bounds the reading of a query from a connection, and the writing of a reply.
	idleTimeout = 10 * time.Second
	// forwardTimeout leaves the engine time to try three servers.
	forwardTimeout = 15 * time.Second
	// drainTimeout is how long a resolver that stops waits for the engine's replies.
	drainTimeout = time.Second
)

// resolver answers the queries in one network namespace.
type resolver struct {
	*sockets
	view     *atomic.Pointer[view]
	pace     *rate.Limiter
	forwards chan struct{} // has an element for each query at the engine
	dialing  sync.Mutex    // a container gets one thread at a time

	reading, replying         context.Context
	stopReading, stopReplying context.CancelFunc
	work                      sync.WaitGroup
}

func startResolver(s *sockets, v *atomic.Pointer[view]) *resolver {
	r := &resolver{sockets: s, view: v, pace: rate.NewLimiter(maxRate, maxRate), forwards: make(chan struct{}, maxForwards)}
	r.reading, r.stopReading = context.WithCancel(context.Background())
	r.replying, r.stopReplying = context.WithCancel(context.Background())
	r.work.Go(r.serveUDP)
	r.work.Go(r.serveTCP)
	return r
}

// stop answers the queries that have been read, and closes the sockets.
func (r *resolver) stop() {
	r.stopReading()
	r.udp.SetReadDeadline(time.Now())
	r.tcp.SetDeadline(time.Now())
	late := time.AfterFunc(drainTimeout, func() {
		r.stopReplying()
		r.udp.SetWriteDeadline(time.Now())
	})
	r.work.Wait()
	late.Stop()
	r.close()
}

func (r *resolver) serveUDP() {
	buffer := make([]byte, maxQuery+1)
	for r.pace.Wait(r.reading) == nil {
		if n, from, err := r.udp.ReadFromUDPAddrPort(buffer); err == nil && n <= maxQuery {
			r.handle(buffer[:n], false, &r.work, func(reply []byte) { r.udp.WriteToUDPAddrPort(reply, from) })
		}
	}
}

func (r *resolver) serveTCP() {
	connections := make(chan struct{}, maxConnections)
	for r.pace.Wait(r.reading) == nil {
		connections <- struct{}{}
		conn, err := r.tcp.AcceptTCP()
		if err != nil {
			<-connections
			continue
		}
		r.work.Go(func() {
			r.serveConnection(conn)
			<-connections
		})
	}
}

func (r *resolver) serveConnection(conn *net.TCPConn) {
	defer conn.Close()
	defer context.AfterFunc(r.replying, func() { conn.Close() })()
	var forwards sync.WaitGroup
	defer forwards.Wait()
	conn.SetWriteBuffer(dns.MaxMsgSize)
	send := func(reply []byte) {
		conn.SetWriteDeadline(time.Now().Add(idleTimeout))
		if writeFramed(conn, reply) != nil {
			conn.Close()
		}
	}
	// A new connection is read even if the resolver stops: its query cannot wait for the next agent.
	for more := true; more; more = r.pace.Wait(r.reading) == nil {
		conn.SetReadDeadline(time.Now().Add(idleTimeout))
		query, err := readFramed(conn, maxQuery)
		if err != nil {
			return
		}
		r.handle(query, true, &forwards, send)
	}
}

// handle answers a message, or starts a goroutine in the group that asks the engine. It does not
// keep the message.
func (r *resolver) handle(message []byte, overTCP bool, group *sync.WaitGroup, send func(reply []byte)) {
	reply, forward := r.view.Load().respond(message, overTCP)
	if reply != nil {
		send(reply)
	}
	if !forward {
		return
	}
	select {
	case r.forwards <- struct{}{}:
	default:
		send(fail(message, dns.RcodeRefused))
		return
	}
	message = bytes.Clone(message)
	group.Go(func() {
		defer func() { <-r.forwards }()
		if reply, err := r.forward(message, overTCP); err == nil {
			send(reply)
		} else if r.replying.Err() == nil { // otherwise the client repeats its query for the next agent
			send(fail(message, dns.RcodeServerFailure))
		}
	})
}

// forward returns the reply of the engine's resolver.
func (r *resolver) forward(query []byte, overTCP bool) ([]byte, error) {
	kind := unix.SOCK_DGRAM
	if overTCP {
		kind = unix.SOCK_STREAM
	}
	engine, err := r.dialEngine(kind)
	if err != nil {
		return nil, err
	}
	defer engine.Close()
	defer context.AfterFunc(r.replying, func() { engine.Close() })()
	engine.SetDeadline(time.Now().Add(forwardTimeout))
	if overTCP {
		if err := writeFramed(engine, query); err != nil {
			return nil, err
		}
		return readFramed(engine, dns.MaxMsgSize)
	}
	if _, err := engine.Write(query); err != nil {
		return nil, err
	}
	return readDatagram(engine)
}

// dialEngine begins to connect to the engine's resolver. The first write waits for the result.
func (r *resolver) dialEngine(kind int) (socket *os.File, err error) {
	r.dialing.Lock()
	defer r.dialing.Unlock()
	err = r.ns.do(func() (err error) {
		socket, err = bindSocket(kind, forwarderIP, func(fd int) error {
			if err := unix.Connect(fd, &unix.SockaddrInet4{Addr: resolverIP, Port: dnsPort}); err != unix.EINPROGRESS {
				return err
			}
			return nil
		})
		return err
	})
	return socket, err
}

// readDatagram takes no memory while it waits.
func readDatagram(socket *os.File) ([]byte, error) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil, err
	}
	var size int
	if late := raw.Read(func(fd uintptr) bool {
		size, _, err = unix.Recvfrom(int(fd), nil, unix.MSG_PEEK|unix.MSG_TRUNC)
		return err != unix.EAGAIN
	}); late != nil || err != nil {
		return nil, errors.Join(late, err)
	}
	message := make([]byte, size)
	n, err := socket.Read(message)
	return message[:n], err
}

func readFramed(conn io.Reader, limit int) ([]byte, error) {
	var size uint16
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if int(size) > limit {
		return nil, unix.EMSGSIZE
	}
	message := make([]byte, size)
	_, err := io.ReadFull(conn, message)
	return message, err
}

// writeFramed writes once, so that concurrent messages do not mix.
func writeFramed(conn io.Writer, message []byte) error {
	_, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
	return err
}
