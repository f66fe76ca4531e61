package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/sched"
)

// rank is what decides about a place in the queue. Lower ones come first.
type rank struct {
	first uint64    // as in QueueEntry; higher ones come first
	extra bool      // it is not covered by its owner's quota: these come last
	leads bool      // GPUs stand free for it on its reserved host: it keeps its place
	long  bool      // it has waited for longWait: these come first, by their time alone
	plain bool      // it wants no GPU
	held  int64     // the GPUs that the account's other containers hold; for a plain one, thousandths of cores
	since time.Time // as QueueEntry.Rank
	id    string
}

func (a *rank) compare(b *rank) int {
	return cmp.Or(cmp.Compare(b.first, a.first), countTrue(a.extra)-countTrue(b.extra), countTrue(b.leads)-countTrue(a.leads),
		countTrue(b.long)-countTrue(a.long), countTrue(a.plain)-countTrue(b.plain), cmp.Compare(a.held, b.held),
		a.since.Compare(b.since), cmp.Compare(a.id, b.id))
}

func countTrue(is bool) int {
	if is {
		return 1
	}
	return 0
}

// Queue returns the containers in the queue, the next one first: those of the owner whose containers hold
// the fewest GPUs, and among equals the one that has waited longest. What is spare or over a quota comes last.
// The jobs of one account take turns in that account's places.
func (l *Ledger) Queue(now time.Time) []*Placement {
	if len(l.waiting) == 0 {
		return nil
	}
	return l.OrderAt(now).queue()
}

func (o *Order) queue() []*Placement {
	if o.sorted != nil {
		return o.sorted
	}
	type ranked struct {
		rank  rank
		entry *Placement
	}
	queue := o.listEntries()
	all := make([]ranked, len(queue))
	for i, p := range queue {
		all[i] = ranked{o.rankOf(p), p}
	}
	slices.SortFunc(all, func(a, b ranked) int { return a.rank.compare(&b.rank) })

	for i := range all {
		queue[i] = all[i].entry
	}
	o.sorted = queue
	return queue
}

// listEntries returns the containers in the queue, in no order.
func (o *Order) listEntries() []*Placement {
	entries := make([]*Placement, 0, len(o.ledger.waiting)+1)
	for id := range o.ledger.waiting {
		entries = append(entries, o.ledger.Placement(id))
	}
	if o.joins != nil {
		entries = append(entries, o.joins)
	}
	return entries
}

// Order ranks containers for the queue. It is valid as long as its ledger does not change.
type Order struct {
	ledger *Ledger
	now    time.Time
	quotas *Quotas
	gpus   map[string]sched.GPUCount // held, by account
	cores  map[string]int64
	joins  *Placement // a new container that counts as queued, or nil

	// These are nil until they are needed.
	runs   map[jobSize]bool
	sorted []*Placement
	gate   *Gate
	jobs   map[string][]*Placement     // the queued ones, by account
	turns  map[string]map[string]*turn // by account, and then by placement
}

// jobSize is equal for the jobs of one account that ask for the same.
type jobSize struct {
	account string
	demand  sched.Demand
}

// OrderAt returns the Order of the present state.
func (l *Ledger) OrderAt(now time.Time) *Order {
	o := &Order{ledger: l, now: now, quotas: l.Quotas()}
	o.gpus, o.cores = l.sumHeld()
	return o
}

// rankOf returns the rank of a container. A container that is not queued has its own rank: it gets a turn only in the queue,
// because only a dispatch uses a place up.
func (o *Order) rankOf(p *Placement) rank {
	t := o.turnOf(p)
	// The caller may ask what would be if the entry had another size.
	if t == nil || t.entry != p && t.entry.Request.Demand() != p.Request.Demand() {
		return o.ownRankOf(p)
	}
	return t.gets
}

// ownRankOf returns the rank of a container before its account's jobs take turns. If the container is not queued, that is the
// rank with which it would join the queue.
func (o *Order) ownRankOf(p *Placement) rank {
	r := rank{extra: !o.quotas.Covers(p), since: o.now.Add(time.Nanosecond), id: p.ID}
	if entry := p.QueueEntry; entry != nil {
		r.first, r.since, r.leads = entry.First, entry.Rank, o.leads(p)
		r.long = o.now.Sub(entry.Since) >= longWait && !o.IsRepeat(p)
	}
	switch {
	case r.long:
	case p.WantsGPUs():
		r.held = int64(o.gpus[p.CountsFor()])
	default:
		r.plain, r.held = true, o.cores[p.CountsFor()]
	}
	return r
}

// leads reports whether a queue entry keeps its place. Otherwise the user who has just given GPUs back for the entry
// would come first, and take them again.
func (o *Order) leads(w *Placement) bool {
	// In old logs, free GPUs on a reserved host did not keep an entry's place.
	if o.ledger.replaysBelow(30) || w.QueueEntry.Soft {
		return false
	}
	return slices.ContainsFunc(w.QueueEntry.ReservedNodes(), func(node string) bool {
		n := o.ledger.nodes[node]
		return n != nil && countFreeFor(n.host, &w.Request) > 0
	})
}

