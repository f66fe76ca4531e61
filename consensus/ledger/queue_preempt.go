package ledger

import (
	"slices"
	"time"
)

// A container is preempted in two steps. The leader gives notice to all that must go for one queue entry. When
// the notice is over, each of their holders looks once more and agrees. With the last one, all are stopping.

// agreedFor is how long a holder's look counts.
const agreedFor = 10 * time.Second

// calmAfterFailure is how long no container is stopped for a queue entry after a try has failed.
const calmAfterFailure = time.Hour

// Preemption says that a container must be preempted, or has been. It stays until the container is started again.
// Like a Placement, it is never modified.
type Preemption struct {
	Stage  StopStage `json:"stage"`
	Reason Reason    `json:"reason"`
	// For is the queue entry that waits for its place: see [Ledger.WaiterOf]. Name and Owner are that entry's.
	For   string `json:"for,omitempty"`
	Name  string `json:"name"`
	Owner string `json:"owner,omitempty"`
	// At is the leader's time of the notice, and from StageStopping on that of the stop. Notice is how long the owner
	// has to answer, and Grace how long the container has after SIGTERM.
	At     time.Time     `json:"at"`
	Notice time.Duration `json:"notice,omitempty"`
	Grace  time.Duration `json:"grace"`
	// Agreed is the leader's time of its holder's last [Yield].
	Agreed time.Time `json:"agreed,omitzero"`
	// InVain says that the entry could not start. The container then waits in the queue again.
	InVain bool `json:"inVain,omitempty"`
}

// StopStage is how far a preemption has come.
type StopStage string

// The stages.
const (
	StageNoticed  StopStage = "noticed"
	StageStopping StopStage = "stopping" // it may have got its signal
	StageStopped  StopStage = "stopped"  // it has given its place back
)

// Kept is what an owner has said with [Keep] during the present run.
type Kept struct {
	At    time.Time `json:"at"`
	Until time.Time `json:"until,omitzero"`
	Count int       `json:"count"`
}

// Preempt earmarks capacity for a queue entry, on one node for each rank, and gives notice to the containers that
// must go for it. A notice that one of them has already runs on. Other notices for this entry stay without a waiter,
// until another entry takes them over or a Reprieve follows. Without nodes it ends the earmark. Only the leader
// proposes it.
type Preempt struct {
	For     string   `json:"for"`
	Nodes   []string `json:"nodes,omitempty"`
	Victims []Victim `json:"victims,omitempty"`
}

// Victim is a container as its holder has seen it, in the run that Run and Woke name: see [Rest]. It has done no work for the time Idle.
type Victim struct {
	Placement string        `json:"placement"`
	Run       uint64        `json:"run,omitempty"`
	Woke      time.Time     `json:"woke,omitzero"`
	Reason    Reason        `json:"reason"`
	Idle      time.Duration `json:"asleep,omitempty"`
}

// Yield says that the notices for a queue entry are over, and how the node's containers are now. At is that of
// the newest notice. Unable says instead that the node cannot get the entry's image. Only the node sends it.
type Yield struct {
	For     string    `json:"for"`
	Node    string    `json:"node"`
	At      time.Time `json:"at,omitzero"`
	Victims []Victim  `json:"victims,omitempty"`
	Unable  bool      `json:"unable,omitempty"`
}

// Reprieve takes back a notice that has no waiter. With Node, it calls off a stop for which the container has got no
// signal: only the holder sends that.
type Reprieve struct {
	Placement string `json:"placement"`
	Node      string `json:"node,omitempty"`
}

// Keep says that a container is needed. Its time and its idle time count from now on, and neither is a reason to preempt it
// for the time For. It holds for all members of a gang.
type Keep struct {
	Placement string        `json:"placement"`
	For       time.Duration `json:"for,omitempty"`
}

func (p *Placement) isAt(stage StopStage) bool {
	return p != nil && p.Preemption != nil && p.Preemption.Stage == stage
}

// IsNoticed reports whether the placement, which may be nil, is in [StageNoticed].
func (p *Placement) IsNoticed() bool { return p.isAt(StageNoticed) }

