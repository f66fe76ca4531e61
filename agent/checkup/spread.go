package checkup

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/network/mesh"
	"ddocker/sched"
)

const (
	// examineTime is how long a look waits for the host's devices and survey, probeTime for a ping through the tunnel.
	examineTime = 2 * time.Second
	probeTime   = 3 * time.Second
)

// canSpread reports whether networks may spread in the cluster.
func canSpread(l *ledger.Ledger) bool { return l.NodeCount() > 1 }

// gatherSpread returns the facts about networks that spread, but for the firewall's rules, and the paths through
// the tunnel to those of the others that should answer there.
func (c *Checkup) gatherSpread(ctx context.Context, others []*doctor.Host) (s doctor.Spread, paths map[string]*doctor.Path) {
	if !ledger.See(c.links.Log, canSpread) {
		return s, nil
	}
	soon, cancel := context.WithTimeout(ctx, examineTime)
	defer cancel()
	survey, failure := c.networks.Examine(soon)
	var joined map[string]bool
	c.links.Log.View(func(l *ledger.Ledger) { s, joined = readSpread(l, c.links.ID.NodeID()) })
	if s.Others = others; survey != nil {
		s.Survey = *survey
	}
	if _, s.PortTaken = errors.AsType[*mesh.PortError](failure); failure != nil && !s.PortTaken {
		s.Failure = failure.Error()
	}
	if c.mesh == nil {
		return s, nil
	}
	tunnel := c.mesh.Status()
	if tunnel.Mode == mesh.None && !s.Used {
		listening, _, _ := c.gpus.Cfg.Machine.Listening() // without them there is only a note less
		s.PortTaken = slices.ContainsFunc(listening, func(at sched.Socket) bool { return at.Port() == sched.Port{Number: s.Port, Proto: "udp"} })
	}
	paths = map[string]*doctor.Path{}
	var all sync.WaitGroup
	for _, h := range others {
		if p := new(doctor.Path); joined[h.ID] && slices.ContainsFunc(tunnel.Peers, func(peer mesh.PeerStatus) bool { return peer.Node == h.ID }) {
			paths[h.ID] = p
			all.Go(func() { p.TunnelSilent, p.TunnelLoses = c.probe(ctx, h.ID) })
		}
	}
	all.Wait()
	return s, paths
}

// readSpread returns the facts that the ledger has, and the nodes whose engines have a network in common with self.
func readSpread(l *ledger.Ledger, self string) (s doctor.Spread, joined map[string]bool) {
	s.Port, s.Plain = l.Settings().MeshPort(), l.Settings().NetworkPlain
	if n := l.Node(self); n != nil && n.Survey != nil {
		s.Survey = *n.Survey
	}
	joined, here := map[string]bool{}, map[string]bool{}
	for _, o := range l.SpreadOn(self) {
		s.Used, here[o.Name] = true, o.Fits(self)
		for _, p := range l.OnNetwork(o) {
			if p.Node == self && p.IsMade() && !o.Fits(self) && !slices.Contains(s.Mismatches, o.Name) {
				s.Mismatches = append(s.Mismatches, o.Name)
			}
			joined[p.Node] = joined[p.Node] || o.Fits(self) && o.Fits(p.Node)
		}
	}
	for _, o := range l.Objects(ledger.Network) {
		if o.Span != nil {
			s.Networks = append(s.Networks, doctor.Network{Name: o.Name, Subnets: o.Span.Subnets, Here: here[o.Name]})
		}
	}
	return s, joined
}

// probe reports whether no ping crosses the tunnel to a node. If only small ones do, loses is the size of the others.
func (c *Checkup) probe(ctx context.Context, node string) (silent bool, loses int) {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	full := make(chan error, 1)
	go func() { full <- c.mesh.ProbeMTU(ctx, node) }()
	small := c.mesh.ProbeAgain(ctx, node)
	lost, isLost := errors.AsType[*mesh.NoAnswerError](<-full)
	if _, silent = errors.AsType[*mesh.NoAnswerError](small); !isLost {
		return false, 0
	}
	if small == nil {
		// The tunnel may have opened just before the end.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTime/6)
		defer cancel()
		if c.mesh.ProbeMTU(ctx, node) != nil {
			return false, lost.LinkMTU
		}
	}
	return silent, 0
}

// describeSpread adds what the ledger says of the networks of all hosts.
func describeSpread(l *ledger.Ledger, c *doctor.Cluster) {
	if !canSpread(l) {
		return
	}
	s := l.Settings()
	c.SpreadPort, c.Plain = s.MeshPort(), s.NetworkPlain
	_, free := l.FindSubnet(c.Self.ID, ledger.SubnetBits)
	c.Pool = doctor.Pool{Set: s.NetworkPool.IsValid(), UsedUp: !free, Routes: map[netip.Prefix][]string{}}
	for _, p := range l.Pools(c.Self.ID) {
		c.Pool.Ranges = append(c.Pool.Ranges, p.Base)
	}
	for _, n := range l.Nodes() {
		for _, t := range cmp.Or(n.Survey, &ledger.Survey{}).Taken {
			if t.Network == "" && slices.ContainsFunc(c.Pool.Ranges, t.Prefix.Overlaps) {
				c.Pool.Routes[t.Prefix] = append(c.Pool.Routes[t.Prefix], n.Name)
			}
		}
	}
}
