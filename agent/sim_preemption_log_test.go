package agent

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/test/promises"
)

// The log says when a notice was given and a stop decided, and who held and waited for what at that moment. Whether
// that was right is worked out here, with none of the ledger's own rules for shares and earmarks.

// gossipLag is how long after a fault a host may still seem down.
const gossipLag = 10 * time.Second

// replay is the log as far as it has been repeated.
type replay struct {
	book       *ledger.Ledger
	at         time.Duration // the true time of the last entry
	stamp      time.Duration // its time by the leader's clock
	places     map[*tenant]*place
	promises   map[*tenant]*promise      // by waiter
	claims     map[*tenant]time.Duration // by waiter: since when room must be made for it
	overtaking promises.Overtaking
	turns      promises.Turns
}

// place is what the log has said about a container.
type place struct {
	*ledger.Placement               // nil after its release
	created, since    time.Duration // by the leader's clock: its reservation, and its latest grant
	noticed           time.Duration // when its present notice began
	notice, grace     time.Duration // the least that the rules have promised since
	waited            bool          // it has waited in the queue
	isPushedOut       bool          // its latest grant ends, or has ended, by a preemption
	ticket            ticket
	verdicts          []*verdict
	halts             []time.Duration // when its gang's round ended for another reason than a preemption
	owed              []span          // from a user's stop that has not reached the holder, until the holder has carried it out
}

// verdict is a decision to stop a container. Its span lasts until the container rests or the stop is called off.
type verdict struct {
	span
	stamp          time.Duration // by the leader's clock, if that is ahead
	reason         ledger.Reason
	waiter         *tenant
	version        int // of the rules
	due, grace     time.Duration
	calledOff, met bool // met: an engine has sent a signal for it
	inVain         bool // the waiter could not start
}

// promise is capacity that has been made for a waiter.
type promise struct {
	nodes   []string
	since   time.Duration
	version int
}

// trueTime returns the time of an entry. The clocks of this family are wrong by whole hours.
func trueTime(stamp time.Duration) time.Duration { return stamp - stamp.Round(time.Hour) }

// version returns that of the rules in the replay.
func (r *rivalry) version() int { return int(r.log.book.Settings().StartPort) - firstPort }

// follow repeats the entries of the log that are new. The caller must hold the lock.
func (r *rivalry) follow() {
	if r.log.book == nil {
		r.log = replay{book: ledger.New(), places: map[*tenant]*place{}, promises: map[*tenant]*promise{}, claims: map[*tenant]time.Duration{}}
	}
	var applied uint64
	for _, h := range r.hosts {
		applied = max(applied, h.inside().Log.Applied())
	}
	for _, h := range r.hosts {
		if r.log.book.Index() >= applied {
			return
		}
		// A ledger that has been fed is ahead of its host's log, which may still end with entries of a former leader.
		h.stores.Commands(min(applied, h.inside().Log.Status().CommitIndex), func(index uint64, at time.Time, data []byte) {
			if index > r.log.book.Index() {
				r.repeat(index, at, data)
			}
		})
	}
	if r.log.book.Index() < applied {
		r.wrong("no machine has the log up to entry %d", applied)
	}
}

