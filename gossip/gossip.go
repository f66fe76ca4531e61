package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// Config describes this node and its network. All fields are required except Version, Seeds,
// Missed, Warned and Logger.
type Config struct {
	ID      string // the node's ID, at most 128 bytes, unique in the cluster
	Name    string // for display only, at most 255 bytes
	Version string // the program's version, at most 200 bytes

	Cluster string // the cluster's ID, at most 255 bytes: gossip of other clusters is dropped
	// Keys are the cluster's keys, each of 32 bytes for AES-256. The first one encrypts what this
	// node sends. Messages encrypted with any of them are accepted. See SetKeys.
	Keys [][]byte

	// Advertise is the address to which the other members send packets and open streams.
	Advertise netip.AddrPort

	// Packets and Streams receive what the other members send to Advertise. Run owns both and
	// closes them when it ends.
	Packets net.PacketConn
	Streams net.Listener

	// Dial opens a stream to the Streams of the member at addr. It must return when ctx ends.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// Seeds returns addresses, each a literal ip:port, of nodes that may be in the cluster. It is
	// called at the start, 2 s later, and then every minute, or every 2 s while no other member is
	// alive. It may include this node's own address. It must not block.
	Seeds func() []string

	// Missed is called when a member has not answered a ping within half a second: the first sign
	// of a failure, and most often only a lost packet. Warned is called when another member has
	// called [Gossip.Warn]. They must not block.
	Missed, Warned func(id string)

	Logger *slog.Logger // nil discards the log
}

func (c *Config) validate() error {
	switch {
	case c.ID == "" || len(c.ID) > 128:
		return fmt.Errorf("gossip as node %q: an ID has 1 to 128 bytes", c.ID)
	case len(c.Name) > 255 || len(c.Version) > 200:
		return fmt.Errorf("gossip as node %s: name or version is too long", c.ID)
	case c.Cluster == "" || len(c.Cluster) > memberlist.LabelMaxSize:
		return fmt.Errorf("gossip in cluster %q: a cluster's ID has 1 to 255 bytes", c.Cluster)
	case !c.Advertise.IsValid() || c.Advertise.Addr().IsUnspecified():
		return fmt.Errorf("gossip at %s: others cannot reach this address", c.Advertise)
	case c.Packets == nil || c.Streams == nil || c.Dial == nil:
		return errors.New("gossip has no network: Packets, Streams and Dial are required")
	}
	return checkKeys(c.Keys)
}

// Gossip is this node's membership in the cluster's gossip. Its methods may be called from any
// goroutine, before, during and after Run, and do not block.
type Gossip struct {
	cfg     Config
	log     *slog.Logger
	roster  *roster
	board   *board
	queue   *memberlist.TransmitLimitedQueue // loads to broadcast
	keys    sync.Mutex                       // held while ring changes
	ring    *memberlist.Keyring
	reloads chan struct{} // buffered by 1: SetLoad was called
	moved   atomic.Bool   // a peer knew this node at another address; see NotifyMerge

	list atomic.Pointer[memberlist.Memberlist] // nil before Run
}

// New checks cfg and returns a Gossip for it. It neither sends nor receives anything before Run.
func New(cfg Config) (*Gossip, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Seeds == nil {
		cfg.Seeds = func() []string { return nil }
	}
	self := Member{ID: cfg.ID, Name: cfg.Name, Addr: cfg.Advertise.String(), Version: cfg.Version, Alive: true}
	g := &Gossip{
		cfg:     cfg,
		log:     cfg.Logger,
		roster:  newRoster(self),
		board:   newBoard(cfg.ID, uint64(time.Now().UnixMilli())),
		reloads: make(chan struct{}, 1),
		ring:    &memberlist.Keyring{},
	}
	if err := g.SetKeys(cfg.Keys); err != nil {
		return nil, err
	}
	g.queue = &memberlist.TransmitLimitedQueue{NumNodes: g.roster.alive, RetransmitMult: retransmitMult}
	return g, nil
}

// leaveTimeout bounds how long Run waits for the others to hear that this node leaves.
const leaveTimeout = 600 * time.Millisecond

// Run gossips until ctx ends. Then it tells the other members that this node leaves, and closes
// Packets, Streams and every open stream, all within a second. It returns an error only if gossip
// could not start or its network failed. Run may be called only once.
//
// Run cannot wait for a probe that memberlist has in flight. Such a probe ends by itself within 8 s
// and uses nothing that Run owns. A test in a synctest bubble must therefore sleep that long at its
// end.
func (g *Gossip) Run(ctx context.Context) error {
	t := newTransport(&g.cfg)
	list, err := memberlist.Create(g.memberlistConfig(t))
	if err != nil {
		t.Shutdown()
		return fmt.Errorf("start gossip: %w", err)
	}
	g.list.Store(list)
	working, stop := context.WithCancel(ctx)
	var work sync.WaitGroup
	capacity := enlarge(g.cfg.Packets)
	work.Go(func() { g.announce(working) })
	work.Go(func() { g.report(working, capacity) })
	work.Go(func() { g.rejoin(working, list) })
	// Pass ctx, not working: the port may be closed because ctx ended, before working ends.
	err = t.serve(ctx)
	stop()
	if err := list.Leave(leaveTimeout); err != nil {
		g.log.Debug("not all repetitions of the news that this node leaves were sent", "err", err)
	}
	list.Shutdown()
	work.Wait()
	return err
}

const (
	retransmitMult = 4    // a broadcast is sent 4·log10(n+1) times
	packetBytes    = 1400 // below an Ethernet frame with IP, UDP and a tunnel
)

// memberlistConfig returns memberlist's configuration for a LAN with fewer
// rounds: each one wakes the process. Compression is off because it would save a fifth of the bytes for three times the CPU.
func (g *Gossip) memberlistConfig(t memberlist.Transport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.cfg.ID
	c.Label = g.cfg.Cluster
	c.Keyring = g.ring
	c.Transport = t
	c.AdvertiseAddr = g.cfg.Advertise.Addr().Unmap().String()
	c.AdvertisePort = int(g.cfg.Advertise.Port())
	c.GossipInterval = c.ProbeInterval / 2 // one round within leaveTimeout; every other one shares its wake-up with a probe
	c.GossipNodes = 6
	c.RetransmitMult = retransmitMult
	c.EnableCompression = false
	c.UDPBufferSize = packetBytes
	c.HandoffQueueDepth = 8192
	// A node that comes back at another address is accepted at once if it is known to be dead.
	// Until then it is refused; see rejoin.
	c.DeadNodeReclaimTime = time.Millisecond
	if g.cfg.Missed != nil { // memberlist asks this after each ping that got no answer
		c.DisableTcpPingsForNode = func(id string) bool { g.cfg.Missed(id); return false }
	}
	d := delegate{g}
	c.Delegate, c.Events, c.Merge = d, d, d
	c.Logger = newLogger(g.log)
	return c
}