// IsStopping reports whether the placement, which may be nil, is in [StageStopping].
func (p *Placement) IsStopping() bool { return p.isAt(StageStopping) }

// WasPreempted reports whether the placement, which may be nil, is in [StageStopped].
func (p *Placement) WasPreempted() bool { return p.isAt(StageStopped) }

// Leaving returns the placements that are noticed or stopping, sorted by ID.
func (l *Ledger) Leaving() []*Placement { return l.listIndexed(l.leaving) }

// UsesPreemption reports whether the settings have limits, or a spare container has its place or is queued. Otherwise nothing
// can be preempted, and no host need be asked what runs on it.
func (l *Ledger) UsesPreemption() bool { return l.settings.Limits != nil || len(l.spares) > 0 }

// HasPreemptions reports whether any container must be preempted, or has been and was not started since.
func (l *Ledger) HasPreemptions() bool {
	for _, p := range l.placements {
		if p.Preemption != nil && !p.IsDormant() {
			return true
		}
	}
	return false
}

// LeavingFor returns those of Leaving that are preempted for a queue entry.
func (l *Ledger) LeavingFor(entry string) []*Placement { return l.listUnder(&l.leavingFor, entry) }

// NoticedFor returns those of LeavingFor whose stop is not decided yet.
func (l *Ledger) NoticedFor(entry string) []*Placement {
	return slices.DeleteFunc(l.LeavingFor(entry), (*Placement).IsStopping)
}

// WaiterOf returns the queue entry that waits for the place of a noticed or stopping container, or nil.
func (l *Ledger) WaiterOf(p *Placement) *Placement {
	if l.leaving[p.ID] && l.earmarks[p.Preemption.For] {
		return l.Placement(p.Preemption.For)
	}
	return nil
}

// DueAt returns when the containers that are preempted for a queue entry get their signal: all at once, after the
// last notice. It is zero if there are none.
func (l *Ledger) DueAt(entry string) (due time.Time) {
	for _, p := range l.LeavingFor(entry) {
		due = later(due, p.Preemption.At.Add(p.Preemption.Notice))
	}
	return due
}

// notePreemption keeps the indexes of preemption and of reserved hosts, after a placement was added, changed or released.
func (l *Ledger) notePreemption(id string) {
	delete(l.earmarks, id)
	delete(l.leaving, id)
	delete(l.spares, id)
	l.keptOn.set(id)
	l.earmarkedOn.set(id)
	l.leavingFor.set(id)
	p := l.Placement(id)
	switch {
	case p.IsEarmarked():
		l.earmarks[id] = true
		l.earmarkedOn.set(id, p.QueueEntry.Earmarked...)
	case p.IsNoticed(), p.IsStopping():
		l.leaving[id] = true
		l.leavingFor.set(id, p.Preemption.For)
	}
	if p != nil && p.Spare && p.State() != StateResting {
		l.spares[id] = true
	}
	if p.isInQueue() {
		l.keptOn.set(id, p.QueueEntry.ReservedNodes()...)
	}
}

func (l *Ledger) setPreemption(id string, to *Preemption) {
	p := *l.Placement(id)
	p.Preemption = to
	l.replace(&p)
}

// changeQueueEntry replaces a placement that waits in the queue by a copy with a changed QueueEntry.
func (l *Ledger) changeQueueEntry(id string, change func(*QueueEntry)) {
	if old := l.Placement(id); old.isInQueue() {
		p, entry := *old, *old.QueueEntry
		change(&entry)
		p.QueueEntry = &entry
		l.replace(&p)
	}
}

// MayPreempt reports whether a container may be preempted for a queue entry, if the reason applies.
//
// An entry that is in the queue because it has been preempted does not get its place back in the same manner: two jobs that
// run too long, or are idle, would stop each other for ever. Nor does it stop the one for which it has been preempted because
// of a quota: that was within its own when it was promised the place.
func MayPreempt(w, p *Placement, r Reason) bool {
	var own Reason
	if w.WasPreempted() {
		own = w.Preemption.Reason
	}
	switch r {
	case ReasonQuota:
		return p.CountsFor() != w.CountsFor() && (own == "" || w.Preemption.Name != p.NameInQueue()) && w.WantsGPUs()
	case ReasonIdle:
		return own != ReasonIdle
	case ReasonTime:
		return p.CountsFor() != w.CountsFor() && !own.NeedsNotice()
	}
	return true
}

