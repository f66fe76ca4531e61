package networks

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/network/mesh"
	"ddocker/node/host"
)

// NoteEngine records what the engine says about itself.
func (n *Networks) NoteEngine(c engine.Capacity) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.engine = c
}

// lacksSurvey reports whether the ledger could have this node's first survey, and has not.
func (n *Networks) lacksSurvey(l *ledger.Ledger) bool {
	self := l.Node(n.Cfg.ID)
	return self != nil && self.Survey == nil && self.Observed.Unschedulable != ledger.EngineSilent
}

// Survey tells the cluster whether this host can take part, and which addresses it uses, if that has changed.
func (n *Networks) Survey(ctx context.Context) error {
	if n.Cfg.Mesh == nil {
		return nil
	}
	now, known, err := n.takeSurvey(ctx)
	if err != nil || host.Equal(known, now) {
		return err
	}
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Survey: now})
	if err != nil {
		return ledger.ExceptRefusal(fmt.Errorf("report the networks of %s: %w", n.Cfg.Name, err))
	}
	return n.Cfg.Log.Wait(ctx, index)
}

// takeSurvey returns the survey as it is now, and the one that the ledger has.
func (n *Networks) takeSurvey(ctx context.Context) (now, known *ledger.Survey, err error) {
	routes, err := n.Cfg.Routes()
	if err != nil {
		return nil, nil, err
	}
	networks, err := n.Cfg.Engine.ListNetworks(ctx)
	if err != nil {
		return nil, nil, err
	}
	n.mu.Lock()
	about := n.engine
	n.mu.Unlock()
	able := n.Cfg.Mesh.Ability()
	now = &ledger.Survey{Node: n.Cfg.ID, Key: able.Key, Userspace: able.Userspace, Unable: cmp.Or(whyUnable(about), able.Unable)}
	if err := n.Cfg.CheckNames(); err != nil && now.Unable == "" {
		now.Unable = err.Error()
	}
	now.RDMA = n.Cfg.HasRDMA != nil && n.Cfg.HasRDMA()
	for _, pool := range about.Pools {
		now.Pools = append(now.Pools, ledger.Pool(pool))
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if self := l.Node(n.Cfg.ID); self != nil {
			known = self.Survey
		}
		now.Taken = findTaken(l, routes, networks)
	})
	return now, known, nil
}

func whyUnable(about engine.Capacity) string {
	if about.Rootless {
		return "its Docker Engine is rootless, so its bridges are out of the agent's reach"
	}
	if about.Remote {
		return "its Docker Engine is not reached through a unix socket, and may be on another machine"
	}
	return ""
}

// findTaken returns the ranges of a survey. Beyond its limit, the smallest routes are left out.
func findTaken(l *ledger.Ledger, routes []mesh.Route, networks []engine.Network) (taken []ledger.Taken) {
	bridges := map[netip.Prefix]bool{}
	for _, network := range networks {
		o := l.Object(ledger.Network, network.Name)
		for _, subnet := range network.Subnets {
			bridges[subnet] = true
			if o == nil || o.Span == nil || !slices.Contains(o.Span.Subnets, ledger.Subnet{Prefix: subnet, Chosen: true}) {
				taken = append(taken, ledger.Taken{Prefix: subnet, Network: network.Name})
			}
		}
	}
	for _, route := range routes {
		if route.Prefix.Addr().Is4() && !bridges[route.Prefix] { // subnets of IPv6 are chosen at random
			taken = append(taken, ledger.Taken{Prefix: route.Prefix})
		}
	}
	slices.SortFunc(taken, func(a, b ledger.Taken) int {
		return cmp.Or(cmp.Compare(b.Network, a.Network), a.Prefix.Bits()-b.Prefix.Bits(), a.Prefix.Compare(b.Prefix))
	})
	taken = slices.Compact(taken)
	return taken[:min(len(taken), ledger.MaxTaken)]
}
