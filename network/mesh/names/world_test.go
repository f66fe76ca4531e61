package names

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// fromEngine is the answer of the fake engine for every name.
	fromEngine = "192.0.2.1"
	remote     = "10.1.0.2"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// byEnvironment stands in for control groups.
func byEnvironment(proc, container string) bool {
	environment, _ := os.ReadFile(proc + "/environ")
	return bytes.Contains(environment, []byte("CONTAINER="+container))
}

// world is a server and a fake engine.
type world struct {
	*Server
	t *testing.T

	mu    sync.Mutex
	known map[string]Container
	finds int
}

func newWorld(t *testing.T) *world {
	switch {
	case os.Geteuid() == 0:
	case os.Getenv("CI") != "":
		t.Fatal("this test needs root")
	default:
		t.Skip("this test needs root: NO NAMESPACE WAS SERVED")
	}
	t.Setenv("NOTIFY_SOCKET", "")
	w := &world{t: t, known: map[string]Container{}}
	w.Server = newTestServer(func(_ context.Context, id string) (Container, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.finds++
		if found, ok := w.known[id]; ok {
			return found, nil
		}
		return Container{}, errors.New("no such container")
	})
	t.Cleanup(func() { w.Close() })
	return w
}

func newTestServer(find func(context.Context, string) (Container, error)) *Server {
	s := New(Config{Find: find, Alive: func(string) bool { return true }})
	s.in, s.gate.timeout = byEnvironment, time.Hour
	return s
}

// tableOf puts containers on the network shop.
func tableOf(ids ...string) Table {
	t := Table{Networks: []Network{{Name: "shop", Members: []Member{member("far", "db", remote)}}, {Name: "other", Members: []Member{member("far", "secret", "10.2.0.2")}}}}
	for _, id := range ids {
		t.Clients = append(t.Clients, Client{Container: id, Networks: []string{"shop"}})
	}
	return t
}

func (w *world) set(ids ...string) {
	w.t.Helper()
	must(w.t, w.Set(w.t.Context(), tableOf(ids...)))
}

func (w *world) tell(id string, c Container) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.known[id] = c
}

// create makes the directory of a container, and returns its ID.
func (w *world) create() string {
	id := rand.Text()
	dir := filepath.Join(w.t.TempDir(), id)
	must(w.t, os.Mkdir(dir, 0o700))
	w.tell(id, Container{ResolvConf: dir + "/resolv.conf"})
	return id
}

// run is a shell in a network namespace with a fake of the engine's resolver.
type run struct {
	t     *testing.T
	ns    namespace
	shell *exec.Cmd
	in    io.Writer
	out   *bufio.Reader
	slow  chan struct{} // gets an element for each query for "slow.", which has no reply
}

// start starts a container, without an event.
func (w *world) start(id string) *run {
	t, file := w.t, w.known[id].ResolvConf
	r := &run{t: t, shell: exec.Command("sh"), slow: make(chan struct{}, 1)}
	r.shell.Env = []string{"PATH=" + os.Getenv("PATH"), "CONTAINER=" + id, "FILE=" + file}
	r.shell.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	r.in, _ = r.shell.StdinPipe()
	out, _ := r.shell.StdoutPipe()
	r.out = bufio.NewReader(out)
	must(t, r.shell.Start())
	t.Cleanup(r.end)
	r.sh("true")
	var err error
	r.ns, err = membership(byEnvironment).open(r.shell.Process.Pid, id)
	must(t, err)
	t.Cleanup(func() { r.ns.file.Close() })
	must(t, r.ns.do(r.startEngine))
	w.tell(id, Container{r.shell.Process.Pid, file})
	return r
}

func (r *run) startEngine() error {
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}); err != nil {
		return err
	}
	udp, _ := listen(unix.SOCK_DGRAM)
	tcp, _ := listen(unix.SOCK_STREAM)
	netfilter, _ := newSocket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_NETFILTER)
	s, err := assemble([]*os.File{udp, tcp, netfilter})
	if err != nil {
		return err
	}
	r.t.Cleanup(s.close)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		if query.Question[0].Name == "slow." {
			r.slow <- struct{}{}
			return
		}
		reply := newReply(query, dns.RcodeSuccess)
		reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: query.Question[0].Name, Rrtype: dns.TypeA}, A: net.ParseIP(fromEngine)}}
		w.WriteMsg(reply)
	})
	go (&dns.Server{PacketConn: s.udp, Handler: handler}).ActivateAndServe()
	go (&dns.Server{Listener: s.tcp, Handler: handler, IdleTimeout: func() time.Duration { return time.Hour }}).ActivateAndServe()
	b := batch{table: "engine"}
	b.addTable(0)
	b.addChain("output", "nat", -100)
	b.addRule("output", matchResolver(destination, unix.IPPROTO_UDP, dnsPort), translateTo(s.ports().udp))
	b.addRule("output", matchResolver(destination, unix.IPPROTO_TCP, dnsPort), translateTo(s.ports().tcp))
	return b.commit(s.netfilter)
}

func (r *run) end() {
	r.shell.Process.Kill()
	r.shell.Wait()
}

// sh runs a command in the container, which must succeed.
func (r *run) sh(command string) {
	r.t.Helper()
	fmt.Fprintln(r.in, command, ">/dev/null; echo $?")
	if code, _ := r.out.ReadString('\n'); code != "0\n" {
		r.t.Fatalf("%s: exit code %q", command, code)
	}
}

func (r *run) dial(network string) *dns.Conn {
	r.t.Helper()
	conn := new(dns.Conn)
	must(r.t, r.ns.do(func() (err error) {
		conn.Conn, err = net.Dial(network+"4", "127.0.0.11:53")
		return err
	}))
	r.t.Cleanup(func() { conn.Close() })
	return conn
}

func send(t *testing.T, conn *dns.Conn, name string) {
	t.Helper()
	must(t, conn.WriteMsg(question(name+".", dns.TypeA)))
}

func receive(t *testing.T, conn *dns.Conn, want string) {
	t.Helper()
	reply, err := conn.ReadMsg()
	must(t, err)
	if got := summary(reply); got != want {
		t.Fatalf("%s is %q, want %q", reply.Question[0].Name, got, want)
	}
}

func expect(t *testing.T, conn *dns.Conn, name, want string) {
	t.Helper()
	send(t, conn, name)
	receive(t, conn, want)
}

// expect asks for a name over UDP and TCP.
func (r *run) expect(name, want string) {
	r.t.Helper()
	for _, network := range []string{"udp", "tcp"} {
		conn := r.dial(network)
		expect(r.t, conn, name, want)
		conn.Close()
	}
}

// listeners returns how many TCP sockets listen in the namespace. The engine has one.
func (r *run) listeners() (n int) {
	must(r.t, r.ns.do(func() error {
		table, err := os.ReadFile("/proc/thread-self/net/tcp")
		n = strings.Count(string(table), " 00000000:0000 0A ")
		return err
	}))
	return n
}