// HasFailedAfterStop reports whether containers have been preempted for a queue entry a while ago, and it did not
// start all the same. No others go for it then.
func (p *Placement) HasFailedAfterStop(now time.Time) bool {
	return p.Why != "" && now.Sub(p.QueueEntry.Freed).Abs() < calmAfterFailure
}

// HasFailedOn reports whether a node could not make the container a while ago. None is preempted for it there then.
func (p *Placement) HasFailedOn(node string, now time.Time) bool {
	return slices.ContainsFunc(p.Tried, func(t Try) bool { return t.Node == node && now.Sub(t.At) < calmAfterFailure })
}

// NameInQueue returns the name of the placement, or of its gang.
func (p *Placement) NameInQueue() string {
	if p.Gang() != nil {
		return p.Job.Name
	}
	return p.Name
}

// isDue reports whether a container is still as its holder has seen it, and may be preempted for a queue entry.
func (l *Ledger) isDue(quotas *Quotas, w *Placement, v Victim) bool {
	p := l.Placement(v.Placement)
	return p != nil && p.isRun(v.Run, v.Woke) && !p.IsStopping() && (p.Gang() == nil || p.Gang().Outcome == nil) &&
		quotas.Allows(w, p, v.Reason, v.Idle, l.at)
}

// mayGetCapacity reports whether the victims may be preempted for a queue entry.
func (l *Ledger) mayGetCapacity(quotas *Quotas, w *Placement, victims []*Placement) bool {
	return quotas != nil && w.isInQueue() && quotas.CoversAfter(w, victims) && l.Gate().Blocker(w) == QueueBlockerNone
}

// areWhole reports whether the placements have all members of their gangs.
func (l *Ledger) areWhole(list []*Placement) bool {
	return !slices.ContainsFunc(list, func(p *Placement) bool {
		return slices.ContainsFunc(l.Together(p), func(m *Placement) bool { return !slices.Contains(list, m) })
	})
}

// refuseOutdated is the result of a command of preemption that was decided on an older state.
func (l *Ledger) refuseOutdated(entry string) Result {
	return refuse(Conflict, "the containers to preempt have changed (record %s)", entry)
}

func (l *Ledger) preempt(c *Preempt) Result {
	w, quotas := l.Placement(c.For), l.Quotas()
	if len(c.Nodes)+len(c.Victims) > 0 && !w.isInQueue() {
		return l.refuseOutdated(c.For)
	}
	var victims []*Placement
	for _, v := range c.Victims {
		p := l.Placement(v.Placement)
		if !l.isDue(quotas, w, v) || l.WaiterOf(p) != nil && p.Preemption.For != w.ID {
			return l.refuseOutdated(c.For)
		}
		victims = append(victims, p)
	}
	if len(c.Nodes)+len(c.Victims) > 0 && (!l.mayGetCapacity(quotas, w, victims) || !l.areWhole(victims) || !l.FitsAfter(w, c.Nodes, victims)) {
		return l.refuseOutdated(c.For)
	}
	if !quotas.LeavesQuotas(w, c.Victims) {
		return l.refuseOutdated(c.For)
	}
	l.earmark(c.For, c.Nodes)
	for _, v := range c.Victims {
		p := l.Placement(v.Placement)
		limit := quotas.Of(p.CountsFor())
		notice := Preemption{Stage: StageNoticed, Reason: v.Reason, For: w.ID, Name: w.NameInQueue(), Owner: w.Owner, At: l.at.UTC(), Grace: limit.Grace}
		// An owner whose shares are within the quota, but scattered, does not expect a stop.
		isScattered := v.Reason == ReasonQuota && quotas.IsScattered(p)
		if p.IsNoticed() && p.Preemption.Reason == v.Reason {
			notice.At, notice.Notice = p.Preemption.At, p.Preemption.Notice
		} else if v.Reason.NeedsNotice() || isScattered {
			notice.Notice = limit.Notice
		}
		l.setPreemption(p.ID, &notice)
	}
	return Result{}
}

