package consensus

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/settings"
	"ddocker/test/vnet"
)

// cluster is a set of nodes on a network in memory. It also plays the part of gossip: it tells the
// nodes which others run, and at which address.
type cluster struct {
	t    *testing.T
	net  *vnet.Net
	disk Disk // of all nodes

	mu       sync.Mutex // guards the fields below
	nodes    []*node
	believed map[string]bool // whether gossip considers a node alive, where gossip is wrong
}

type node struct {
	*Consensus
	of     *cluster
	id     string
	ip     string
	dir    string // data directory; empty if stores is used
	stores *Stores
	reads  int        // newest log version that it reads; 0 for that of this ddocker
	host   *vnet.Host // nil while it is off
	end    context.CancelFunc
	ended  chan error

	calls, received atomic.Int64 // its calls to other nodes, and the bytes of their answers
	shutOut         atomic.Bool  // these calls fail at once
}

// inCluster runs a test in virtual time on n nodes that are all in the ledger. The first of them
// founded the cluster.
func inCluster(t *testing.T, n int, test func(t *testing.T, c *cluster)) {
	inMixedCluster(t, n, nil, test)
}

// inMixedCluster is inCluster with old nodes, given by index, whose program has the previous level.
func inMixedCluster(t *testing.T, n int, old []int, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: vnet.New(1)}
		for i := range n {
			c.add(fmt.Sprintf("n%d", i+1), fmt.Sprintf("10.0.0.%d", i+1))
		}
		for _, i := range old {
			c.nodes[i].reads = ledger.Version - 1
		}
		c.nodes[0].open()
		if err := c.nodes[0].Found(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.nodes[0].run()
		for _, nd := range c.nodes[1:] {
			nd.start()
		}
		for _, nd := range c.nodes {
			nd.register()
		}
		if n > 0 {
			c.eventually("every node follows and enough vote", c.complete)
		}
		test(t, c)
		for _, nd := range c.nodes {
			nd.halt()
		}
	})
}

func (c *cluster) add(id, ip string) *node {
	nd := &node{of: c, id: id, ip: ip, stores: NewStoresOn(&c.disk)}
	c.mu.Lock()
	c.nodes = append(c.nodes, nd)
	c.mu.Unlock()
	return nd
}

// eventually waits up to a virtual minute for a condition.
func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	c.within(time.Minute, what, holds)
}

func (c *cluster) within(limit time.Duration, what string, holds func() bool) {
	c.t.Helper()
	for end := time.Now().Add(limit); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("did not happen within %v: %s\n%v", limit, what, c)
		}
	}
}

func (c *cluster) String() string {
	s := ""
	for _, nd := range c.nodes {
		if nd.Consensus != nil {
			s += fmt.Sprintf("%s on=%v %+v\n", nd.id, nd.host != nil, nd.Status())
		}
	}
	return s
}

// complete reports whether every running node knows the right number of servers and of voters.
func (c *cluster) complete() bool {
	for _, nd := range c.nodes {
		if nd.host != nil && (len(nd.Servers()) != min(len(c.nodes), votersFor(len(c.nodes))+maxFollowers) || len(nd.Status().Voters) != votersFor(len(c.nodes))) {
			return false
		}
	}
	return c.leader() != nil
}

// leader returns a running node that considers itself the leader, or nil.
func (c *cluster) leader() *node {
	i := slices.IndexFunc(c.nodes, func(nd *node) bool { return nd.host != nil && nd.IsLeader() })
	if i < 0 {
		return nil
	}
	return c.nodes[i]
}

// others returns the running nodes except nd, voters first.
func (c *cluster) others(nd *node) []*node {
	var voters, rest []*node
	for _, o := range c.nodes {
		switch {
		case o == nd || o.host == nil:
		case slices.Contains(nd.Status().Voters, o.id):
			voters = append(voters, o)
		default:
			rest = append(rest, o)
		}
	}
	return append(voters, rest...)
}

func (c *cluster) members() []Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ms []Member
	for _, nd := range c.nodes {
		alive, wrong := c.believed[nd.id]
		if !wrong {
			alive = nd.host != nil
		}
		ms = append(ms, Member{ID: nd.id, Name: "h" + nd.id[1:], Alive: alive})
	}
	return ms
}

// believe makes gossip wrong about some nodes.
func (c *cluster) believe(alive map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.believed = alive
}

func (c *cluster) resolve(id string) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, nd := range c.nodes {
		if nd.id == id {
			return nd.ip, true
		}
	}
	return "", false
}

// idAt returns the ID of the node at an address.
func (c *cluster) idAt(addr net.Addr) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, nd := range c.nodes {
		if host, _, err := net.SplitHostPort(addr.String()); err == nil && nd.ip == host {
			return nd.id
		}
	}
	return ""
}