// repeat applies an entry, and judges what it has changed.
func (r *rivalry) repeat(index uint64, at time.Time, data []byte) {
	l := r.log.book
	r.log.stamp = at.Sub(r.history.began)
	r.log.at = trueTime(r.log.stamp)
	hadCapacity := map[*tenant]bool{}
	for w, p := range r.log.promises {
		hadCapacity[w] = r.hasCapacity(w, p.nodes, (*ledger.Placement).IsStopping)
	}
	barred, whole := r.listBarred(), r.describeWithWholeQueue()
	before := omitBlocked(whole)
	for _, wrong := range slices.Concat(passed(l, index, at, data), findPartial(l)) { // passed applies it
		r.wrong("%s", wrong)
	}
	var victims, granted []*tenant
	for _, t := range r.tenants {
		was, now := r.placeOf(t).Placement, findPlacement(l, t.name)
		if was == now {
			continue
		}
		r.note(-3, "entry %d at %v: %s is %s", index, r.log.stamp, t.name, describePlacement(now))
		r.track(t, was, now)
		r.trackTicket(t, was, now, data)
		if now.IsStopping() && !was.IsStopping() {
			victims = append(victims, t)
		}
		if holds(now) && !holds(was) {
			granted = append(granted, t)
			if w := barred[t][now.Node]; w != nil && !runsAlready(data) && !r.hasCapacity(w, []string{now.Node}, func(*ledger.Placement) bool { return false }) {
				r.wrong("entry %d starts %s beyond its owner's share on a host that is kept for %s", index, t.name, w.name)
			}
		}
	}
	r.trackMemberStop(data)
	r.trackTurn(whole, data)
	r.judgePromises(index, before, granted, data)
	for w, p := range r.log.promises {
		if now := r.placeOf(w); !now.Waits() || now.IsMigrating() { // a move holds the room already
			delete(r.log.promises, w)
		} else if len(granted) > 0 && hadCapacity[w] && !r.hasCapacity(w, p.nodes, (*ledger.Placement).IsStopping) && !r.mayBreak(w, p, data) {
			r.wrong("entry %d gave %s the room that was made for %s", index, granted[0].name, w.name)
		}
	}
	for _, t := range victims {
		if why := r.whyUnjust(t, victims); why != "" {
			r.wrong("entry %d stops %s for %s, %s", index, t.name, r.placeOf(t).Preemption.Name, why)
		}
	}
}

func (r *rivalry) placeOf(t *tenant) *place {
	if r.log.places[t] == nil {
		r.log.places[t] = &place{}
	}
	return r.log.places[t]
}

func findPlacement(l *ledger.Ledger, name string) *ledger.Placement {
	if t, _ := l.Resolve(name); t.Placement != nil && t.Placement.Name == name {
		return t.Placement
	}
	return nil
}

func holds(p *ledger.Placement) bool { return p != nil && !p.Rests() }

func describePlacement(p *ledger.Placement) string {
	if p == nil {
		return "released"
	}
	about, _ := json.Marshal([]any{p.Grant.GPUs, p.Preemption, p.QueueEntry, p.Kept, p.End, p.Gang()})
	return fmt.Sprintf("%s on %.4s, stopped: %t %s %s", p.State(), p.Node, p.Stopped, p.Why, about)
}

func (p *place) owes() bool { return slices.ContainsFunc(p.owed, span.isOpen) }

// beginOwing records a user's stop that is left to the container's host.
func (r *rivalry) beginOwing(t *tenant) {
	p := r.placeOf(t)
	p.owed = append(p.owed, span{r.log.at, never})
	r.count("stops for a silent host")
	if !r.wasDisturbed(r.log.at) {
		r.wrong("the stop of %s was left to its host at %v, although all machines answered", t.name, r.log.at)
	}
}

// trackMemberStop records an entry that leaves the stop of a gang's member to its host. The member's placement does not
// show that: its round ends, and the stop is done when the member rests.
func (r *rivalry) trackMemberStop(data []byte) {
	var c ledger.Command
	if json.Unmarshal(data, &c) != nil || c.Stop == nil || !c.Stop.Owed {
		return
	}
	for _, t := range r.tenants {
		p := r.placeOf(t)
		isRunningMember := p.Gang() != nil && holds(p.Placement)
		if isRunningMember && p.ID == c.Stop.Placement && !p.owes() {
			r.beginOwing(t)
		}
	}
}

