package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/sched"
)

// The leader reserves hosts for queue entries, so that small containers do not take each GPU as it becomes free.
// This file decides which containers must stay off such a host, and which must leave cores and memory beside a GPU.

const (
	// maxClaimants is how many different requests for GPUs are examined to find the first that could use a host.
	maxClaimants = 16
	// maxDelayTries bounds the search of [Ledger.couldDelay].
	maxDelayTries = 128
	// endlessAfter is the age, or the remaining time, from which a container is endless.
	endlessAfter = 3 * 24 * time.Hour
)

// ReservedHosts applies the reserved hosts to requests. It is valid as long as its ledger does not change. It counts the
// users' GPUs once, and only if a request meets a reserved host.
type ReservedHosts struct {
	ledger *Ledger
	// These are computed at their first use.
	order     *Order
	claimants []*Eligibility // the first queue entries that ask for GPUs
	delays    map[delayKey]bool

	// These are used below level 30.
	quotas *Quotas
	held   map[string]sched.GPUCount // GPUs by account, spare ones included; nil until count has run
	queued map[string]sched.GPUCount // GPUs that would count for an owner's quota if all queued containers had capacity
}

// delayKey is a question to [ReservedHosts.wouldDelay].
type delayKey struct {
	node, entry string
	demand      sched.Demand
}

// ReservedHosts returns the ReservedHosts of the present state.
func (l *Ledger) ReservedHosts() *ReservedHosts {
	return &ReservedHosts{ledger: l, delays: map[delayKey]bool{}}
}

// For returns the other queue entry because of which p must not run on the node with the request r, or nil. P may
// run there if it ends in time, or cannot delay the entry. Capacity that is earmarked is reserved against all, and
// a host that is reserved is open for those for which a container there has been preempted.
func (k *ReservedHosts) For(node string, p *Placement, r *sched.Request, now time.Time) *Placement {
	l := k.ledger
	if w := l.findEarmark(l.nodes[node], p, r); w != nil || p.IsEarmarked() && slices.Contains(p.QueueEntry.Earmarked, node) && !p.QueueEntry.Freed.IsZero() {
		return w
	}
	for _, w := range l.listUnder(&l.keptOn, node) {
		endsInTime := p.Time > 0 && !now.Add(p.Time).After(w.QueueEntry.Until)
		if !endsInTime && k.Binds(w, p, node, now) && k.wouldDelay(l.nodes[node], w, r) {
			return w
		}
	}
	return k.findCrowdedOut(l.nodes[node], p, r, now)
}

// Binds reports whether p is behind the entry w, and so must leave w what is reserved for w on the node. P may be a draft, or
// may move or resize.
func (k *ReservedHosts) Binds(w, p *Placement, node string, now time.Time) bool {
	// In old logs, a reserved host bound containers by their quotas, and not by their places in the queue.
	if k.ledger.replaysBelow(30) {
		return k.bindsUntil29(w, p, node)
	}
	wanted, gone := k.countOn(p, node), k.listReplaced(p)
	isNoNewWork := func(old *Placement) bool {
		if old.Node == node {
			return old.Grant.CountGPUs() >= wanted
		}
		return k.ledger.nodes[old.Node].Drained != ""
	}
	if w.ID == p.ID || slices.ContainsFunc(gone, isNoNewWork) {
		return false
	}
	order := k.orderAt(now)
	entry, asks := order.rankOf(w), order.rankOf(p)
	// On another host, p would start while its owner's noticed containers still run.
	if !k.ledger.waiting[p.ID] || p.IsEarmarked() && !slices.Contains(p.QueueEntry.Earmarked, node) {
		asks.extra = !order.quotas.CoversGPUs(p, wanted, gone)
	}
	return entry.compare(&asks) < 0 || w.WantsGPUs() && order.YieldsToGPUs(p)
}

func (k *ReservedHosts) orderAt(now time.Time) *Order {
	if k.order == nil {
		k.order = k.ledger.OrderAt(now)
	}
	return k.order
}

