package mesh

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// TestMain runs root's tests in network and mount namespaces of their own.
func TestMain(m *testing.M) {
	const inside = "DDOCKER_MESH_TEST_INSIDE"
	if os.Geteuid() != 0 || os.Getenv(inside) != "" {
		os.Exit(m.Run())
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), inside+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS}
	if err := cmd.Run(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// box is a network namespace: a switch, a host or a container.
type box struct {
	*stack
	t  *testing.T
	ns namespace
}

func newBox(t *testing.T) *box {
	t.Helper()
	if os.Geteuid() != 0 {
		if os.Getenv("CI") != "" {
			t.Fatal("not root: no device was tested")
		}
		t.Skip("not root: NO DEVICE WAS TESTED")
	}
	b := &box{t: t, ns: namespace(filepath.Join(t.TempDir(), "ns"))}
	w := &work{Mesh: &Mesh{namespace: b.ns}, ctx: context.Background()}
	must(t, w.makeNamespace())
	b.stack = w.inside
	t.Cleanup(func() {
		b.close()
		must(t, w.removeNamespace())
	})
	return b
}

func (b *box) link(name string) netlink.Link {
	b.t.Helper()
	link, err := b.LinkByName(name)
	must(b.t, err)
	return link
}

func (b *box) addBridge(name string) {
	must(b.t, b.LinkAdd(&netlink.Bridge{LinkAttrs: newAttrs(name)}), b.LinkSetUp(b.link(name)))
}

func (b *box) addAddress(prefix string) {
	a, err := netlink.ParseAddr(prefix)
	must(b.t, err)
	a.Flags = unix.IFA_F_NODAD
	must(b.t, b.AddrAdd(b.link("eth0"), a))
}

// plug makes a box whose eth0 leads to a port of a bridge in b.
func (b *box) plug(bridge, port string, mac net.HardwareAddr, addresses ...string) *box {
	other := newBox(b.t)
	veth := netlink.NewVeth(newAttrs(port))
	veth.PeerName, veth.PeerNamespace, veth.PeerHardwareAddr = "eth0", other.fd(), mac
	veth.MasterIndex = b.link(bridge).Attrs().Index
	must(b.t, b.LinkAdd(veth), b.LinkSetUp(veth), other.LinkSetUp(other.link("eth0")))
	for _, a := range addresses {
		other.addAddress(a)
	}
	return other
}

// slowDown takes two ports off the switch, and carries each frame between them after a delay. Not every kernel has netem.
func (b *box) slowDown(one, other string, delay time.Duration) {
	carry := func(from, to *os.File) {
		for {
			frame := make([]byte, 2048)
			n, err := from.Read(frame)
			if err != nil {
				return
			}
			const etherType, ipProtocol, udpChecksum = 12, 23, 40
			if binary.BigEndian.Uint16(frame[etherType:]) == unix.ETH_P_IP && frame[ipProtocol] == unix.IPPROTO_UDP {
				clear(frame[udpChecksum:][:2]) // a veth leaves it unfinished, and zero means none
			}
			time.AfterFunc(delay, func() { _, _ = to.Write(frame[:n]) }) // the test may have ended
		}
	}
	left, right := b.tap(one), b.tap(other)
	go carry(left, right)
	go carry(right, left)
}

// tap takes a port off the switch, and returns a socket for its frames.
func (b *box) tap(port string) *os.File {
	link := b.link(port)
	var fd int
	must(b.t, b.LinkSetNoMaster(link), b.ns.run(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	}))
	socket := os.NewFile(uintptr(fd), port)
	b.t.Cleanup(func() { must(b.t, socket.Close()) })

	allProtocols := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	must(b.t, unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: link.Attrs().Index}))
	return socket
}

// host has the bridges br1 and br2.
type host struct {
	*box
	*Mesh
	config Config
	self   Peer
}

// newHosts returns a switch and hosts on it. Their addresses are a pattern with their numbers.
func newHosts(t *testing.T, count int, pattern string) (lan *box, hosts []*host) {
	lan = newBox(t)
	lan.addBridge("lan")
	for i := 1; i <= count; i++ {
		name, address := fmt.Sprint("h", i), fmt.Sprintf(pattern, i)
		h := &host{box: lan.plug("lan", name, nil, address), config: Config{KeyFile: filepath.Join(t.TempDir(), "key"), RunDir: t.TempDir()}}
		h.addBridge("br1")
		h.addBridge("br2")
		h.Mesh = New(h.config)
		h.self = Peer{Node: name, Name: name, Address: netip.MustParsePrefix(address).Addr(), Key: h.Ability().Key}
		t.Cleanup(func() { must(t, h.apply(Plan{})) })
		hosts = append(hosts, h)
	}
	return lan, hosts
}

func (h *host) applyUntil(ctx context.Context, p Plan) error {
	return h.ns.run(func() error { return h.Apply(ctx, p) })
}

func (h *host) apply(p Plan) error { return h.applyUntil(context.Background(), p) }

func (h *host) restart() {
	must(h.t, h.Mesh.Close())
	h.Mesh = New(h.config)
}

// plan joins br1 and br2 with those of the other hosts.
func (h *host) plan(plain bool, port uint16, hosts []*host) Plan {
	p := Plan{Plain: plain, Port: port, Address: h.self.Address}
	var nodes []string
	for _, other := range hosts {
		if other != h {
			p.Peers, nodes = append(p.Peers, other.self), append(nodes, other.self.Node)
		}
	}
	p.Networks = []Network{{"one", 1, "br1", nodes}, {"two", maxVNI, "br2", nodes}}
	return p
}

