package containers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/api/local"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/sched"
)

// Compose creates the containers of a project one after another, and never says what all of them
// need together. If the next one finds no free capacity beside the others, and none of them has run yet,
// they all move to a host that has capacity for the whole project.

const (
	// decideTimeout bounds each step of a move: the decision, the move in the ledger, and each look
	// at a container.
	decideTimeout = 30 * time.Second
	// MoveTries is how many times the move is proposed to the ledger if there is no answer.
	MoveTries = 4
	// settleEvery is how often to check whether all containers of the group are made.
	settleEvery = 100 * time.Millisecond
	// groupTimeout is how long to wait for that. A container may be waiting for its image.
	groupTimeout = 10 * time.Second
)

// isFull reports whether a move may help against the refusal: there is no free capacity, or what the
// container uses is on several hosts.
func isFull(err error) bool {
	var refusal *ledger.Refusal
	return errors.As(err, &refusal) && !refusal.OverLimit && (refusal.Code == ledger.Full || refusal.Code == ledger.Invalid)
}

// relocate moves the containers that tie an order to a host without capacity, or to several hosts. An
// error means that it is unknown whether they move.
func (a *Containers) relocate(ctx context.Context, o *Order) (moved bool, err error) {
	life := context.WithoutCancel(ctx)
	ctx, cancel := context.WithTimeout(life, decideTimeout)
	defer cancel()
	holds := a.settledHolds(ctx, o)
	select {
	case a.Relocating <- struct{}{}:
		defer func() { <-a.Relocating }()
	case <-ctx.Done():
		return false, nil
	}
	for i, h := range holds {
		if len(h.Group) == 0 {
			continue // this host has data of the project, which cannot move
		}
		others := slices.Delete(slices.Clone(holds), i, i+1)
		moved, err := a.shift(ctx, life, h.Group, others, o)
		if moved || err != nil {
			return moved, err
		}
	}
	return false, nil
}

// shift moves a group to one of the other hosts that the order is tied to. If there are none, it
// moves the group to any host that has capacity for all. An error means that it is unknown whether the
// group moves.
func (a *Containers) shift(ctx, life context.Context, group []*ledger.Placement, others []ledger.Hold, o *Order) (moved bool, err error) {
	peers := make([]*peer, len(group))
	for i, p := range group {
		body, err := a.unstarted(ctx, p)
		if err != nil {
			a.Log.Debug("project not moved", "container", p.Name, "err", err)
			return false, nil
		}
		peers[i] = &peer{Placement: p, body: body}
	}
	carried, mayLeave := a.findCarried(ctx, group, o)
	if !mayLeave {
		return false, nil
	}
	a.findShares(peers)
	next := &peer{Placement: &ledger.Placement{Node: group[0].Node, Request: o.Reserve.Request, Apart: o.Reserve.Apart}, body: o.body}
	next.findShares(a, peers)
	beside := o.Reserve
	beside.Request, beside.Spread, beside.Endpoints = next.wants(), false, nil
	move := &ledger.Move{Beside: &beside, Candidates: a.findHostFor(peers, others, &beside.Request), Follow: namesIn(carried)}
	excluded := a.FindHostsWithoutSpace(ctx, move.Candidates, carried)
	move.Candidates = slices.DeleteFunc(move.Candidates, func(node string) bool { return excluded[node] != "" || o.Reserve.Excluded[node] != "" })
	for _, p := range group {
		move.Placements = append(move.Placements, p.ID)
	}
	index, refusal, err := a.move(life, move)
	if err != nil {
		return false, fmt.Errorf("create %s: host %s is full, and the containers that tie it to that host may be moving to another one, see \"ddocker ps -a\" for where they are: %w",
			o.Reserve.Name, a.Hosts.Name(group[0].Node), err)
	}
	if refusal != nil {
		a.Log.Debug("project not moved", "err", refusal)
		return false, nil
	}
	o.following.carried = append(o.following.carried, carried...)
	a.carryAll(life, peers, index)
	if next.free() {
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if p := l.Placement(next.with[0]); p != nil {
				o.Reserve.Request.Host = l.Node(p.Node).Name
			}
		})
	}
	o.body = next.body
	return true, nil
}

// move moves a group in the ledger, and returns when this node has applied that. A proposal
// without an answer may still be applied later, when nothing would move the containers after it.
// So it is proposed again under the same ID, and the ledger applies it only once. An error means
// that it is unknown whether the group moves.
func (a *Containers) move(ctx context.Context, m *ledger.Move) (index uint64, refusal *ledger.Refusal, err error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	command := ledger.Command{ID: objects.NewID(), Move: m}
	for range MoveTries {
		_, index, err = a.Cfg.Log.Propose(ctx, command)
		// Gone means that the move was made, and the first container of the group removed since.
		if no := ledger.RefusalIn(err); no != nil && no.Code != ledger.Gone {
			return 0, no, nil
		}
		if ledger.ExceptRefusal(err) != nil {
			continue
		}
		if err = a.Cfg.Log.Wait(ctx, index); err == nil {
			return index, nil, nil
		}
	}
	return 0, nil, err
}