// track records a change of a placement.
func (r *rivalry) track(t *tenant, was, now *ledger.Placement) {
	p, rules := r.placeOf(t), r.plan.Rules[r.version()].inForce()
	if p.Placement = now; was == nil {
		p.created = r.log.stamp
	}
	if p.waited = p.waited || now.Waits(); holds(now) && !holds(was) {
		p.since, p.isPushedOut = max(p.created, r.log.stamp), false
	}
	if g := now.Gang(); now == nil || g != nil && g.Outcome != nil && g.Outcome.Kind != ledger.OutcomePreempted {
		p.halts = append(p.halts, r.log.at)
	}
	switch owed, owes := was != nil && was.StopOwed, now != nil && now.StopOwed; {
	case owes && !owed:
		r.beginOwing(t)
	case owed && !owes, was.Gang() != nil && !holds(now) && p.owes():
		p.owed[len(p.owed)-1].to = r.log.at
	}
	switch {
	case now.IsNoticed() && (!was.IsNoticed() || was.Preemption.Reason != now.Preemption.Reason):
		p.noticed, p.notice, p.grace = r.log.at, rules.Notice, rules.Grace
	case now.IsNoticed():
		p.grace = min(p.grace, rules.Grace)
	case was.IsNoticed() && !now.IsStopping() && holds(now):
		r.count("notices taken back")
	case now.IsStopping() && !was.IsStopping():
		v := &verdict{span: span{r.log.at, never}, stamp: max(r.log.at, r.log.stamp), reason: now.Preemption.Reason, version: r.version(), due: p.noticed, grace: p.grace}
		if v.reason == ledger.ReasonIdle || v.reason == ledger.ReasonTime {
			v.due += p.notice
		}
		if w := r.log.book.Placement(now.Preemption.For); w != nil {
			v.waiter = r.find(w.Name)
		}
		p.verdicts, p.isPushedOut = append(p.verdicts, v), true
	case was.IsStopping() && !now.IsStopping():
		v := p.verdicts[len(p.verdicts)-1]
		// Once a stop is called off, other containers may get the room that was made for its waiter.
		if v.to, v.calledOff = r.log.at, holds(now); v.calledOff {
			p.isPushedOut = false
			r.count("stops called off")
			delete(r.log.promises, v.waiter)
		}
	}
	if now != nil && now.Preemption != nil && now.Preemption.InVain && !p.verdicts[len(p.verdicts)-1].inVain {
		p.verdicts[len(p.verdicts)-1].inVain = true
		if w := r.log.book.Placement(now.Preemption.For); w != nil && w.Gang() == nil && w.Why == "" {
			r.wrong("%s returns although the start of %s has not failed", t.name, w.Name)
		}
	}
}

// countCapacity returns how many available GPUs of a node are free, or held by containers that leave.
func countCapacity(l *ledger.Ledger, node string, leaves func(*ledger.Placement) bool) (n int) {
	host := l.Host(node)
	for _, g := range host.GPUs {
		frees := func(p *ledger.Placement) bool { return slices.Contains(p.Grant.GPUs, g.UUID) && leaves(p) }
		if g.Unavailable.Why == "" && (!host.Held.HasGPU(g.UUID) || slices.ContainsFunc(l.Placed(node), frees)) {
			n++
		}
	}
	return n
}

// hasCapacity reports whether each of the nodes has the resources for a waiter, or for a member of its gang.
func (r *rivalry) hasCapacity(w *tenant, nodes []string, leaves func(*ledger.Placement) bool) bool {
	c, request := r.describeCluster(), r.describeWaiting(w)
	request.OnHosts = nodes
	request.Nodes = len(nodes)
	return c.Fits(request, r.listWork(c, leaves)...)
}

// mayBreak reports whether another container may take the capacity of a waiter. That is so if it runs already, or if the
// leader has given the earmark up and may have had a reason: other limits, a full share, or a host that seemed down.
func (r *rivalry) mayBreak(w *tenant, p *promise, entry []byte) bool {
	if runsAlready(entry) {
		return true
	}
	return !slices.Equal(r.placeOf(w).QueueEntry.Earmarked, p.nodes) && (p.version != r.version() || !r.isWithinShare(w, nil) || r.wasDisturbed(p.since))
}

func runsAlready(entry []byte) bool {
	var c ledger.Command
	return json.Unmarshal(entry, &c) == nil && c.Wake != nil && c.Wake.Runs
}

