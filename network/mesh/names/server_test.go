package names

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestTheZeroTableNeedsNothing(t *testing.T) {
	s := New(Config{})
	must(t, s.Set(t.Context(), Table{}))
	s.Notice(t.Context(), "")
	must(t, s.Close())
	if s.Set(t.Context(), Table{}) == nil {
		t.Error("a closed server takes a table")
	}
}

func TestCheckWantsRoot(t *testing.T) {
	if err := Check(); (err == nil) != (os.Geteuid() == 0) {
		t.Errorf("as user %d: %v", os.Geteuid(), err)
	}
}

func TestARunningContainerIsServedAndGivenBack(t *testing.T) {
	w := newWorld(t)
	id := w.create()
	r := w.start(id)
	kept := r.dial("udp")
	expect(t, kept, "db", fromEngine)

	w.set(id)
	r.expect("db", remote)
	r.expect("secret", fromEngine)
	expect(t, kept, "db", remote)

	moved := tableOf(id)
	moved.Clients[0].Networks = []string{"other"}
	must(t, w.Set(t.Context(), moved))
	r.expect("db", fromEngine)
	r.expect("secret", "10.2.0.2")
	if w.finds != 1 {
		t.Errorf("the engine was asked %d times", w.finds)
	}

	w.set()
	r.expect("secret", fromEngine)
	expect(t, kept, "secret", fromEngine)
	w.stopping.Wait()
	if r.listeners() != 1 || w.gate.events != nil {
		t.Error("a socket or the gate is left")
	}

	w.set(id)
	expect(t, kept, "db", remote)
	must(t, w.Close())
	expect(t, kept, "db", fromEngine)
}

func TestTheGateServesEachRun(t *testing.T) {
	defer unix.Umask(unix.Umask(0o077))
	w := newWorld(t)
	id := w.create()
	w.set(id)
	file := w.known[id].ResolvConf
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o644 || info.Size() != 0 {
		t.Fatal(info, err)
	}
	must(t, os.WriteFile(file, []byte("nameserver 127.0.0.11\n"), 0o644))
	w.start(w.create()).sh("cat " + file)
	if w.clients[id].served.Load() != 0 {
		t.Fatal("the host or another container is served")
	}

	var runs []*run
	for _, first := range []string{"cat $FILE", "unshare --net cat $FILE"} {
		r := w.start(id)
		r.sh(first)
		r.expect("db", remote)
		r.sh("unshare --net cat $FILE")
		r.expect("db", remote)
		// The engine's answer is from before the start.
		w.tell(id, Container{ResolvConf: file})
		w.Notice(t.Context(), id)
		r.expect("db", remote)
		r.end()
		runs = append(runs, r)
	}
	w.Notice(t.Context(), id)
	w.stopping.Wait()
	for i, r := range runs {
		if r.listeners() != 1 {
			t.Errorf("run %d keeps its sockets", i)
		}
	}
}

func TestTheEndOfAContainerDoesNotDisturbItsRemoval(t *testing.T) {
	w := newWorld(t)
	id := w.create()
	w.set(id)

	// The engine still answers for the container while it empties the directory.
	file := w.known[id].ResolvConf
	must(t, os.Remove(file))
	w.Notice(t.Context(), id)
	must(t, os.Remove(filepath.Dir(file)))
}

func TestTheGateOpensAtItsDeadline(t *testing.T) {
	w := newWorld(t)
	w.gate.timeout = 0
	id := w.create()
	w.set(id)
	w.clients[id].mu.Lock()
	defer w.clients[id].mu.Unlock()
	w.start(id).sh("cat $FILE")
}

func TestFailuresStayWithTheirClients(t *testing.T) {
	w := newWorld(t)
	good, removed, reused, mounted := w.create(), w.create(), w.create(), w.create()
	r, other := w.start(good), w.start(w.create())
	dir := filepath.Dir(w.known[removed].ResolvConf)
	must(t, os.Remove(dir))
	w.tell(reused, Container{other.shell.Process.Pid, w.known[reused].ResolvConf})
	usersFile := filepath.Join(t.TempDir(), "resolv.conf")
	w.tell(mounted, Container{ResolvConf: usersFile})

	var failures Failures
	err := w.Set(t.Context(), tableOf("unknown", removed, reused, mounted, good))
	if !errors.As(err, &failures) || len(failures) != 3 || failures[good] != nil || failures[mounted] != nil {
		t.Fatal(err)
	}
	r.expect("db", remote)
	other.expect("db", fromEngine)
	for _, path := range []string{dir, usersFile} {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s was made", path)
		}
	}

	w.finds = 0
	late := w.start(reused)
	w.set(good, reused, mounted)
	late.expect("db", remote)
	if w.finds != 1 {
		t.Errorf("the engine was asked %d times", w.finds)
	}
}