// cut cuts the connections between two nodes, both ways.
func (c *cluster) cut(a, b *node) {
	c.net.Cut(a.ip, b.ip)
	c.net.Cut(b.ip, a.ip)
}

func (nd *node) start() {
	nd.open()
	nd.run()
}

func (nd *node) open() {
	host := nd.of.net.Boot(nd.ip)
	streams, err := host.Listen(":7000")
	calls, err2 := host.Listen(":7001")
	if err := errors.Join(err, err2); err != nil {
		nd.of.t.Fatal(err)
	}
	stores := nd.stores
	if nd.dir != "" {
		if stores, err = OpenStores(nd.dir, slog.New(slog.DiscardHandler)); err != nil {
			nd.of.t.Fatal(err)
		}
	}
	nd.Consensus, err = Open(Config{
		ID: nd.id, Stores: stores,
		Address: func() string { return nd.ip },
		Streams: streams,
		Dial: func(ctx context.Context, id, addr string) (net.Conn, error) {
			return host.Dial(ctx, addr+":7000")
		},
		Resolve: nd.of.resolve,
		Forward: func(ctx context.Context, id string, body []byte) ([]byte, error) {
			addr, _ := nd.of.resolve(id)
			if nd.calls.Add(1); nd.shutOut.Load() {
				return nil, net.ErrClosed
			}
			answer, err := call(ctx, host, addr+":7001", body)
			nd.received.Add(int64(len(answer)))
			return answer, err
		},
		Members: nd.of.members,
		Level:   nd.reads,
		Logger:  slog.New(slog.NewTextHandler(nd.of.t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})).With("on", nd.id),
	})
	if err != nil {
		nd.of.t.Fatal(err)
	}
	nd.of.mu.Lock()
	nd.host = host
	nd.of.mu.Unlock()
	go nd.answerCalls(calls, nd.Consensus)
}

func (nd *node) run() {
	ctx, end := context.WithCancel(context.Background())
	nd.end, nd.ended = end, make(chan error, 1)
	go func() { nd.ended <- nd.Run(ctx) }()
}

func (nd *node) register() {
	nd.propose(ledger.Command{Register: &ledger.Register{Node: nd.id, Name: "h" + nd.id[1:], Speaks: nd.cfg.Level}})
}

// halt stops the node as SIGTERM does.
func (nd *node) halt() {
	if nd.host == nil {
		return
	}
	nd.end()
	if err := <-nd.ended; err != nil {
		nd.of.t.Error(err)
	}
	nd.off()
}

// crash takes the node off the network before it stops, so that the others do not notice its end.
func (nd *node) crash() {
	nd.off()
	nd.end()
	<-nd.ended
}

func (nd *node) off() {
	nd.of.net.Kill(nd.host)
	nd.of.mu.Lock()
	nd.host = nil
	nd.of.mu.Unlock()
}

// propose proposes a command and fails the test unless it is carried out. It returns the command's
// log index.
func (nd *node) propose(cmd ledger.Command) uint64 {
	nd.of.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	_, index, err := nd.Propose(ctx, cmd)
	if err != nil {
		nd.of.t.Fatalf("propose on %s: %v\n%v", nd.id, err, nd.of)
	}
	return index
}

// write returns a command that writes value to the register that these tests use, the setting
// StartPort. The request ID is the value.
func write(value uint16) ledger.Command {
	return ledger.Command{ID: fmt.Sprint("w", value), Configure: &settings.Settings{StartPort: value}}
}

// value returns the register in this replica.
func (nd *node) value() uint16 {
	return ledger.See(nd, func(l *ledger.Ledger) uint16 { return l.Settings().StartPort })
}

// call sends a body to a node and returns its answer. Both are preceded by their length.
func call(ctx context.Context, from *vnet.Host, addr string, body []byte) ([]byte, error) {
	conn, err := from.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if until, ok := ctx.Deadline(); ok {
		conn.SetDeadline(until)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := send(conn, body); err != nil {
		return nil, err
	}
	return receive(conn)
}

func (nd *node) answerCalls(ln net.Listener, c *Consensus) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			body, err := receive(conn)
			if err != nil {
				return
			}
			if body, err = c.Serve(context.Background(), nd.of.idAt(conn.RemoteAddr()), body); err == nil {
				send(conn, body)
			}
		}()
	}
}

func send(w io.Writer, body []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	return err
}

func receive(r io.Reader) ([]byte, error) {
	in := bufio.NewReader(r)
	var size uint32
	if err := binary.Read(in, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	body := make([]byte, size)
	_, err := io.ReadFull(in, body)
	return body, err
}
