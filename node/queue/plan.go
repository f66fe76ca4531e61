package queue

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
)

// keepWithin is how soon a host must have capacity to be reserved for a container, and how long a container must have waited
// until a host is reserved for it in any case.
const keepWithin = 24 * time.Hour

// dispatchPause is how long after a dispatch that has failed on a host no container is dispatched there. Another container
// may be running on the same GPUs without a place, and must find them free in the ledger to get it.
const dispatchPause = 5 * time.Second

// Facts is what the leader knows apart from the ledger.
type Facts struct {
	// Alive reports whether a node is believed to answer.
	Alive func(node string) bool
	// CanMove reports whether other hosts can fetch the image with this ID now.
	CanMove func(l *ledger.Ledger, image string) bool
	// Fetches has the copies that the leader has asked for lately.
	Fetches map[Fetch]FetchState
}

// Plan returns what the leader should propose for the containers in the queue, in this order.
func Plan(l *ledger.Ledger, now time.Time, hosts Facts) (commands []ledger.Command) {
	paused := map[string]bool{}
	for _, p := range l.Queue(now) {
		if p.Why != "" && p.Gang() == nil && now.Sub(p.Woke).Abs() < dispatchPause { // a gang avoids that host by itself
			paused[p.Node] = true
		}
	}
	queue, nodes := l.Next(now, func(p *ledger.Placement, node string) bool { return !paused[node] && hosts.mayDispatch(l, p, node) })
	wanted := nodes
	if slices.Contains(nodes, "") {
		_, wanted = l.Next(now, func(_ *ledger.Placement, node string) bool { return !paused[node] })
	}
	reserver := hosts.newReserver(l, queue, nodes, now)
	reservations := reserver.planHosts(queue, nodes)
	starved, gpus := reserver.planGPUs(queue, nodes)
	oneForEachHost, filled := isContested(l.GateAt(now), queue, nodes), map[string]bool{}
	for i, p := range queue {
		// The ledger must not keep capacity for a container that cannot be dispatched there.
		away := hosts.isStuck(l, p) || nodes[i] == "" && wanted[i] != ""
		arrange := &ledger.Arrange{Placement: p.ID, Away: away}
		if p.ID == starved {
			arrange.GPUs = gpus
		}
		if r, has := reservations[p.ID]; has {
			arrange.Host, arrange.More, arrange.Until, arrange.Soft = r.nodes[0], r.nodes[1:], r.until, r.soft
		}
		if isNews(arrange, p.QueueEntry) {
			commands = append(commands, ledger.Command{Arrange: arrange})
		}
		if nodes[i] != "" && !away && p.IsMade() && !filled[nodes[i]] {
			filled[nodes[i]] = oneForEachHost
			commands = append(commands, hosts.dispatchTo(l, p, nodes[i]))
		}
	}

	commands = hosts.steerSweeps(l, commands, now)
	return append(reserver.planPassedShare(queue, nodes, commands), commands...)
}

// dispatchTo returns the dispatch of an entry that fits on a node. The ledger chooses the hosts of a gang.
func (f Facts) dispatchTo(l *ledger.Ledger, p *ledger.Placement, node string) ledger.Command {
	dispatch := &ledger.Dispatch{Placement: p.ID, Candidates: []string{node}}
	if p.Gang() != nil {
		dispatch.Candidates = f.listCandidates(l, p)
	}
	return ledger.Command{Dispatch: dispatch}
}

// isContested reports whether a request for GPUs stays queued while other jobs start. Each start may then change the order, and
// what must be reserved, so a plan dispatches only one entry to each host.
func isContested(gate *ledger.Gate, queue []*ledger.Placement, fitsOn []string) bool {
	starts := map[string]bool{}
	for i, w := range queue {
		if fitsOn[i] != "" {
			starts[nameKind(w)] = true
		}
	}
	return len(starts) > 0 && slices.ContainsFunc(queue, func(w *ledger.Placement) bool {
		return !starts[nameKind(w)] && w.WantsGPUs() && gate.Blocker(w) == ledger.QueueBlockerNone
	})
}

func isNews(a *ledger.Arrange, t *ledger.QueueEntry) bool {
	keepsSame := a.Host == t.Host && slices.Equal(a.More, t.More) && a.Until.Equal(t.Until) && a.Soft == t.Soft
	return !keepsSame || a.Away != t.Away || !slices.Equal(a.GPUs, t.GPUs)
}

// isStuck reports whether a queue entry cannot be dispatched anywhere, because a host that it needs is silent.
func (f Facts) isStuck(l *ledger.Ledger, p *ledger.Placement) bool {
	stranded := func(p *ledger.Placement) bool { return !f.canCarry(p) }
	return stranded(p) || slices.ContainsFunc(l.Peers(p), stranded)
}

// canCarry reports whether another host can learn how to make the placement's container.
func (f Facts) canCarry(p *ledger.Placement) bool { return !p.NeedsItsHost() || f.Alive(p.Node) }

// mayDispatch reports whether the node can really take a container in the queue: it answers, and has its image
// and volumes or can fetch them.
func (f Facts) mayDispatch(l *ledger.Ledger, p *ledger.Placement, node string) bool {
	h := l.Node(node)
	if h == nil || h.IsJoining() || !f.Alive(node) || !f.canCarry(p) {
		return false
	}
	if l.MayResumeOn(p, node) { // the dispatch would end a container that may have run on there
		return false
	}
	lacksSource := func(name string) bool {
		o := l.Object(ledger.Volume, name)
		return o.IsAwayFrom(node) && !f.Alive(o.Home)
	}
	if slices.ContainsFunc(p.Volumes, lacksSource) {
		return false
	}
	return node == p.Node || h.HasImage(p.ImageID) || f.CanMove(l, p.ImageID)
}
