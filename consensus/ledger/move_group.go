package ledger

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/sched"
)

// move is one command, and not a release and a reservation, so that nothing else can take the old
// or the new place or the names in between.
func (l *Ledger) move(c *Move) Result {
	var group []*Placement
	for _, id := range c.Placements {
		p := l.Placement(id)
		if p.Gang() != nil {
			return refuse(Conflict, "container %s moves only with its job", p.Name)
		}
		if p.IsMigrating() || p.NeedsRemount() {
			return Result{Refusal: cmp.Or(l.RefuseMigrating(p), p.RefuseUntilRemounted())}
		}
		if !p.IsMade() || len(group) > 0 && p.Node != group[0].Node || slices.ContainsFunc(group, p.Same) {
			return refuse(Unknown, "the containers to move are no longer on one host")
		}
		group = append(group, p)
	}
	if len(group) == 0 {
		return refuse(Invalid, "there is nothing to move")
	}
	if r := l.checkMove(group, false, c.Follow...); r != nil {
		return Result{Refusal: r}
	}
	var eligible []*Eligibility
	for _, p := range group {
		eligible = append(eligible, &Eligibility{ledger: l, purpose: forRegroup, placement: p, regroup: c})
	}
	from := group[0].Node
	noFit := sched.NoFit{Request: &group[0].Request}
	for _, id := range c.Candidates {
		n := l.nodes[id]
		if n == nil || id == from {
			continue
		}
		if x, isOut := rulesOutAny(eligible, n); isOut {
			noFit.Shortages = append(noFit.Shortages, x.Shortage())
			continue
		}
		grants, shortage, ok := l.allotAll(n, group, c.Beside)
		if !ok {
			noFit.Shortages = append(noFit.Shortages, shortage)
			continue
		}
		if l.checkHardLimitOfAll(group, id, grants, "") != nil {
			noFit.Shortages = append(noFit.Shortages, sched.RuledOut(n.Name, "its GPUs would exceed the owner's hard limit"))
			continue
		}
		l.markFilled(c.Follow)
		for i, old := range group {
			l.relocate(old, n, grants[i])
		}
		for _, old := range group { // when all have left, so that the gateway moves with them
			l.giveBlocks(l.Placement(old.ID))
			l.bringVolumes(l.Placement(old.ID))
		}
		return Result{Placement: l.Placement(group[0].ID)}
	}
	return Result{Refusal: NoCapacity(&noFit, Later)}
}

func rulesOutAny(group []*Eligibility, n *Node) (Exclusion, bool) {
	for _, member := range group {
		if x, isOut := member.RulesOut(n); isOut {
			return x, true
		}
	}
	return Exclusion{}, false
}

// checkMove refuses to move a group if it shares an address, a volume or a network that cannot spread with a container that is not
// part of it, if a volume may have data of an earlier container, or if files were copied into one
// of its containers.
// With placeholders, the group may leave volumes behind that are Filled. It may always leave those that follow it.
func (l *Ledger) checkMove(group []*Placement, placeholders bool, follow ...string) *Refusal {
	users := uses{}
	for _, p := range group {
		users.add(p, 1)
	}
	for _, p := range group {
		if p.Written {
			return &Refusal{Code: Conflict, Message: fmt.Sprintf("container %s cannot move away from host %s: files were copied into it", p.Name, l.NodeName(p.Node))}
		}
		for _, key := range p.objectKeys() {
			o := l.objects[key]
			if o != nil && l.NeverMoves(o) {
				return &Refusal{Code: Conflict, Message: fmt.Sprintf("%s %s cannot move away from host %s: it was made there with plain docker", key.kind, key.name, l.NodeName(p.Node))}
			}
			if o == nil || o.Cache || l.mayLeave(p, o) {
				continue
			}
			if o.Filled && placeholders || o.Kind == Volume && slices.Contains(follow, o.Name) {
				continue
			}
			wasUsed := o.Filled || o.Stays || o.Kind == Volume && o.Users != users.count(key)
			if wasUsed || l.uses[key][p.Node] != users.count(key) {
				return &Refusal{Code: Conflict, Message: fmt.Sprintf("%s %s cannot move away from host %s: other containers use it, or have used it", key.kind, key.name, l.NodeName(p.Node))}
			}
		}
	}
	if a, shared := l.sharedAddress(group, users); shared {
		return refuse(Conflict, "address %s cannot move away from host %s: other containers have it, too", a, l.NodeName(group[0].Node)).Refusal
	}
	return nil
}

