package containers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// A container runs on the host of its companions: the containers whose volumes, namespaces or links it
// uses. They were placed before that was known. Those that have never run move to make it possible.

// scattered is the refusal of a create whose companions are not all on a host that could take it.
type scattered struct {
	refusal    error
	companions []ledger.Target
	hosts      []string      // the names of the hosts on which they could meet, best first
	request    sched.Request // of the new container
}

func (s *scattered) Error() string { return s.refusal.Error() }
func (s *scattered) Unwrap() error { return s.refusal }

// gatherOrder checks the body of a create and turns it into an order. If that takes a move of its
// companions, it moves them. It does not change body.
func (a *Containers) gatherOrder(c *fleet.Call, body map[string]json.RawMessage) (*Order, error) {
	read := func(admit func(*fleet.Call, map[string]json.RawMessage) error) (*Order, error) {
		fresh, top := *c, maps.Clone(body) // without the containers that an earlier try has found
		fresh.Request = c.WithContext(fleet.WithLookups(c.Context()))
		if err := admit(&fresh, top); err != nil {
			return nil, err
		}
		o, err := a.order(&fresh, top)
		if err != nil {
			return nil, err
		}
		return o, a.recordPrivileges(c, o, body)
	}
	order, err := read(a.AdmitCreate)
	apart, ok := errors.AsType[*scattered](err)
	if !ok {
		return order, err
	}
	if err := a.gather(c.Context(), apart); err != nil {
		return nil, err
	}
	if a.Who(c).Admin() {
		return read(a.ownContainers) // engines do not know the IDs from before the move
	}
	return read(a.AdmitCreate)
}

// gather moves the companions to one host. It returns s if they cannot meet.
func (a *Containers) gather(ctx context.Context, s *scattered) error {
	life := context.WithoutCancel(ctx)
	ctx, cancel := context.WithTimeout(life, decideTimeout)
	defer cancel()
	select {
	case a.Relocating <- struct{}{}:
		defer func() { <-a.Relocating }()
	case <-ctx.Done():
		return s
	}
	byNode := map[string][]ledger.Target{}
	for _, t := range s.companions {
		if !slices.ContainsFunc(byNode[t.Node], func(known ledger.Target) bool { return known.Container == t.Container }) {
			byNode[t.Node] = append(byNode[t.Node], t)
		}
	}
	groups := map[string][]*peer{} // by node; nil for those that must stay
	for node, targets := range byNode {
		groups[node] = a.movable(ctx, targets)
	}
	s.request.Host, s.request.HostReason = "", ""
	for _, host := range s.hosts {
		to := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed(host) })
		if to == nil {
			continue
		}
		coming := maps.Clone(groups)
		delete(coming, to.Node)
		if moved, err := a.bring(life, slices.Collect(maps.Values(coming)), to.Node, &s.request); moved || err != nil {
			return err
		}
	}
	return s
}

// bring moves groups to a node that has capacity for them and for the request. An error means that it is
// unknown whether a group moves.
func (a *Containers) bring(ctx context.Context, groups [][]*peer, node string, r *sched.Request) (moved bool, err error) {
	if slices.ContainsFunc(groups, func(group []*peer) bool {
		return group == nil || len(a.findHostFor(group, []ledger.Hold{{Node: node}}, r)) == 0
	}) {
		return false, nil
	}
	for _, group := range groups {
		move := &ledger.Move{Beside: &ledger.Reserve{Request: *r}, Candidates: []string{node}}
		for _, m := range group {
			move.Placements = append(move.Placements, m.ID)
		}
		index, refusal, err := a.move(ctx, move)
		if err != nil {
			return false, fmt.Errorf("the containers that the new one uses may be moving to host %s, see \"ddocker ps -a\" for where they are: %w", a.Hosts.Name(node), err)
		}
		if refusal != nil {
			a.Log.Debug("companions not moved", "err", refusal)
			return false, nil
		}
		a.carryAll(ctx, group, index)
	}
	return true, nil
}

// movable returns containers of one host as a group that can move, or nil if a move could lose something.
func (a *Containers) movable(ctx context.Context, targets []ledger.Target) (group []*peer) {
	for _, t := range targets {
		if !t.Placement.IsMade() || t.Placement.QueueEntry != nil || !a.Hosts.Answers(t.Node) {
			return nil
		}
		body, err := a.unstarted(ctx, t.Placement)
		if err != nil {
			a.Log.Debug("companion not moved", "container", t.Name, "err", err)
			return nil
		}
		group = append(group, &peer{Placement: t.Placement, body: body})
	}
	a.findShares(group)
	if slices.ContainsFunc(group, func(m *peer) bool { return m.tied }) || a.hasFollowers(ctx, group) {
		return nil
	}
	return group
}

// hasFollowers reports whether another container of the cluster uses one of the group, or may do so.
func (a *Containers) hasFollowers(ctx context.Context, group []*peer) bool {
	inGroup := func(p *ledger.Placement) bool {
		return p != nil && slices.ContainsFunc(group, func(m *peer) bool { return m.ID == p.ID })
	}
	neighbours := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement {
		return append(l.Live(group[0].Node), l.DormantFollowers(group[0].Node)...)
	})
	for _, p := range neighbours {
		if inGroup(p) || p.Request.Host == "" { // a follower is restricted to its host
			continue
		}
		var spec request.Spec
		body, err := a.Hosts.Do(ctx, wire.Get, p.Node, "/containers/"+p.Container+"/json", nil)
		if err != nil || json.Unmarshal(body, &spec) != nil {
			return true
		}
		for _, ref := range spec.Companions() {
			if t, _ := a.Resolve(ctx, ref); inGroup(t.Placement) {
				return true
			}
		}
	}
	return false
}
