package inside

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// dialTimeout bounds a connection attempt, with the lookup of its name.
const dialTimeout = 10 * time.Second

// Dial connects to a TCP port as a program in the container would. An empty host or "localhost" is
// the container itself, on whichever of its addresses the port is bound.
func (c *Container) Dial(ctx context.Context, host string, port uint16) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	ip, err := netip.ParseAddr(host)
	switch {
	case err == nil:
		return c.dialFirst(ctx, "tcp", port, ip)
	case host != "" && host != "localhost":
		ips, err := c.lookUp(ctx, host)
		if err != nil {
			return nil, err
		}
		return c.dialFirst(ctx, "tcp", port, ips...)
	}
	conn, err = c.dialFirst(ctx, "tcp", port, netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback())
	if !errors.Is(err, unix.ECONNREFUSED) {
		return conn, err
	}
	for _, at := range c.listening() {
		if at.Port() == port {
			return c.dialFirst(ctx, "tcp", port, at.Addr())
		}
	}
	return nil, fmt.Errorf(`nothing listens on port %d: "ddocker forward %s" lists the listening ports`, port, c.Name)
}

// dialFirst connects to the first of the addresses that answers, or returns the first one's error.
func (c *Container) dialFirst(ctx context.Context, network string, port uint16, ips ...netip.Addr) (conn net.Conn, err error) {
	done := make(chan struct{})
	onNewThread(func() {
		defer close(done)
		if err = c.enter("net"); err != nil {
			return
		}
		// The socket must be made on this thread. With a fallback, package net would try "::" in other
		// goroutines, and so in the host's network.
		serial := net.Dialer{FallbackDelay: -1}
		for _, ip := range ips {
			var fault error
			if conn, fault = serial.DialContext(ctx, network, netip.AddrPortFrom(ip.WithZone(""), port).String()); fault == nil {
				err = nil
				return
			}
			err = cmp.Or(err, fault)
		}
	})
	<-done
	return conn, err
}

// lookUp returns at least one address for a name, from the container's /etc/hosts and name servers.
// The resolver of package net would use the host's.
func (c *Container) lookUp(ctx context.Context, name string) (ips []netip.Addr, err error) {
	const maxName, maxDomains = 253, 32
	if len(name) > maxName {
		return nil, fmt.Errorf("a host name has at most %d characters", maxName)
	}
	var hosts, resolv string
	if err := c.once("0", func(t *thread) error {
		hosts, resolv = t.text("/etc/hosts"), t.text("/etc/resolv.conf")
		return nil
	}); err != nil {
		return nil, err
	}
	for line := range strings.Lines(strings.ToLower(hosts)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); slices.Contains(words, strings.ToLower(name)) {
			if ip, err := netip.ParseAddr(words[0]); err == nil {
				ips = append(ips, ip)
			}
		}
	}
	if len(ips) > 0 {
		return ips, nil
	}
	config, err := dns.ClientConfigFromReader(strings.NewReader(resolv))
	if err != nil {
		return nil, err
	}
	config.Search = config.Search[:min(len(config.Search), maxDomains)]
	for _, server := range config.Servers[:min(3, len(config.Servers))] {
		if ips := c.askServer(ctx, server, config.NameList(name)); len(ips) > 0 {
			return ips, nil
		}
	}
	return nil, fmt.Errorf("the container cannot resolve the name %q", name)
}

// askServer returns the addresses of the first of the names that a name server knows, if it answers.
func (c *Container) askServer(ctx context.Context, server string, names []string) (ips []netip.Addr) {
	ip, err := netip.ParseAddr(server)
	if err != nil {
		return nil
	}
	conn, err := c.dialFirst(ctx, "udp", 53, ip)
	if err != nil {
		return nil
	}
	defer conn.Close()
	for _, name := range names {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
			reply, _, err := new(dns.Client).ExchangeWithConnContext(ctx, new(dns.Msg).SetQuestion(name, kind).SetEdns0(1232, false), &dns.Conn{Conn: conn})
			if err != nil {
				return nil
			}
			for _, record := range reply.Answer {
				var found net.IP
				switch r := record.(type) {
				case *dns.A:
					found = r.A
				case *dns.AAAA:
					found = r.AAAA
				}
				if ip, ok := netip.AddrFromSlice(found); ok {
					ips = append(ips, ip.Unmap())
				}
			}
			if len(ips) > 0 {
				return ips
			}
		}
	}
	return nil
}

// DialUnix connects to the unix socket at an absolute path, as a user of the container.
func (c *Container) DialUnix(user, path string) (conn net.Conn, err error) {
	err = c.once(user, func(*thread) (err error) {
		conn, err = net.DialTimeout("unix", path, dialTimeout)
		return err
	})
	return conn, err
}

// Listen listens on a TCP port of the container's 127.0.0.1, as one of its users. 0 is any free port.
func (c *Container) Listen(user string, port uint16) (l net.Listener, err error) {
	err = c.once(user, func(*thread) (err error) {
		l, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(port)})
		return err
	})
	return l, err
}

// ListenUnix makes a unix socket at an absolute path that only this user of the container can use.
// Close removes it.
func (c *Container) ListenUnix(user, path string) (net.Listener, error) {
	t, err := c.as(user)
	if err != nil {
		return nil, err
	}
	var l *net.UnixListener
	if err := t.do(func() (err error) {
		unix.Umask(0o177)
		l, err = net.ListenUnix("unix", &net.UnixAddr{Name: path})
		return err
	}); err != nil {
		t.stop()
		return nil, err
	}
	l.SetUnlinkOnClose(false) // it would remove the host's file of that name
	return unixListener{l, sync.OnceValue(func() error {
		defer t.stop()
		return t.do(func() error { return os.Remove(path) })
	})}, nil
}

type unixListener struct {
	net.Listener
	remove func() error
}

// Close removes the socket and stops listening.
func (l unixListener) Close() error { return errors.Join(l.remove(), l.Listener.Close()) }