// countFreeFor returns how many GPUs of a host are wholly free, and suit a request.
func countFreeFor(h *sched.Host, r *sched.Request) (free int) {
	for i := range h.GPUs {
		if g := &h.GPUs[i]; g.Unavailable.IsZero() && !h.Held.HasGPU(g.UUID) && r.Takes(g) {
			free++
		}
	}
	return free
}

// IsRepeat reports whether a container is a job, and its account already runs a job of the same size, as in a sweep.
// Such a job is not starving, however long it has been queued.
func (o *Order) IsRepeat(p *Placement) bool {
	// In old logs, a day's wait moved the members of a running sweep ahead, too.
	if o.ledger.replaysBelow(30) || p.Job == nil || p.Gang() != nil {
		return false
	}
	if o.runs == nil {
		o.runs = map[jobSize]bool{}
		for _, other := range o.ledger.placements {
			if other.Job != nil && !other.Rests() {
				o.runs[jobSize{other.CountsFor(), other.Request.Demand()}] = true
			}
		}
	}
	return o.runs[jobSize{p.CountsFor(), p.Request.Demand()}]
}

// WouldStand returns where a new container would wait in the queue, from 1.
func (l *Ledger) WouldStand(c *Reserve, now time.Time) int {
	draft := c.Draft()
	draft.QueueEntry = &QueueEntry{Since: now, Rank: now.Add(time.Nanosecond)}

	order := l.OrderAt(now)
	order.joins = draft
	return 1 + slices.Index(order.queue(), draft)
}

// sumHeld returns how many GPUs, and thousandths of cores, the containers of each account hold.
func (l *Ledger) sumHeld() (gpus map[string]sched.GPUCount, cores map[string]int64) {
	gpus, cores = map[string]sched.GPUCount{}, map[string]int64{}
	for _, p := range l.placements {
		if p.Rests() {
			continue
		}
		g, account := &p.Grant, p.CountsFor()
		gpus[account] += p.countHeldGPUs()
		if len(g.Of) > 0 { // MIG devices of one GPU count as one
			gpus[account] -= sched.WholeGPUs(len(g.GPUs) - len(g.Of))
		}
		cores[account] += int64(g.Cores.Count())*sched.Core + g.MilliCPU
	}
	return gpus, cores
}

// WhyBefore says why one container waits in the queue before another one, in words that follow its name.
func (l *Ledger) WhyBefore(first, second *Placement, now time.Time) string {
	order := l.OrderAt(now)
	a, b := order.rankOf(first), order.rankOf(second)
	isNewer := first.QueueEntry.Since.After(second.QueueEntry.Since)
	if words := order.describeTurns(first, second); words != "" {
		return words
	}

	switch {
	case a.first > b.first:
		return "was put first by an administrator"
	case a.extra != b.extra && !order.quotas.HasLimits():
		return "is not spare"
	case a.extra != b.extra:
		return "is within its owner's GPU quota"
	case a.long && !order.ownRankOf(first).long:
		return exchangedWords
	case a.long:
		return "has waited for more than a day"
	case a.leads:
		return "has a reserved host, where GPUs stand free for it"
	case a.plain != b.plain:
		return "needs a GPU"
	case a.held < b.held && a.plain:
		return "belongs to a user who holds fewer cores"
	case a.held < b.held:
		return "belongs to a user who holds fewer GPUs"
	case first.WasPreempted() && isNewer:
		return preemptedWords
	case isNewer && !first.QueueEntry.Chosen:
		return exchangedWords
	case first.CountsFor() == second.CountsFor() && isNewer:
		return chosenWords
	}
	return "has waited longer"
}

// These are reasons of [Ledger.WhyBefore].
const (
	preemptedWords = "was preempted, and has kept its place"
	chosenWords    = "was put first by its owner"
	exchangedWords = "has an older place, because a user's own containers can exchange places"
)

// describeTurns is [Ledger.WhyBefore] for two jobs whose turns decide between them. It returns "" for other containers.
func (o *Order) describeTurns(first, second *Placement) string {
	a, b := o.turnOf(first), o.turnOf(second)
	if a == nil || b == nil || first.CountsFor() != second.CountsFor() || a.circle != b.circle || first.Job.Name == second.Job.Name {
		return ""
	}

	switch {
	case first.QueueEntry.Chosen:
		return chosenWords
	case first.WasPreempted():
		return preemptedWords
	case o.ledger.CountRunning(first.Job.Name) < o.ledger.CountRunning(second.Job.Name):
		return "belongs to a job with fewer running members"
	case a.members != b.members || a.own.compare(&b.own) > 0:
		return "is next, because a user's jobs alternate"
	}
	return ""
}

// YieldsToGPUs reports whether a container must leave room even for the requests for GPUs behind it. No quota bounds a sweep
// without GPUs, which could otherwise idle all GPUs while requests over quota wait.
func (o *Order) YieldsToGPUs(p *Placement) bool {
	// In old logs, a sweep without GPUs left no room for requests behind it.
	if o.ledger.replaysBelow(30) || p.WantsGPUs() || p.Job == nil || p.Gang() != nil {
		return false
	}
	r := o.ownRankOf(p)
	return r.first == 0 && !r.long && (p.Job.Index > 1 || o.IsRepeat(p))
}
