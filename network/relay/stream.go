package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// accept carries each connection to the target. A connection above the limit is reset, rather than
// left waiting.
func (d *relayedPort) accept(l net.Listener) {
	for {
		near, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // no file descriptor is left: new connections wait in the backlog
			d.r.cfg.Logger.Debug("accept on a relayed port", "port", d.to.port(), "err", err)
			if !d.waitToRetry() {
				return
			}
		case !enterBoth(&d.streams, &d.r.streams):
			abort(near)
		default:
			d.r.running.Go(func() {
				d.carry(near)
				d.streams.leave()
				d.r.streams.leave()
			})
		}
	}
}

// carry connects to the target and joins the two connections. The client's connection is reset if
// the gate keeps it out, if the target does not accept one, and when the target is removed.
func (d *relayedPort) carry(near net.Conn) {
	client := Client{To: d.to, From: addressOf(near.RemoteAddr()), At: addressOf(near.LocalAddr()).Addr()}
	if !d.admits(client) {
		abort(near)
		return
	}
	far, err := d.dial(d.r.cfg.Network.Dial)
	if err != nil {
		abort(near)
		d.r.cfg.Logger.Debug("could not connect to the target of a relayed port", "port", d.to.port(), "node", d.to.Node, "err", err)
		return
	}
	cut := func() { abort(near); abort(far) }
	defer context.AfterFunc(d.life, cut)()
	defer d.watch(client, func() time.Duration { return quietTime(near) }, cut)()
	Join(near, far)
}

// Join copies bytes in both directions until both have ended, and closes both connections. The end
// of one side is passed on to the other as it was: a half-close as a half-close, a reset as a
// reset.
func Join(a, b net.Conn) {
	var back sync.WaitGroup
	back.Go(func() { pass(a, b) })
	pass(b, a)
	back.Wait()
	a.Close()
	b.Close()
}

// pass copies one direction. Between two sockets io.Copy splices, so the bytes stay in the kernel.
func pass(to, from net.Conn) {
	_, err := io.Copy(to, from)
	if half, ok := to.(interface{ CloseWrite() error }); ok && err == nil {
		err = half.CloseWrite()
	}
	if err != nil {
		abort(to)
		abort(from)
	}
}

// abort closes a connection with a reset.
func abort(c net.Conn) {
	if l, ok := c.(interface{ SetLinger(int) error }); ok {
		l.SetLinger(0)
	}
	c.Close()
}
