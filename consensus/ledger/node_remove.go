package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Limits of what is remembered about removed nodes. Beyond them the oldest are forgotten; the
// certificate of such a node is expected to have expired.
const (
	maxLost = 4096
	maxGone = 1024
)

func (l *Ledger) remove(c *Remove) Result {
	if refusal := l.mayRemove(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	n := l.nodes[c.Node]
	if n == nil {
		return Result{} // the node has been removed already
	}
	l.abortAround(n)
	l.abortTransfersAround(n)
	for _, id := range slices.Sorted(maps.Keys(l.placements)) {
		if p := l.Placement(id); l.mayReturn(p) && p.former().Node == c.Node {
			// In old logs, the container left the queue.
			l.sendBack(p, &Rest{Again: !l.replaysBelow(12)}) // its container is still on the removed node, and may come back
		}
	}
	var lost []LostEntry
	for _, p := range l.Placed(c.Node) {
		l.releaseLost(p)
		if p.Container != "" || l.maybeMade(p) {
			lost = append(lost, LostEntry{Placement: *p, Host: n.Name, At: l.at.UTC(), Left: c.Left})
		}
	}
	l.addLost(lost...)
	l.deleteNode(l.nodes[c.Node])
	gone := append(slices.Clone(l.gone), Departed{ID: n.Node, Name: n.Name, At: l.at.UTC(), By: cmp.Or(c.By, unnamedUser), Left: c.Left})
	l.gone, l.spilled = gone[max(0, len(gone)-maxGone):], true
	return Result{}
}

// maybeMade reports whether the container of an unconfirmed placement may exist and may be known
// to a user: without a quorum, a reservation is enough to create it. A placement that was moving
// does not count while its old host is in the cluster, because the old container is still there.
func (l *Ledger) maybeMade(p *Placement) bool {
	// In old logs, a reservation on a removed host did not count as lost.
	if l.replaysBelow(6) || p.Container != "" {
		return false
	}
	return p.Presence() == PresenceReserved || l.nodes[p.former().Node] == nil
}

// deleteNode removes a node, which must hold no placement any more, and everything that refers to it.
func (l *Ledger) deleteNode(n *Node) {
	had := n.Observed.Images
	l.addLostImages(n, l.unremovedImages(n))
	l.rememberImages(n, nil, 0)
	l.setHoldings(n.Node, nil)
	l.settleRemovals(n.Node, func(Removal) bool { return true })
	l.leftovers = slices.DeleteFunc(slices.Clone(l.leftovers), func(f Leftover) bool {
		if f.Node == n.Node {
			// In old logs, a removed host's leftover networks were forgotten.
			return f.Kind != Network || l.replaysBelow(20) // see inheritLeftovers
		}
		return l.nodes[f.Node] == nil && l.GoneNode(f.Node) == nil
	})
	for name, i := range l.images {
		if i.Claim != "" && i.Node == n.Node {
			delete(l.images, name)
		}
	}
	var lost []LostObject
	for _, o := range l.allObjects() { // sorted, because the order of leftovers matters
		if record, ok := l.lostInstance(o, n); ok {
			lost = append(lost, record)
		}
		l.removeInstance(o, n.Node)
	}
	l.addLostObjects(lost)
	n = l.nodes[n.Node]
	l.dropHost(n)
	none := Node{Register: Register{Node: n.Node}, host: n.host, claims: n.claims}
	l.updateClaims(&none)
	for _, d := range l.allDatasets() {
		l.setCopyState(*d, n.Node, NoCopy)
	}
	delete(l.nodes, n.Node)
	l.forgetLost(had)
}

// inheritLeftovers makes a new node remove the networks that a removed node of its name has not removed. They would keep
// newer networks of their names off the machine.
func (l *Ledger) inheritLeftovers(n *Node) {
	l.leftovers = slices.Clone(l.leftovers)
	for i, f := range l.leftovers {
		if gone := l.GoneNode(f.Node); gone != nil && gone.Name == n.Name {
			l.leftovers[i].Node = n.Node
		}
	}
}

// mayRemove refuses to remove the last node, and refuses to let a node leave while it holds
// placements or the last copy of a dataset.
func (l *Ledger) mayRemove(c *Remove) *Refusal {
	n := l.nodes[c.Node]
	switch {
	case n == nil && l.GoneNode(c.Node) != nil:
		return nil
	case n == nil:
		return &Refusal{Code: Unknown, Message: fmt.Sprintf("node %s is not in the cluster", c.Node)}
	case len(l.nodes) == 1:
		return &Refusal{Code: Conflict, Message: fmt.Sprintf("%s is the only host of the cluster: to end the cluster, stop its agent, run \"ddocker dismantle\", and move the agent's data directory away; Docker keeps the containers and volumes", n.Name)}
	}
	var names []string
	for _, p := range l.Live(n.Node) {
		// In old logs, a displaced container held a host that left.
		if isLeftover := !l.replaysBelow(20) && p.Displaced && p.Rests(); !isLeftover { // no drain would move it
			names = append(names, p.Name)
		}
	}
	if archived := l.CountDormant(n.Node); c.Left && !c.Force && archived > 0 {
		return RefuseArchived(n.Name, archived, names, l.OnlyDatasets(n.Node))
	}
	if c.Left && !c.Force && len(names) > 0 {
		return &Refusal{Code: Conflict, Message: fmt.Sprintf("host %s still has the containers %s: move them with \"ddocker node drain %[1]s --move\", or leave with --force, and they keep running outside the cluster", n.Name, joinNames(names))}
	}
	if c.Left && !c.Force {
		return cmp.Or(l.refuseLeaveInTransfer(n), RefuseLastDatasets(n.Name, l.OnlyDatasets(n.Node)))
	}
	return nil
}

// RefuseArchived returns the refusal to let a host go with so many archived members, the other containers, and the
// last copies of these datasets. One --force gives up all of them.
func RefuseArchived(host string, archived int, others, datasets []string) *Refusal {
	what := CountArchived(archived)
	if len(others) > 0 {
		what += " and the containers " + joinNames(others)
	}
	if len(datasets) > 0 {
		what += ", and perhaps the last copy of the datasets " + joinNames(datasets)
	}
	return refuse(Conflict, `host %s still has %s: while the host is up, "ddocker node drain %[1]s --move --archived" moves them; with --force they count as lost `+
		`until it joins again, and the members' files stay in the directory "ddocker-archive" on its Docker's disk`, host, what).Refusal
}

// CountArchived returns words such as "3 archived job members".
func CountArchived(n int) string {
	if n == 1 {
		return "1 archived job member"
	}
	return fmt.Sprintf("%d archived job members", n)
}

// MayRemove returns the refusal that the removal would get now, or nil.
func (l *Ledger) MayRemove(c *Remove) *Refusal { return l.mayRemove(c) }

// removeInstance removes the node's instance of an object. If the node was the object's home, the
// heir becomes the new one. Without an heir the object is deleted.
func (l *Ledger) removeInstance(o *Object, node string) {
	if _, on := o.Instance(node); !on && o.Home != node {
		return
	}
	heir := o.Home
	if heir == node {
		heir = l.heir(o, node)
	}
	o = o.without(node)
	if heir == "" {
		l.addLeftovers(o, nil)
		delete(l.objects, o.key())
		return
	}
	o.Home = heir
	l.objects[o.key()] = o
}

// forgetFound deletes the records of lost placements whose containers the node reports, because their
// machine has joined again. An unconfirmed placement is recognized by its name, if the container
// is not younger than the loss. From level 12 on, the node adopts them instead.
func (l *Ledger) forgetFound(c *Observe) {
	back := func(p LostEntry) bool {
		return slices.ContainsFunc(c.Containers, func(o UnmanagedContainer) bool {
			if p.Placement.Container == "" {
				return o.Name == p.Placement.Name && !o.Created.After(p.At)
			}
			return o.ID == p.Placement.Container
		})
	}
	// In old logs, what came back was not adopted, but only taken off the list.
	if l.replaysBelow(12) && slices.ContainsFunc(l.lost, back) {
		l.lost = slices.DeleteFunc(slices.Clone(l.lost), back)
	}
}

func (l *Ledger) forget(c *Forget) Result {
	switch {
	case c.Backup:
		l.changeLost(c.Placement, func(p *LostEntry) {
			l.discard(DiscardRemoved, p.Placement.Backup.Points()...)
			p.Placement.Backup = nil
		})
	// In old logs, a lost container was forgotten wholly.
	case !l.replaysBelow(12): // if it comes back, it has its owner, and does not start
		l.noteLostGivenUp(c.Placement)
		l.changeLost(c.Placement, func(p *LostEntry) {
			if p.Quiet, p.Placement.QueueEntry = true, nil; !l.keepsCopy(p) {
				p.Placement.Backup = nil
			}
		})
	default:
		l.lost = slices.DeleteFunc(slices.Clone(l.lost), func(p LostEntry) bool { return p.Placement.ID == c.Placement })
	}
	return Result{}
}

// GoneNode returns the record of a removed node, or nil.
func (l *Ledger) GoneNode(id string) *Departed {
	for i := range l.gone {
		if l.gone[i].ID == id {
			return &l.gone[i]
		}
	}
	return nil
}

// Departed returns the records of removed nodes, oldest first.
func (l *Ledger) Departed() []Departed { return l.gone }

// LastDeparted returns the ID of the node that was removed last, or "".
func (l *Ledger) LastDeparted() string {
	if len(l.gone) == 0 {
		return ""
	}
	return l.gone[len(l.gone)-1].ID
}

// ID returns the ID of the container, or that of the placement if no container was confirmed.
func (p *LostEntry) ID() string { return cmp.Or(p.Placement.Container, p.Placement.ID) }

func (p *LostEntry) isNamed(ref string) bool {
	return p.Placement.Name == ref && !p.Placement.isUnusedCopy() || len(ref) >= shortestID && strings.HasPrefix(p.ID(), ref)
}
