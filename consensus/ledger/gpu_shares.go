package ledger

import (
	"cmp"
	"math"
	"slices"

	"ddocker/sched"
)

// Shares come and go one by one, so a shared GPU may never become free by itself. The leader reserves GPUs for one queue
// entry. A reserved GPU takes no share that is smaller than what the entry asks for.

// noteReserved keeps the index of reserved GPUs, after a placement was added, changed or released.
func (l *Ledger) noteReserved(id string) {
	var now []string
	if p := l.Placement(id); p.isInQueue() {
		now = p.QueueEntry.GPUs
	}
	changed := slices.Concat(l.reserved.keys[id], now)
	l.reserved.set(id, now...)
	for _, uuid := range changed {
		for _, node := range l.gpus[uuid] {
			l.markGPUsUnavailable(l.nodes[node])
		}
	}
}

// ReservedFor returns the queue entry for which a GPU is reserved, or nil.
func (l *Ledger) ReservedFor(uuid string) *Placement {
	if ids := l.reserved.ids[uuid]; len(ids) > 0 {
		return l.Placement(ids[0])
	}
	return nil
}

// findLeastShare returns the value of [sched.GPU.Reserved] for a GPU.
func (l *Ledger) findLeastShare(uuid string) int64 {
	w := l.ReservedFor(uuid)
	if w == nil {
		return 0
	}
	return cmp.Or(w.Request.Share(), math.MaxInt64)
}

// withoutReservations returns a copy of the node on which no GPU is reserved.
func (n *Node) withoutReservations() *Node {
	open, host := *n, *n.host
	open.host, host.GPUs = &host, slices.Clone(host.GPUs)
	for i := range host.GPUs {
		host.GPUs[i].Reserved = 0
	}
	return &open
}

// compareFor orders the candidates of a reservation: replicas stay apart, and then a share joins the fullest shared GPU.
// The proposer cannot know of the GPU that a simultaneous share has just begun to fill.
func (l *Ledger) compareFor(c *Reserve, crowd *Crowd, a, b *Node) int {
	if order := crowd.Compare(a.Node, b.Node); order != 0 || c.Request.Share() == 0 {
		return order
	}
	return cmp.Compare(l.Vacated(a.Node, c).Slack(&c.Request), l.Vacated(b.Node, c).Slack(&c.Request))
}

// packFirst puts the hosts first on which a queue entry would join a shared GPU, unless its files would have to
// move for that.
func packFirst(w *Placement, hosts []*sched.Host, capacities map[string]*ahead) []*sched.Host {
	if w.Request.Share() == 0 || w.QueueEntry.Relocation != nil || w.QueueEntry.Follows {
		return hosts
	}
	slack := make(map[*sched.Host]int64, len(hosts))
	for _, h := range hosts {
		slack[h] = h.Slack(&w.Request)
		if at := capacities[h.ID]; at != nil {
			slack[h] = at.host.Slack(&w.Request)
		}
	}
	slices.SortStableFunc(hosts, func(a, b *sched.Host) int { return cmp.Compare(slack[a], slack[b]) })
	return hosts
}

// askForLast returns a request of a resting placement that names the GPUs which it had.
func (p *Placement) askForLast(r sched.Request) sched.Request {
	if r.AllGPUs || len(p.Last.GPUs) != len(r.GPUs) {
		return r
	}
	share := r.Share()
	r.GPUs = nil
	for _, uuid := range p.Last.GPUs {
		r.GPUs = append(r.GPUs, sched.GPURequest{UUID: uuid, Share: share})
	}
	return r
}