// earmark changes the nodes that are earmarked for a queue entry, and leaves its notices without a waiter.
func (l *Ledger) earmark(entry string, nodes []string) {
	l.changeQueueEntry(entry, func(t *QueueEntry) { t.Earmarked = nodes })
	for _, p := range l.LeavingFor(entry) {
		if notice := *p.Preemption; p.IsNoticed() {
			notice.For, notice.Agreed = "", time.Time{}
			l.setPreemption(p.ID, &notice)
		}
	}
}

// NewestNotice returns when the last of some noticed containers has got its notice.
func NewestNotice(noticed []*Placement) (at time.Time) {
	for _, p := range noticed {
		at = later(at, p.Preemption.At)
	}
	return at
}

func (l *Ledger) yield(c *Yield) Result {
	w, quotas := l.Placement(c.For), l.Quotas()
	if !w.IsEarmarked() || c.Unable && !slices.Contains(w.QueueEntry.Earmarked, c.Node) {
		return l.refuseOutdated(c.For)
	}
	if c.Unable {
		tried := *w
		tried.noteTry(c.Node, l.at)
		l.replace(&tried)
		l.earmark(w.ID, nil)
		return Result{}
	}
	noticed := l.NoticedFor(w.ID)
	if len(noticed) == 0 || !NewestNotice(noticed).Equal(c.At) || !l.mayGetCapacity(quotas, w, noticed) || !l.HasJustEnoughCapacity(w) {
		return l.refuseOutdated(c.For)
	}
	if !quotas.NoticesLeaveQuotas(w) {
		return l.refuseOutdated(c.For)
	}
	all := true
	for _, p := range noticed {
		seen := Victim{Placement: p.ID, Run: p.Run, Woke: p.Woke, Reason: p.Preemption.Reason, Idle: quotas.Of(p.CountsFor()).Idle}
		if at := slices.IndexFunc(c.Victims, func(v Victim) bool { return v.Placement == p.ID }); p.Node == c.Node && at < 0 {
			return l.refuseOutdated(c.For)
		} else if p.Node == c.Node {
			seen.Run, seen.Woke, seen.Idle = c.Victims[at].Run, c.Victims[at].Woke, c.Victims[at].Idle
		} else if l.at.Sub(p.Preemption.Agreed).Abs() > agreedFor {
			all = false
		}
		if !l.isDue(quotas, w, seen) {
			return l.refuseOutdated(c.For)
		}
	}
	for _, p := range noticed {
		if now := *p.Preemption; all {
			l.stop(p.ID)
		} else if p.Node == c.Node {
			now.Agreed = l.at.UTC()
			l.setPreemption(p.ID, &now)
		}
	}
	return Result{}
}

// stop makes the holder of a noticed container stop it.
func (l *Ledger) stop(id string) {
	p := l.Placement(id)
	now := *p.Preemption
	now.Stage, now.At, now.Notice, now.Agreed = StageStopping, l.at.UTC(), 0, time.Time{}
	l.setPreemption(id, &now)
	l.noteFreed(&now)
	if g := p.Gang(); g != nil && g.Outcome == nil {
		l.setOutcome(p.Job.Name, &Outcome{Kind: OutcomePreempted})
	}
}

// noteFreed records that a container is stopped for a queue entry, or has just ended for it.
func (l *Ledger) noteFreed(by *Preemption) {
	l.changeQueueEntry(by.For, func(t *QueueEntry) { t.Freed = l.at.UTC() })
}

// endRun returns what is left of a preemption, which may be nil, when its container rests.
func (p *Preemption) endRun() *Preemption {
	if p == nil || p.Stage == StageNoticed {
		return nil
	}
	over := *p
	over.Stage = StageStopped
	return &over
}