// findCrowdedOut returns the queue entry that is next for a GPU of the node, if p would take the cores or memory that the entry needs.
func (k *ReservedHosts) findCrowdedOut(n *Node, p *Placement, r *sched.Request, now time.Time) *Placement {
	// In old logs, work without GPUs could take the cores and memory beside a free GPU.
	if k.ledger.replaysBelow(30) || !k.ledger.HasQueue() || len(n.host.GPUs) == 0 {
		return nil
	}
	withoutGPUs := sched.Request{MilliCPU: r.MilliCPU, Cores: r.Cores, Memory: r.Memory}
	if withoutGPUs.Demand() == (sched.Demand{}) || len(k.listReplaced(p)) > 0 {
		return nil
	}
	if _, fits := sched.Fit(n.host, r); !fits {
		return nil
	}
	w := k.findNextForGPU(n, now)
	if w == nil || slices.Contains(w.QueueEntry.ReservedNodes(), n.Node) {
		return nil
	}
	// GPUs that suit w stand free only on its reserved host, or one request would idle the whole cluster.
	takesFreeGPU := r.WantsGPUs() && n.host.Slack(r) == sched.NoSlack
	if takesFreeGPU && countFreeFor(n.host, &w.Request) > 0 {
		return nil
	}
	if k.Binds(w, p, n.Node, now) && k.wouldDelay(n, w, &withoutGPUs) {
		return w
	}
	return nil
}

// findNextForGPU returns the first queue entry that could run on the node, and lacks at most one GPU there.
func (k *ReservedHosts) findNextForGPU(n *Node, now time.Time) *Placement {
	if k.claimants == nil {
		k.claimants = k.ledger.listClaimants(k.orderAt(now))
	}
	for _, eligible := range k.claimants {
		w := eligible.placement
		r := w.next(n.Node)
		if r.CountOn(n.host).RoundUp() > countFreeFor(n.host, &r)+1 || !eligible.Allows(n.Node) {
			continue
		}
		if _, fits := sched.Fit(n.host, &r); fits && w.QueueEntry.Away { // the leader cannot dispatch it here
			continue
		}
		if k.ledger.FitsWithout(w, n.Node, func(other *Placement) bool { return !k.ledger.IsEndless(other, now) }) {
			return w
		}
	}
	return nil
}

// listClaimants returns the first queue entries that wait for GPUs, with one member of each sweep. The result is not nil.
func (l *Ledger) listClaimants(order *Order) []*Eligibility {
	claimants, gate, listed := []*Eligibility{}, l.GateAt(order.now), map[sweepKey]bool{}
	for _, w := range order.queue() {
		if !w.WantsGPUs() || w.Spare || gate.Blocker(w) != QueueBlockerNone {
			continue
		}
		sweep, isAlike := w.sweepKey(w.Request.Demand())
		if isAlike && listed[sweep] {
			continue
		}
		listed[sweep] = !w.WaitsWithFiles()
		claimants = append(claimants, l.Eligibility(w, ForQueue))
		if len(claimants) == maxClaimants {
			break
		}
	}
	return claimants
}

// isService reports whether a container is meant to run for ever.
func (l *Ledger) isService(p *Placement) bool { return l.IsComposed(p) || p.Failover != 0 }

// IsEndless reports whether a container is unlikely to end within days, so that nothing is reserved in the hope of its end.
func (l *Ledger) IsEndless(p *Placement, now time.Time) bool {
	if end := p.EndsAt(); end.After(now) {
		isMember := p.Job != nil && p.Job.Index > 0 // a sweep's --time is seldom more than a bound
		return end.Sub(now) > endlessAfter && !isMember
	}
	if p.Job != nil {
		return false
	}
	// A container without limits needs a core to share until it is removed, and is never preempted.
	return l.isService(p) || !p.Occupies() || now.Sub(p.HeldSince()) >= endlessAfter
}

// wouldDelay reports whether the queue entry w might start later on the node if the request r ran there.
func (k *ReservedHosts) wouldDelay(n *Node, w *Placement, r *sched.Request) bool {
	l := k.ledger
	if l.isHarmless(n, w, r) {
		return false
	}
	// In old logs, all that was not harmless counted as a delay.
	if l.replaysBelow(30) {
		return true
	}
	if len(r.Ports) > 0 { // a demand leaves them out
		return l.couldDelay(n, w, r)
	}
	key := delayKey{n.Node, w.ID, r.Demand()}
	if _, isKnown := k.delays[key]; !isKnown {
		k.delays[key] = l.couldDelay(n, w, r)
	}
	return k.delays[key]
}

