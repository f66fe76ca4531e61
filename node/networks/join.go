package networks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/consensus/ledger"
	"ddocker/network/mesh"
)

const (
	// linkTimeout is how long the first container of a network on this host waits for each other host. WireGuard
	// repeats a handshake after five seconds.
	linkTimeout = 12 * time.Second
	// tellTimeout is how long a start waits until the ledger and the other hosts know the container's names.
	tellTimeout = 2 * time.Second
	// probeRound is how often it looks meanwhile whether that host is still in the network.
	probeRound = 2 * time.Second
	// maxAsked is how many hosts are asked at a time.
	maxAsked = 64
)

// Join returns when the live hosts of a placement's networks answer its names. If it is the first container
// of a network on this host, packets must have reached each of them, too. The engine must have the networks.
func (n *Networks) Join(ctx context.Context, placement string) error {
	var spread, first []string
	var unable error
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		p := l.Placement(placement)
		spread, first = spreadNetworks(l, p)
		if unable = checkAble(l, first); len(spread) > 0 && p.Apart { // it only gets a warning
			unable = checkAble(l, spread)
		}
	})
	if len(spread) == 0 || n.Cfg.Mesh == nil {
		return nil
	}
	if unable != nil {
		n.tell(ctx, spread, nil)
		return unable
	}
	return n.tell(ctx, spread, first)
}

// Prepare lets the names of a container answer that is about to start, and makes its own first look-up work.
// It fails only for a container from the queue, which may still get another host.
func (n *Networks) Prepare(ctx context.Context, placement string) error {
	var p *ledger.Placement
	var spread, first []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		p = l.Placement(placement)
		spread, first = spreadNetworks(l, p)
	})
	if len(spread) == 0 || n.Cfg.Mesh == nil {
		return nil
	}
	n.mu.Lock()
	n.awake[p.Container], n.idle[p.Container] = true, time.Now()
	n.mu.Unlock()
	if p.Muted {
		soon, cancel := context.WithTimeout(ctx, tellTimeout)
		defer cancel()
		if err := n.proposeMute(soon, []string{p.ID}, true); err != nil {
			n.Log.Debug("the names of a container do not answer on other hosts yet", "container", p.Name, "err", err)
		}
	}
	if !p.Dispatched() || p.Apart || p.Gang() != nil && p.Gang().IsLaunched() { // a peer may have finished already
		first = nil
	}
	return n.tell(ctx, spread, first)
}

// Announce tells the other hosts of a running container's networks where it is.
func (n *Networks) Announce(ctx context.Context, container string) {
	if n.current.Load().serves(container) {
		n.Cfg.Names.Notice(ctx, container)
	}
}

// spreadNetworks returns the networks of a placement that other hosts use, and those of them that no other
// container on its host uses yet. P may be nil.
func spreadNetworks(l *ledger.Ledger, p *ledger.Placement) (spread, first []string) {
	for i := 0; p != nil && !p.Waits() && i < len(p.Endpoints); i++ {
		o := l.Object(ledger.Network, p.Endpoints[i].Network)
		if o == nil || o.Span == nil || len(l.HostsOf(o)) < 2 {
			continue
		}
		spread = append(spread, o.Name)
		came := func(q *ledger.Placement) bool {
			// One that has asked for this host is here even if the host is cut off from the network's home.
			return q.Node == p.Node && q.ID != p.ID && q.IsMade() && (!q.Apart || p.Apart || p.Node == o.Home)
		}
		if !slices.ContainsFunc(l.OnNetwork(o), came) {
			first = append(first, o.Name)
		}
	}
	return spread, first
}

// checkAble returns an error if a host of the networks cannot take part.
func checkAble(l *ledger.Ledger, networks []string) error {
	for _, name := range networks {
		o := l.Object(ledger.Network, name)
		if o == nil {
			continue
		}
		for _, node := range l.HostsOf(o) {
			if why := l.Node(node).WhyUnable(); why != "" {
				return fmt.Errorf("network %s does not reach host %s: %s", name, l.Node(node).Name, why)
			}
		}
	}
	return nil
}