// endPreempted decides what follows when a preempted container has ended: a job or a spare container waits in
// the queue again. P is about to replace its placement. The members of a gang wait for the end of their round.
func (l *Ledger) endPreempted(p *Placement) {
	if p.spend(p.End); p.HasTimedOut() && p.Gang() == nil { // it has failed, and does not return
		l.noteFreed(p.Preemption)
		p.Preemption = nil
		return
	}
	if p.End != nil {
		end := *p.End
		end.Cause, p.End = CausePreempted, &end
	}
	if p.Start, p.Clients = "", 0; (p.Job != nil || p.Spare) && !p.Stopped && p.Gang() == nil {
		p.QueueEntry = &QueueEntry{Since: l.at.UTC(), Rank: p.Created, Stays: true}
	}
	l.returnIfInVain(p)
	l.noteFreed(p.Preemption)
}

// returnIfInVain puts a container that rests in the queue again if it has been preempted in vain. P is about to replace its placement.
func (l *Ledger) returnIfInVain(p *Placement) {
	if p.WasPreempted() && p.Preemption.InVain && p.QueueEntry == nil && !p.Stopped {
		p.QueueEntry = &QueueEntry{Since: l.at.UTC(), Rank: p.Created, Stays: true}
	}
}

// failsWithin is how soon after its dispatch a container must rest for its exit code to say that it could not start.
const failsWithin = time.Minute

// hasFoundNoCommand reports whether a container from the queue has ended at once, as a shell or an init does that
// cannot run its command.
func (l *Ledger) hasFoundNoCommand(p *Placement, end *End) bool {
	return end != nil && (end.Code == 126 || end.Code == 127) && p.Waited > 0 && l.at.Sub(p.Woke) < failsWithin
}

// returnVictims brings back those that have been preempted for a placement during its latest wait, because it could not start. It
// may have been released since. Jobs and spare containers return in any case.
func (l *Ledger) returnVictims(id string) {
	var since time.Time
	if w := l.Placement(id); w != nil {
		if since = w.Woke.Add(-w.Waited); w.QueueEntry != nil {
			since = w.QueueEntry.Since
		}
		if peers := l.Peers(w); len(peers) > 0 {
			id = peers[0].ID
		}
	}
	victims := map[string]bool{}
	for _, p := range l.placements {
		if by := p.Preemption; by != nil && by.For == id && !p.IsNoticed() && !by.InVain && !by.At.Before(since) && p.Job == nil && !p.Spare {
			victims[p.ID] = true
		}
	}
	for _, old := range l.listIndexed(victims) {
		p, by := *old, *old.Preemption
		by.InVain, p.Preemption = true, &by
		l.returnIfInVain(&p)
		l.replace(&p)
	}
}

func (l *Ledger) reprieve(c *Reprieve) Result {
	p := l.Placement(c.Placement)
	if p.IsNoticed() && l.WaiterOf(p) == nil || p.IsStopping() && p.Node == c.Node && p.Gang() == nil {
		l.setPreemption(p.ID, nil)
	}
	return Result{}
}

func (l *Ledger) keep(c *Keep) Result {
	old := l.Placement(c.Placement)
	if old == nil {
		return refuse(Unknown, releasedWords, c.Placement)
	}
	together := l.Together(old)
	switch {
	case slices.ContainsFunc(together, (*Placement).IsStopping):
		return refuse(Conflict, `container %s is being stopped already, and its files stay: see "ddocker why %[1]s"`, old.Name)
	case old.Rests() && (old.Gang() == nil || len(together) == 0):
		return refuse(Conflict, `container %s does not run, so it holds nothing to keep: see "ddocker why %[1]s"`, old.Name)
	}
	for _, m := range together {
		p, kept := *m, Kept{}
		if p.Kept != nil {
			kept = *p.Kept
		}
		if kept.At, kept.Count = l.at.UTC(), kept.Count+1; c.For > 0 {
			kept.Until = later(kept.Until, kept.At.Add(c.For))
		}
		if p.Kept = &kept; p.IsNoticed() && p.Preemption.Reason.NeedsNotice() {
			p.Preemption = nil
		}
		l.replace(&p)
	}
	return Result{Placement: l.Placement(old.ID)}
}