func TestTheHostsNamespaceIsNeverOpened(t *testing.T) {
	if ns, err := membership(func(_, _ string) bool { return true }).open(os.Getpid(), ""); err == nil {
		ns.file.Close()
		t.Error("it was opened")
	}
}

func TestSlowQueriesHoldUpNoOthers(t *testing.T) {
	w := newWorld(t)
	a, b := w.create(), w.create()
	busy, quiet := w.start(a), w.start(b)
	w.set(a, b)
	for _, network := range []string{"udp", "tcp"} {
		conn := quiet.dial(network)
		send(t, conn, "slow")
		<-quiet.slow
		expect(t, conn, "fast", fromEngine)
	}

	// Real queries would leave their places after some time.
	for range maxForwards {
		w.clients[a].resolver.forwards <- struct{}{}
	}
	busy.expect("fast", "REFUSED")
	busy.expect("db", remote)
	quiet.expect("fast", fromEngine)
}

func TestBadMessagesEndNoResolver(t *testing.T) {
	w := newWorld(t)
	id := w.create()
	r := w.start(id)
	w.set(id)
	udp, tcp := r.dial("udp"), r.dial("tcp")
	for _, size := range []int{0, headerSize - 1, maxQuery + 1} {
		udp.Conn.Write(make([]byte, size))
	}
	expect(t, udp, "db", remote)
	tcp.Conn.Write(binary.BigEndian.AppendUint16(nil, maxQuery+1))
	if _, err := tcp.ReadMsg(); err == nil {
		t.Error("a large query is answered")
	}
	r.expect("db", remote)
}

func TestAContainerIsAnnounced(t *testing.T) {
	w := newWorld(t)
	id := w.create()
	r, neighbour := w.start(id), w.start(w.create())
	old, moved := net.HardwareAddr{2, 0, 0, 0, 0, 1}, net.HardwareAddr{2, 0, 0, 0, 0, 2}
	configure := func(name string, addresses ...string) error {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		for _, text := range addresses {
			address, _ := netlink.ParseAddr(text)
			address.Flags = unix.IFA_F_NODAD
			err = errors.Join(err, netlink.AddrAdd(link, address))
		}
		return errors.Join(err, netlink.LinkSetUp(link))
	}
	w.set(id)
	must(t, r.ns.do(func() error {
		return netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0", HardwareAddr: moved},
			PeerName: "eth1", PeerNamespace: netlink.NsPid(neighbour.shell.Process.Pid)})
	}))
	// The neighbour is no gateway, and has met the addresses at another container.
	updates, done := make(chan netlink.NeighUpdate, 100), make(chan struct{})
	defer close(done)
	stale := []string{"10.1.0.9", "fd00::9"}
	must(t, neighbour.ns.do(func() error {
		err := errors.Join(configure("eth1", "10.1.0.8/24", "fd00::8/64"), os.WriteFile("/proc/sys/net/ipv4/neigh/eth1/locktime", []byte("0"), 0))
		link, _ := netlink.LinkByName("eth1")
		for _, ip := range stale {
			err = errors.Join(err, netlink.NeighAdd(&netlink.Neigh{LinkIndex: link.Attrs().Index, IP: net.ParseIP(ip), HardwareAddr: old, State: netlink.NUD_STALE}))
		}
		return errors.Join(err, netlink.NeighSubscribe(updates, done))
	}))
	must(t, r.ns.do(func() error { return configure("eth0", "10.1.0.9/24", "fd00::9/64") }))
	table := tableOf(id)
	table.Clients[0].Gateways = []netip.Addr{netip.MustParseAddr("10.1.0.1"), netip.MustParseAddr("fd00::1")}
	must(t, w.Set(t.Context(), table))
	again := time.NewTicker(50 * time.Millisecond) // a link that has just come up may drop packets
	defer again.Stop()
	for len(stale) > 0 {
		select {
		case update := <-updates:
			stale = slices.DeleteFunc(stale, func(ip string) bool { return ip == update.IP.String() && slices.Equal(update.HardwareAddr, moved) })
		case <-again.C:
			w.Notice(t.Context(), id)
		}
	}
}
