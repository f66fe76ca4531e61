package engine

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"ddocker/machine/engine/inside"
)

// Listening is a port of this host that a process has bound.
type Listening struct {
	Port  uint16
	Proto string // tcp or udp
	IP    string // address that it is bound to; empty for all
}

// PortRange is a range of ports, including First and Last.
type PortRange struct{ First, Last uint16 }

// Has reports whether the port is in the range.
func (r PortRange) Has(port uint16) bool { return r.First <= port && port <= r.Last }

// OutgoingPorts returns the ports that the kernel chooses for outgoing connections, and for
// processes that bind any free port. The result is zero if the range is unknown. Proc is the
// directory of the proc file system, "/proc".
func OutgoingPorts(proc string) PortRange {
	var r PortRange
	text, err := os.ReadFile(filepath.Join(proc, "sys/net/ipv4/ip_local_port_range"))
	if err != nil {
		return r
	}
	if _, err := fmt.Sscan(string(text), &r.First, &r.Last); err != nil {
		return PortRange{}
	}
	return r
}

// ListeningPorts returns the ports that are bound in this network namespace by any process, sorted
// by number, protocol and address: those of listening TCP sockets and of UDP sockets without a
// peer, for IPv4 and IPv6. Proc is the directory of the proc file system, "/proc". Ports that
// Docker publishes only with packet filter rules have no socket and are left out.
func ListeningPorts(proc string) ([]Listening, error) {
	var all []Listening
	for _, table := range []socketTable{
		{"tcp", "tcp", inside.StateListen, unix.AF_INET}, {"tcp6", "tcp", inside.StateListen, unix.AF_INET6},
		{"udp", "udp", inside.StateClose, unix.AF_INET}, {"udp6", "udp", inside.StateClose, unix.AF_INET6},
	} {
		bound, err := table.read(proc)
		if err != nil {
			return nil, fmt.Errorf("read bound ports from net/%s: %w", table.file, err)
		}
		for _, at := range bound {
			l := Listening{Port: at.Port(), Proto: table.proto}
			if ip := at.Addr().Unmap(); !ip.IsUnspecified() {
				l.IP = ip.String()
			}
			all = append(all, l)
		}
	}
	slices.SortFunc(all, func(a, b Listening) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Proto, b.Proto), cmp.Compare(a.IP, b.IP))
	})
	return slices.Compact(all), nil
}

// socketTable is one of the kernel's tables of sockets, and the state of those that count as bound.
type socketTable struct {
	file, proto, state string
	family             uint8
}

func (t socketTable) read(proc string) ([]inside.Socket, error) {
	if t.proto == "tcp" && proc == "/proc" {
		if bound, err := inside.TCPListeners(t.family); err == nil {
			return bound, nil
		}
	}
	b, err := os.ReadFile(filepath.Join(proc, "net", t.file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // a kernel without IPv6
	}
	if err != nil {
		return nil, err
	}
	return inside.Sockets(b, t.state)
}

// bridges matches the interfaces that engines create: bridges, whose addresses are the same on
// every host, and their links to containers. Skipping them saves time, because reading the
// addresses of one interface takes the longer, the more interfaces there are.
var bridges = regexp.MustCompile(`^(docker0|docker_gwbridge|br-[0-9a-f]{12}|veth[0-9a-f]{7})$`)

// Addresses returns the IP addresses that distinguish this host from others, sorted. Loopback and
// link-local addresses and those of Docker's own bridges are left out.
func Addresses() ([]string, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("read the addresses of this host: %w", err)
	}
	var own []string
	for _, i := range interfaces {
		if bridges.MatchString(i.Name) {
			continue
		}
		list, err := i.Addrs()
		if err != nil {
			continue // the interface is gone by now
		}
		for _, a := range list {
			if p, err := netip.ParsePrefix(a.String()); err == nil && !p.Addr().IsLoopback() && !p.Addr().IsLinkLocalUnicast() {
				own = append(own, p.Addr().Unmap().String())
			}
		}
	}
	slices.Sort(own)
	return slices.Compact(own), nil
}