// listBarred returns, for each container that is spare or would be over its owner's quota, the nodes that are reserved for
// other users' waiters within theirs. No program of this family has a --time with which it could fill a gap.
func (r *rivalry) listBarred() map[*tenant]map[string]*tenant {
	barred := map[*tenant]map[string]*tenant{}
	for _, w := range r.tenants {
		p := r.placeOf(w)
		if !p.Waits() || p.QueueEntry.Host == "" || !r.isWithinShare(w, nil) {
			continue
		}
		r.count("entries of the log with a kept host")
		if w.needs != (needs{host: w.host}) {
			continue // others may take the GPUs that it does not need, which judgePromises checks
		}
		for _, t := range r.tenants {
			if t.owner == w.owner || t.gpus == 0 || r.placeOf(t.gang[0]).IsEarmarked() || r.isWithinShare(t, nil) {
				continue
			}
			if barred[t] == nil {
				barred[t] = map[string]*tenant{}
			}
			for _, node := range p.QueueEntry.ReservedNodes() {
				barred[t][node] = w
			}
		}
	}
	return barred
}

// findSpell returns a fault for which is reports true, or nil.
func (r *rivalry) findSpell(is func(*spell) bool) *spell {
	for _, s := range r.spells {
		if is(s) {
			return s
		}
	}
	return nil
}

// countsForShare reports whether a container counts for its owner's share. The victims are just being decided on.
func (r *rivalry) countsForShare(t *tenant, victims []*tenant) bool {
	p := r.placeOf(t)
	return holds(p.Placement) && (!t.spare || t.exempt != "") && (!p.IsStopping() || slices.Contains(victims, t))
}

// countAdded returns how many GPUs a waiter wants, less those of its owner's containers that go for it.
func (r *rivalry) countAdded(w *tenant, victims []*tenant) float64 {
	added := w.countGPUs() * float64(len(w.gang))
	if r.placeOf(w).Placement == nil { // it is not created yet, or removed
		return added
	}
	for _, t := range r.tenants {
		if p := r.placeOf(t); t.owner == w.owner && r.countsForShare(t, victims) && p.Preemption != nil && p.Preemption.For == r.placeOf(w).ID {
			added -= t.countGPUs()
		}
	}
	return added
}

// isWithinShare reports whether a waiter fits into its owner's share, beside those for which capacity is being freed.
func (r *rivalry) isWithinShare(w *tenant, victims []*tenant) bool {
	taken := r.countAdded(w, victims)
	for _, t := range r.tenants {
		if t.owner == w.owner && r.countsForShare(t, victims) {
			taken += t.countGPUs()
		} else if t.owner == w.owner && t != w && r.placeOf(t).IsEarmarked() {
			taken += max(0, r.countAdded(t, victims))
		}
	}
	return !w.spare && (w.gpus == 0 || taken <= r.plan.Rules[r.version()].shareOf(w.owner))
}

// whyUnjust says why the last entry should not have stopped a container, or returns "".
//
// Quotas, times and the number of victims are judged at this decision, by the leader's clock. Each member of a gang must have been
// idle at some moment between the end of its notice and the decision.
func (r *rivalry) whyUnjust(t *tenant, victims []*tenant) string {
	p, rules := r.placeOf(t), r.plan.Rules[r.version()].inForce()
	v := p.verdicts[len(p.verdicts)-1]
	w := v.waiter
	switch {
	case rules.None && v.reason != ledger.ReasonSpare:
		return "although there are no limits"
	case t.exempt != "":
		return "although it " + t.exempt
	case w == nil || !r.placeOf(w).Waits():
		return "which does not wait"
	case !r.isWithinShare(w, victims):
		return "which is not within its owner's share"
	case slices.ContainsFunc(t.gang, func(m *tenant) bool { return holds(r.placeOf(m).Placement) && !slices.Contains(victims, m) }):
		return "and not the rest of its gang"
	case v.from < v.due:
		return fmt.Sprintf("%v before its notice is over", v.due-v.from)
	case v.reason == ledger.ReasonSpare && !t.spare:
		return "although it is not spare"
	case v.reason == ledger.ReasonQuota && !r.mayStop(t, w, victims):
		return "although it is within its owner's share"
	case v.reason == ledger.ReasonTime && (rules.Time == 0 || v.stamp-p.since < rules.Time):
		return "although it is within its time"
	case v.reason == ledger.ReasonIdle && !r.hasIdled(t, rules.Idle, v.due, v.from):
		return "although it has not slept since its notice was over"
	case (v.reason == ledger.ReasonQuota || v.reason == ledger.ReasonTime) && t.owner == w.owner:
		return "which has the same owner"
	case r.isInPreemption(w, v):
		return "which has just made way itself: they push each other out in turns"
	}
	nodes := r.placeOf(w).QueueEntry.Earmarked
	if len(nodes) != len(w.gang) || !r.hasCapacity(w, nodes, (*ledger.Placement).IsStopping) {
		return "which has no room even then"
	}
	r.log.promises[w] = &promise{nodes, v.from, v.version}
	if !slices.ContainsFunc(nodes, func(node string) bool { return r.isInTheWay(t, w, node) }) {
		return "which has room without it"
	}
	return ""
}

