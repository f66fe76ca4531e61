package relay

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A client that was let in is judged again every busyPause while data flows, and else every quietPause.
const (
	busyPause  = 2 * time.Second
	quietPause = time.Minute
)

// admits asks the gate about a new client.
func (d *relayedPort) admits(c Client) bool {
	if d.r.cfg.Gate.Admits(d.life, c) {
		return true
	}
	d.r.cfg.Logger.Debug("kept a client out of a relayed port", "port", d.to.port(), "client", c.From, "node", d.to.Node)
	return false
}

// watch calls cut if the client is not admitted any more, until stop is called. Quiet returns the time
// since the last data.
func (d *relayedPort) watch(c Client, quiet func() time.Duration, cut func()) (stop func()) {
	ctx, cancel := context.WithCancel(d.life)
	c.Established = true
	d.r.running.Go(func() {
		tick := time.NewTicker(busyPause)
		defer tick.Stop()
		for judged := time.Now(); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if since := time.Since(judged); since < quietPause && quiet() >= since {
				continue
			}
			if judged = time.Now(); !d.r.cfg.Gate.Admits(ctx, c) {
				cut()
				return
			}
		}
	})
	return cancel
}

// quietTime returns the time since a TCP connection last had data in either direction, or 0 if that is unknown.
func quietTime(c net.Conn) (quiet time.Duration) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return 0
	}
	raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			quiet = time.Duration(min(info.Last_data_recv, info.Last_data_sent)) * time.Millisecond
		}
	})
	return quiet
}

// addressOf returns the zero value for an address that is not one of IP.
func addressOf(a net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(a.String())
	return at
}