// settledHolds waits until all containers that tie the order to hosts are made, and returns them
// by host. It returns nil if one of the hosts does not answer, or if that takes too long.
func (a *Containers) settledHolds(ctx context.Context, o *Order) (holds []ledger.Hold) {
	ctx, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	tick := time.NewTicker(settleEvery)
	defer tick.Stop()
	making := func(p *ledger.Placement) bool { return p.Container == "" }
	for {
		a.Cfg.Log.View(func(l *ledger.Ledger) { holds = l.Holds(&o.Reserve) })
		if !slices.ContainsFunc(holds, func(h ledger.Hold) bool { return slices.ContainsFunc(h.Group, making) }) {
			return holds
		}
		if slices.ContainsFunc(holds, func(h ledger.Hold) bool { return !a.Hosts.Answers(h.Node) }) {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// findHostFor returns the hosts that may take the whole group, best first. If the order is tied to
// other hosts as well, only those are considered.
func (a *Containers) findHostFor(group []*peer, others []ledger.Hold, next *sched.Request) (nodes []string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		hosts := slices.DeleteFunc(slices.Clone(l.Hosts()), func(h *sched.Host) bool {
			if h.ID == group[0].Node || !a.Hosts.Answers(h.ID) || len(others) > 0 && !slices.ContainsFunc(others, func(o ledger.Hold) bool { return o.Node == h.ID }) {
				return true
			}
			return slices.ContainsFunc(group, func(m *peer) bool {
				r := m.wants()
				_, ok := r.Admits(h)
				return !ok
			})
		})
		best, _ := sched.Pick(hosts, nil, next, len(hosts))
		for _, h := range best {
			nodes = append(nodes, h.ID)
		}
	})
	return nodes
}

// unstarted returns a body that recreates the placement's container, or the error of InspectUnused.
func (a *Containers) unstarted(ctx context.Context, p *ledger.Placement) ([]byte, error) {
	inspection, err := a.InspectUnused(ctx, p.Name, ledger.Instance{Node: p.Node, ID: p.Container})
	if err != nil {
		return nil, err
	}
	return engine.Rebuild(inspection, p.Restart, false)
}

// InspectUnused returns the engine's inspection of the container with this name. It returns an error if the
// container has ever run or files were copied into it, because a move without files would lose them.
func (a *Containers) InspectUnused(ctx context.Context, name string, c ledger.Instance) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	answer, err := a.Request(ctx, wire.Get, c.Node, "/containers/"+c.ID+"/json", nil, nil)
	if err != nil {
		return nil, err
	}
	if answer.Status != http.StatusOK {
		return nil, &wire.StatusError{Status: answer.Status, Message: fmt.Sprintf("inspect container %s: status %d", name, answer.Status)}
	}
	if err := a.objects.CheckEmpty(ctx, c.Node, local.PathWritten, url.Values{"container": {c.ID}}); err != nil {
		return nil, fmt.Errorf("container %s: %w", name, err)
	}
	return answer.Body.Bytes(), nil
}

// RemoveUnused removes a container that has moved. If it was used meanwhile, it stays: see [objects.ErrNotEmpty].
func (a *Containers) RemoveUnused(ctx context.Context, c ledger.Instance) error {
	return a.objects.CheckEmpty(ctx, c.Node, local.PathDepart, url.Values{"container": {c.ID}})
}

// carry makes the container of a placement that a [ledger.Move] has moved, and then removes the old one. If it
// does not get that far, the old host removes it.
func (a *Containers) carry(ctx context.Context, old *ledger.Placement, index uint64, body []byte) error {
	now := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(old.ID) })
	if now == nil {
		return errors.New("the container was removed in the meantime")
	}
	body, err := engine.WriteAddresses(body, now.ChosenAddresses())
	if err != nil {
		return err
	}
	first, later, err := engine.FirstEndpoint(body)
	if err != nil {
		return err
	}
	answer, err := a.makeOn(ctx, now, index, "/containers/create", &Order{body: first})
	if err != nil {
		return err
	}
	if answer.Status != http.StatusCreated {
		return wire.ReadError(answer.Response(nil))
	}
	var made struct{ ID string }
	if err := json.Unmarshal(answer.Body.Bytes(), &made); err != nil {
		return err
	}
	for name, at := range later {
		body := wire.Raw(map[string]any{"Container": made.ID, "EndpointConfig": at})
		if connected, err := a.Request(ctx, wire.Post, now.Node, "/networks/"+name+"/connect", nil, body); err != nil || connected.Status != http.StatusOK {
			a.Log.Warn("could not connect a moved container to one of its networks", "container", now.Name, "network", name, "err", err)
		}
	}
	if !a.confirmed(ctx, now.ID, made.ID) {
		return errors.New("the new container is not confirmed yet: the old one stays until it is")
	}
	err = a.RemoveUnused(ctx, ledger.Instance{Node: old.Node, ID: old.Container})
	if errors.Is(err, objects.ErrNotEmpty) {
		// The old one was used in the meantime. It stays, as a container made outside the cluster,
		// and the new one is removed.
		return errors.Join(err, a.RemoveUnused(ctx, ledger.Instance{Node: now.Node, ID: made.ID}))
	}
	return err // a host that does not answer removes it when it is back
}

// confirmed reports whether the ledger has the container as the placement's. Until then, it still
// takes the old container for the placement's.
func (a *Containers) confirmed(ctx context.Context, placement, container string) (is bool) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	if a.Cfg.Log.Read(ctx) != nil {
		return false
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		p := l.Placement(placement)
		is = p != nil && p.Container == container
	})
	return is
}