// join gives all hosts their plans, and waits until they reach each other.
func join(t *testing.T, plain bool, port uint16, hosts []*host) {
	t.Helper()
	for _, h := range hosts {
		must(t, h.apply(h.plan(plain, port, hosts)))
	}
	for _, h := range hosts {
		for _, p := range h.plan(plain, port, hosts).Peers {
			must(t, h.Probe(patience(t), p.Node))
		}
	}
}

// patience ends only a test that has failed.
func patience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// describe returns all that Apply can leave on a host, but for what the kernel learns.
func (h *host) describe() string {
	var lines []string
	list := func(where string, s *stack) {
		links, err := dump(s.LinkList)
		entries, err2 := listForwarding(s)
		must(h.t, err, err2)
		for _, link := range links {
			a := link.Attrs()
			line := fmt.Sprint(where, a.Name, " ", link.Type(), " up ", a.Flags&net.FlagUp != 0)
			if strings.HasPrefix(a.Name, "ddocker") {
				addresses, err := dump(func() ([]netlink.Addr, error) { return s.AddrList(link, netlink.FAMILY_ALL) })
				routes, err2 := dump(func() ([]netlink.Route, error) { return s.RouteList(link, netlink.FAMILY_V4) })
				must(h.t, err, err2)
				line += fmt.Sprint(" ", a.Alias, " mtu ", a.MTU, " master ", a.MasterIndex, " routes ", len(routes), addresses)
			}
			lines = append(lines, line)
			for _, e := range entries[a.Index] {
				if e.State&netlink.NUD_PERMANENT != 0 {
					lines = append(lines, fmt.Sprint(where, a.Name, " floods ", e.IP))
				}
			}
		}
	}
	list("host: ", h.stack)
	var inside *stack
	if h.namespace.run(func() (err error) { inside, err = openStack(); return err }) == nil {
		defer inside.close()
		list("tunnel: ", inside)
	}
	files, _ := filepath.Glob(h.config.RunDir + "/*")
	lines = append(lines, files...)
	must(h.t, h.ns.run(func() error {
		for _, file := range []string{"udp", "udp6"} {
			table, err := os.ReadFile("/proc/thread-self/net/" + file)
			if err != nil {
				return err
			}
			for _, row := range slices.Collect(strings.Lines(string(table)))[1:] {
				lines = append(lines, "socket "+strings.Fields(row)[1])
			}
		}
		return nil
	}))
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// container sends back what it gets on port 7, by UDP after its name.
type container struct {
	*box
	name string
}

// start makes the container with a number. Its addresses depend on that alone, as in engine 20.10.
func (h *host) start(bridge string, number int) *container {
	c := &container{name: fmt.Sprint(h.self.Name, bridge, "c", number)}
	c.box = h.plug(bridge, c.name, net.HardwareAddr{2, 0x42, 0, 0, 0, byte(number)}, fmt.Sprintf("172.31.0.%d/24", number), fmt.Sprintf("fd31::%d/64", number))
	var udp net.PacketConn
	var tcp net.Listener
	must(h.t, c.ns.run(func() (err error) {
		if udp, err = net.ListenPacket("udp", ":7"); err == nil {
			tcp, err = net.Listen("tcp", ":7")
		}
		return err
	}))
	h.t.Cleanup(func() { udp.Close(); tcp.Close() })
	go func() {
		for buf := make([]byte, 1<<16); ; {
			n, from, err := udp.ReadFrom(buf)
			if err != nil {
				return
			}
			udp.WriteTo(append([]byte(c.name), buf[:n]...), from)
		}
	}()
	go func() {
		for {
			conn, err := tcp.Accept()
			if err != nil {
				return
			}
			io.Copy(conn, struct{ io.Reader }{conn})
			conn.Close()
		}
	}()
	return c
}

func (c *container) dial(network, address string) (conn net.Conn) {
	c.t.Helper()
	must(c.t, c.ns.run(func() (err error) {
		conn, err = net.DialTimeout(network, net.JoinHostPort(address, "7"), 2*time.Minute)
		return err
	}))
	return conn
}

// reach repeats a datagram until it is answered, which must be by want.
func (c *container) reach(address string, size int, want *container) {
	c.t.Helper()
	conn := c.dial("udp", address)
	defer conn.Close()
	sent, buf := bytes.Repeat([]byte{'.'}, size), make([]byte, 1<<16)
	for ctx := patience(c.t); ctx.Err() == nil; {
		conn.SetDeadline(time.Now().Add(50 * time.Millisecond))
		conn.Write(sent)
		if n, err := conn.Read(buf); err == nil {
			if string(buf[:n]) != want.name+string(sent) {
				c.t.Fatalf("%s asked %s and got %d bytes: %.20s", c.name, want.name, n, buf[:n])
			}
			return
		}
	}
	c.t.Fatalf("%s does not reach %s at %s with %d bytes", c.name, want.name, address, size)
}

// stream sends 256 KiB by TCP and reads them back.
func (c *container) stream(address string) {
	c.t.Helper()
	conn := c.dial("tcp", address)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(2 * time.Minute))
	sent := bytes.Repeat([]byte("0123456789abcde\n"), 1<<14)
	go conn.Write(sent)
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		c.t.Fatalf("%s: the stream to %s came back otherwise: %v", c.name, address, err)
	}
}