// tell makes this host and the live hosts of the networks follow this replica of the ledger. It returns an
// error if packets of the probed networks do not reach one of them.
func (n *Networks) tell(ctx context.Context, networks, probed []string) error {
	n.attachmentsStale.Store(true) // the engine's events may come too late for a first look-up
	failed := n.Sync(ctx)
	var index uint64
	current, probes := n.current.Load(), map[string]bool{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		index = l.Index()
		for _, name := range probed {
			for _, peer := range current.peersOf([]string{name}) {
				// A host that is still fetching an image probes this one when it has made the network.
				o := l.Object(ledger.Network, name)
				probes[peer.Node] = probes[peer.Node] || o != nil && o.Fits(peer.Node)
			}
		}
	})
	var all errgroup.Group
	all.SetLimit(maxAsked)
	for _, peer := range current.peersOf(networks) {
		if n.Cfg.Peers.Alive(peer.Node) {
			all.Go(func() error { return n.tellPeer(ctx, peer, index, probes[peer.Node], probed) })
		}
	}
	err := all.Wait()
	if err == nil {
		return nil
	}
	if fault := describeFault(failed); fault != "" {
		err = errors.New(fault)
	} else if errors.Is(err, errNoPacket) && current.Mesh.Plain { // the port must not be open to all
		err = fmt.Errorf(`%w on UDP port %d: "ddocker doctor --notes" shows the commands that open the port for the cluster's hosts only`, err, current.Mesh.Port)
	} else if errors.Is(err, errNoPacket) {
		err = fmt.Errorf(`%w on UDP port %[2]d: open it on both hosts, with "ufw allow %[2]d/udp" or "firewall-cmd --permanent --add-port=%[2]d/udp && firewall-cmd --reload", and see "ddocker doctor"`,
			err, current.Mesh.Port)
	}
	return fmt.Errorf("network %s cannot be extended to host %s: %w", probed[0], n.Cfg.Name, err)
}

var errNoPacket = errors.New("no packet reaches host")

// tellPeer returns an error only with probe, and only if the peer's agent has answered.
func (n *Networks) tellPeer(ctx context.Context, peer mesh.Peer, index uint64, probe bool, networks []string) error {
	limit := tellTimeout
	if probe {
		limit = linkTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	fault, err := n.Cfg.SyncNetworks(ctx, peer.Node, index)
	if err != nil {
		n.Log.Debug("a host does not know of a container's networks yet", "host", peer.Name, "err", err)
	}
	switch {
	case err != nil || !probe || n.awaitLink(ctx, peer, networks):
		return nil
	case fault != "":
		return fmt.Errorf("host %s: %s", peer.Name, fault)
	}
	return fmt.Errorf("%w %s", errNoPacket, peer.Name)
}

// awaitLink reports whether a packet has reached the peer, or one of the two hosts has left the networks meanwhile.
func (n *Networks) awaitLink(ctx context.Context, peer mesh.Peer, networks []string) bool {
	for ctx.Err() == nil {
		round, cancel := context.WithTimeout(ctx, probeRound)
		err := n.Cfg.Mesh.Probe(round, peer.Node)
		cancel()
		if err == nil || !slices.Contains(n.current.Load().peersOf(networks), peer) {
			return true
		}
	}
	return false
}

// Follow answers the SyncNetworks of another node.
func (n *Networks) Follow(ctx context.Context, index uint64) (fault string, err error) {
	if err := n.Cfg.Log.Wait(ctx, index); err != nil {
		return "", err
	}
	return describeFault(n.Sync(ctx)), nil
}

// describeFault says what keeps packets from flowing after an error of Sync, without other users' networks and
// containers. It is empty if that error does not.
func describeFault(err error) string {
	if taken, is := errors.AsType[*mesh.PortError](err); is {
		return taken.Error()
	}
	if errors.Is(err, errDevices) {
		return `its network devices are not set up correctly: see "ddocker doctor"`
	}
	return ""
}