// isInTheWay reports whether a container or its gang holds GPUs of a node that a waiter needs, beside the others for
// which capacity is being freed there, or the host is reserved.
func (r *rivalry) isInTheWay(t, w *tenant, node string) bool {
	othersLeave := func(p *ledger.Placement) bool { return p.IsStopping() && !slices.Contains(t.gang, r.find(p.Name)) }
	if !r.hasCapacity(w, []string{node}, othersLeave) {
		return true
	}
	needed := w.gpus
	for _, other := range r.tenants {
		if p := r.placeOf(other); other != w && p.Waits() && slices.Contains(slices.Concat(p.QueueEntry.Earmarked, p.QueueEntry.ReservedNodes()), node) {
			if r.plan.Mix != "" {
				return true // unlike requests cannot be added up
			}
			needed += other.gpus
		}
	}
	without := countCapacity(r.log.book, node, othersLeave)
	return without < needed && without < countCapacity(r.log.book, node, (*ledger.Placement).IsStopping)
}

// lastVerdict returns the verdict that has put a waiter in the queue, or nil if it has run or a user may have started it since.
func (r *rivalry) lastVerdict(w *tenant) (last *verdict) {
	for _, m := range w.gang {
		for _, v := range r.placeOf(m).verdicts {
			if !v.calledOff && (last == nil || v.from > last.from) {
				last = v
			}
		}
	}
	if last == nil || slices.ContainsFunc(w.gang, func(m *tenant) bool {
		return slices.ContainsFunc(m.starts, func(s span) bool { return s.overlaps(last.from, r.log.at) }) ||
			slices.ContainsFunc(m.stays, func(s *stay) bool { return s.from > last.from && s.from < r.log.at })
	}) {
		return nil
	}
	return last
}

// isInPreemption reports whether a waiter takes a place in the manner in which it has lost its own.
func (r *rivalry) isInPreemption(w *tenant, v *verdict) bool {
	own := r.lastVerdict(w)
	return own != nil && (v.reason == ledger.ReasonIdle && own.reason == ledger.ReasonIdle ||
		v.reason == ledger.ReasonTime && (own.reason == ledger.ReasonTime || own.reason == ledger.ReasonIdle))
}

// hasIdled reports whether there was a moment in a time at which a container had done no work for the time idle, and
// its GPUs were readable.
func (r *rivalry) hasIdled(t *tenant, idle, from, to time.Duration) bool {
	active := slices.Clone(t.work)
	for _, s := range r.spells {
		// An unreadable GPU counts as busy, except for the time between two readings before it is readable again.
		if s.kind == blind && slices.ContainsFunc(t.stays, func(run *stay) bool { return run.host == s.host && run.overlaps(from, to) }) {
			active = append(active, span{s.from, s.to - readEvery})
		}
	}
	idleAt := func(at time.Duration) bool {
		return from <= at && at <= to && !slices.ContainsFunc(active, func(s span) bool { return s.from < at && s.to > at-idle })
	}
	return idle > 0 && (idleAt(from) || slices.ContainsFunc(active, func(s span) bool { return s.to < to && idleAt(s.to+idle) }))
}