// couldDelay reports whether some containers of the node could end so that w would fit, but not beside r. If there are too
// many choices, it says yes. R must fit the node.
func (l *Ledger) couldDelay(n *Node, w *Placement, r *sched.Request) bool {
	grant, _, _ := sched.Allocate(n.host, r, l.settings.StartPort, nil)
	running := l.SelectOn(n.Node, func(p *Placement) bool { return !p.Rests() && !l.isService(p) })
	// With the large containers first, the search ends sooner.
	slices.SortFunc(running, func(a, b *Placement) int {
		return cmp.Or(len(b.Grant.GPUs)-len(a.Grant.GPUs), cmp.Compare(b.Grant.Memory, a.Grant.Memory), cmp.Compare(a.ID, b.ID))
	})
	alone := &layout{ledger: l, node: n, leaves: noPlacement}
	beside := &layout{ledger: l, node: n, leaves: noPlacement, took: []sched.Grant{*grant}}
	ended, gaveUp := sched.Search(len(running), maxDelayTries,
		func(chosen []bool) bool { return alone.fits(w, isChosen(running, chosen)) },
		func(chosen []bool) bool { return !beside.fits(w, isChosen(running, chosen)) })
	return ended != nil || gaveUp
}

// isChosen returns a function that reports whether a placement is one of those that a [sched.Search] has chosen from the list.
func isChosen(list []*Placement, chosen []bool) func(*Placement) bool {
	return func(p *Placement) bool {
		i := slices.Index(list, p)
		return i >= 0 && chosen[i]
	}
}

// countOn returns how many GPUs a container, with its gang, would get on hosts like the node.
func (k *ReservedHosts) countOn(p *Placement, node string) sched.GPUCount {
	if !p.Request.AllGPUs && p.Waits() {
		return k.ledger.countWanted(p)
	}
	return p.forAllMembers(p.Request.CountOn(k.ledger.nodes[node].host))
}

// listReplaced returns the placements whose GPUs are given back when p gets its place: its own if it moves.
func (k *ReservedHosts) listReplaced(p *Placement) (gone []*Placement) {
	for _, id := range []string{p.ID, p.Replaces} {
		if old := k.ledger.Placement(id); old != nil && !old.Rests() {
			gone = append(gone, old)
		}
	}
	return gone
}

// isHarmless reports whether the waiting container w lacks no more on the node when it also runs r.
func (l *Ledger) isHarmless(n *Node, w *Placement, r *sched.Request) bool {
	wants, with := w.next(n.Node), *n.host
	with.Held = n.host.Held.Clone()
	g, _, ok := sched.Allocate(&with, r, l.settings.StartPort, nil)
	if !ok {
		return true // it has no capacity in any case
	}
	with.Held.Add(g)
	shortages := sched.Shortages(n.host, &wants)
	if !g.Share.IsZero() && slices.ContainsFunc(shortages, func(shortage sched.Shortage) bool { return shortage.Kind == sched.NoGPU }) {
		return false // a shared GPU would never become free
	}
	return slices.Equal(shortages, sched.Shortages(&with, &wants))
}

// isKeptFromFailover is [Ledger.isKept] for a failover. A service that was running is no later work, so only an earmark counts.
func (l *Ledger) isKeptFromFailover(n *Node, p *Placement, r *sched.Request, now time.Time) bool {
	// In old logs, a reserved host also kept failovers off.
	if !l.replaysBelow(30) {
		return l.findEarmark(n, p, r) != nil
	}
	return l.isKept(n.Node, p, r, now)
}

// reservedLast puts the hosts last that are reserved for other entries than w, unless w's files would have to move for that.
func (l *Ledger) reservedLast(w *Placement, hosts []*sched.Host) []*sched.Host {
	// In old logs, the hosts kept their order.
	if l.replaysBelow(30) || w.QueueEntry.Host != "" || w.QueueEntry.Relocation != nil || w.QueueEntry.Follows {
		return hosts
	}
	var reserved []*sched.Host
	open := hosts[:0]
	for _, h := range hosts {
		if len(l.keptOn.ids[h.ID]) > 0 {
			reserved = append(reserved, h)
		} else {
			open = append(open, h)
		}
	}
	return append(open, reserved...)
}
