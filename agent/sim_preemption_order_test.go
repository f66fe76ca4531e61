package agent

import (
	"encoding/json"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/test/promises"
)

// The judges take from the log when a container joins the queue and when it gets its resources. Its place in the queue follows
// from those events and the manual's rules, and is never read from the ledger.

// ticket is how a container has last joined the queue.
type ticket struct {
	since       time.Duration // by the leader's clock: from when its place counts
	isPreempted bool
}

// trackTurn records an entry that has dispatched a request. The cluster is as before the entry, with the whole queue.
func (r *rivalry) trackTurn(before *promises.Cluster, entry []byte) {
	var c ledger.Command
	if json.Unmarshal(entry, &c) != nil || c.Dispatch == nil {
		return
	}

	p := r.log.book.Placement(c.Dispatch.Placement)
	if isAccepted := holds(p) || p.IsMigrating(); isAccepted {
		r.log.turns.Start(before, p.Name)
	}
}

// trackTicket gives a container a new ticket if an entry has put it in the queue. It keeps the old one until it has run.
func (r *rivalry) trackTicket(t *tenant, was, now *ledger.Placement, entry []byte) {
	if !now.HasQueueEntry() {
		return
	}

	// A short run may end before the log knows that it has begun.
	isRetried := was != nil && was.Job != nil && now.Job != nil && now.Job.Retried > was.Job.Retried
	if was.HasQueueEntry() && !isRetried {
		return
	}

	var c ledger.Command
	isAskedFor := was == nil || json.Unmarshal(entry, &c) == nil && c.Wake != nil
	wasPushedOut := slices.ContainsFunc(t.gang, func(m *tenant) bool { return r.placeOf(m).isPushedOut })

	// A preempted container keeps the place that it had from its create.
	p := r.placeOf(t)
	p.ticket = ticket{since: r.log.stamp}
	if wasPushedOut && !isAskedFor && !isRetried {
		p.ticket = ticket{since: p.created, isPreempted: true}
	}

	r.log.turns.Join(t.name)
	if was == nil {
		r.joinSweep(t)
	}
}

// joinSweep puts a new member before the later members of its sweep that have yet to run. A create without an answer may come
// after theirs.
func (r *rivalry) joinSweep(t *tenant) {
	if t.job == "" {
		return
	}
	for _, m := range r.tenants[slices.Index(r.tenants, t)+1:] {
		if p := r.placeOf(m); m.job == t.job && p.Waits() && !p.HasRun() {
			r.log.turns.JoinAt(t.name, r.describeWaiting(m).Place())
			return
		}
	}
}