// allotAll finds capacity for the whole group and beside on a host, where each placement leaves less
// capacity for the next one.
func (l *Ledger) allotAll(n *Node, group []*Placement, beside *Reserve) (grants []sched.Grant, shortage sched.Shortage, ok bool) {
	h := *n.host
	h.Held = n.host.Held.Clone()
	for _, p := range group {
		r := p.Request
		r.Host, r.HostReason = "", "" // the mover sees to it that the candidates include only hosts that the user accepts
		r.Ports = keptPorts(p)
		g, shortage, ok := sched.Allocate(l.Steer(&h, p, &r), &r, l.settings.StartPort, nil)
		if !ok {
			return nil, shortage, false
		}
		h.Held.Add(g)
		grants = append(grants, *g)
	}
	if beside != nil {
		if shortage, ok := sched.Fit(&h, &beside.Request); !ok {
			return nil, shortage, false
		}
	}
	return grants, shortage, true
}

// relocate puts a placement on another node; the caller must call giveBlocks then. Its old container ID still leads to it, even after a new
// container is confirmed. The old container keeps its place, as a container outside the cluster,
// until its host reports without it: if the move fails, it may be started there again.
func (l *Ledger) relocate(old *Placement, to *Node, g sched.Grant) {
	p := *old
	p.Node, p.Grant, p.Container, p.Last = to.Node, g, "", nil
	p.Archive = nil
	if p.QueueEntry == nil {
		p.Restart = l.policyAfterGrant(old) // otherwise its holder needs it for the start
	}
	if old.Container != "" {
		p.Was = append(slices.Clone(old.Was), Instance{Node: old.Node, ID: old.Container})
	}
	l.unpack(old.ID)
	l.uses.add(old, -1)
	n := *l.nodes[old.Node]
	delete(n.held, old.ID)
	delete(l.containers, old.Container)
	// In old logs, a moving container gave its old grant back at once.
	if !l.replaysBelow(6) {
		n.Observed.Containers = append(slices.Clip(n.Observed.Containers), UnmanagedContainer{
			ID: old.Container, Name: old.Name, Image: old.Image, ImageID: old.ImageID, Created: old.Created, Grant: old.Grant,
		})
	}
	l.revise(&n)
	l.putNode(&n)
	l.addPlacement(to, &p)
	l.moveHomes(&p, old.Node)
}

// moveHomes makes the placement's node the home of those of its objects that it has left unused on another node.
func (l *Ledger) moveHomes(p *Placement, from string) {
	for _, key := range p.objectKeys() {
		o := l.objects[key]
		if o == nil || o.Filled && !(p.IsMigrating() && hasVolume(p.Migration.Volumes, o.Name)) {
			continue
		}
		if !o.Cache && o.Home == from && l.uses[key][from] == 0 {
			moved := *o
			moved.Home, moved.Backup = p.Node, o.Backup.moved()
			l.objects[key] = &moved
		}
	}
}

// withMoving returns the containers on the node that are not the cluster's: those that it reports
// (said), and those that are moving away and do not exist elsewhere yet. The node may have looked
// before the move, when the latter still belonged to the cluster.
func (l *Ledger) withMoving(old *Node, said []UnmanagedContainer) []UnmanagedContainer {
	// In old logs, a moving container gave its old grant back at once.
	if l.replaysBelow(6) {
		return said
	}
	for _, o := range old.Observed.Containers {
		if !slices.ContainsFunc(said, func(s UnmanagedContainer) bool { return s.ID == o.ID }) && l.isMoving(old.Node, o.ID) {
			said = append(slices.Clip(said), o)
		}
	}
	return said
}

// isMoving reports whether the container on that node belongs to a placement that is moving to
// another node.
func (l *Ledger) isMoving(node, container string) bool {
	for _, p := range l.placements {
		if p.Presence() == PresenceMoving && p.Node != node && slices.ContainsFunc(p.Was, func(i Instance) bool { return i.Node == node && i.ID == container }) {
			return true
		}
	}
	return false
}
