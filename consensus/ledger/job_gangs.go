package ledger

import (
	"cmp"
	"slices"
	"time"
)

// A gang is a job whose members run at the same time, each on a host of its own. One Dispatch gives all their places, and
// so begins a round. After every entry that touches a member, settleGang restores the rule: a gang holds all its places
// or none, unless its round is ending or members have finished.

// Gang is what a Job has if its members run together. Like a Job, it is never modified.
type Gang struct {
	Size    int         `json:"size"`
	Network GangNetwork `json:"network,omitempty"`
	// MPI says that the round is over when rank 0 has ended. RDMA says that its hosts need an active port.
	MPI  bool `json:"mpi,omitempty"`
	RDMA bool `json:"rdma,omitempty"`
	// EndsWithRank0 is like MPI, but the other members run the command too, and may finish earlier.
	EndsWithRank0 bool `json:"rank0,omitempty"`

	// The fields above are the same for all members. A Reserve does not set those below.

	Phase Phase `json:"phase,omitempty"`
	// Started is when the container was last started before it was ready, as its engine writes it. With it the holder
	// starts it once in a round, also after a crash.
	Started string `json:"started,omitempty"`
	// Bound says that the member may have run, and so stays on its host.
	Bound bool `json:"bound,omitempty"`
	// Outcome is why the round ends, or why the gang rests. All members have the same.
	Outcome *Outcome `json:"outcome,omitempty"`
}

// GangNetwork is how the members of a gang reach each other. It is empty for networks of the user.
type GangNetwork string

// The networks of gangs.
const (
	GangOwnNetwork  GangNetwork = "own"  // see JobNetwork
	GangHostNetwork GangNetwork = "host" // the last port of each member's request is reserved for the gang
)

// Phase is how far a member has come in a round. It is empty between rounds.
type Phase string

// The phases. No member starts before PhaseLaunched, so until then the ledger may take all places back at once.
const (
	PhaseDispatched Phase = "called"
	PhaseReady      Phase = "ready"    // its holder has the container, the image and the network
	PhaseLaunched   Phase = "launched" // all members are ready
	PhaseBegun      Phase = "begun"    // its holder has started it
)

// Outcome is the first thing that has ended a round.
type Outcome struct {
	Kind OutcomeKind `json:"kind"`
	// Rank is that of the member to which it happened.
	Rank int `json:"rank,omitempty"`
	// Grace is how many seconds the members have until they are killed, if a user has said so. -1 is no limit.
	Grace *int `json:"grace,omitempty"`
}

// OutcomeKind says what has ended a round.
type OutcomeKind string

// The kinds of outcomes.
const (
	OutcomeDone    OutcomeKind = "done"
	OutcomeFailed  OutcomeKind = "failed"  // the member has failed, or could not start
	OutcomeGone    OutcomeKind = "gone"    // it was removed, or lost with its host
	OutcomeSilent  OutcomeKind = "silent"  // its machine does not answer
	OutcomeStopped OutcomeKind = "stopped" // by a user
	OutcomeAgain   OutcomeKind = "again"   // the member could not start yet: the gang returns to its place in the queue
	// OutcomePreempted says that the gang is preempted for another container, and then waits in the queue again.
	OutcomePreempted OutcomeKind = "preempted"
	// OutcomeExpired says that the member has reached the time limit. All that still ran have failed, and use no retry.
	OutcomeExpired OutcomeKind = "expired"
)

// Ready says that a member can start. Only the holder sends it.
type Ready struct {
	Placement string    `json:"placement"`
	Node      string    `json:"node"`
	Run       uint64    `json:"run,omitempty"` // tells the round
	Woke      time.Time `json:"woke"`          // as in Rest
	Started   string    `json:"started,omitempty"`
}

// Halt ends the round of a gang because of one member, unless that has an outcome already. With OutcomeStopped it
// is a [Stop] below level 17, and names no run.
type Halt struct {
	Placement string      `json:"placement"`
	Run       uint64      `json:"run,omitempty"` // that member's
	Woke      time.Time   `json:"woke,omitzero"` // as in Rest
	Kind      OutcomeKind `json:"kind"`
	Grace     *int        `json:"grace,omitempty"`
}

// IsOf reports whether the halt means the present round of the member that it names.
func (c *Halt) IsOf(p *Placement) bool { return p != nil && p.isRun(c.Run, c.Woke) }

// Gang returns the placement's Gang, or nil. P may be nil.
func (p *Placement) Gang() *Gang {
	if p == nil || p.Job == nil {
		return nil
	}
	return p.Job.Gang
}

// Rank returns the number of a gang's member, from 0.
func (p *Placement) Rank() int { return p.Job.Index - 1 }

// OnHostNetwork reports whether the placement is a gang's member whose port is only reserved, not published.
func (p *Placement) OnHostNetwork() bool {
	return p.Gang() != nil && p.Gang().Network == GangHostNetwork
}

// IsLaunched reports whether the member may run in the present round.
func (g *Gang) IsLaunched() bool { return g.Phase == PhaseLaunched || g.Phase == PhaseBegun }

// HasFinished reports whether a gang's member has ended by itself with the code 0. Its gang may still fail.
func (p *Placement) HasFinished() bool {
	return p.Rests() && p.End != nil && p.End.Code == 0 && p.End.Cause == ""
}

// Peers returns the members of the placement's gang, sorted by rank. It returns none if it has no gang.
func (l *Ledger) Peers(p *Placement) []*Placement {
	if p.Gang() == nil {
		return nil
	}
	return l.gangMembers(p.Job.Name)
}

func (l *Ledger) gangMembers(job string) []*Placement {
	members := l.packed.list(term{termGang, job})
	for id := range l.gangs[job] {
		members = append(members, l.Placement(id))
	}
	slices.SortFunc(members, byIndex)
	return members
}

// GangNamed returns the first member of the gang with this name, or nil. A container of that name comes first,
// but not one whose ID only begins so.
func (l *Ledger) GangNamed(name string) *Placement {
	members := l.gangMembers(name)
	if len(members) == 0 {
		return nil
	}
	if t, refusal := l.Resolve(name); refusal == nil && (t.Name == name || t.Container == name) {
		return nil
	}
	return members[0]
}

// GangsOn returns the node's members of gangs that have their places, in no order.
func (l *Ledger) GangsOn(node string) []*Placement {
	if len(l.gangs) == 0 {
		return nil
	}
	return l.SelectOn(node, func(p *Placement) bool { return p.Gang() != nil && !p.Rests() })
}

// HasRound reports whether the members of a gang are in a round.
func HasRound(members []*Placement) bool {
	return slices.ContainsFunc(members, func(p *Placement) bool { return p.Gang().Phase != "" || !p.Rests() })
}

// MissingRank returns the lowest rank that the members of a gang lack, or -1.
func MissingRank(members []*Placement) int {
	for rank := range members[0].Gang().Size {
		if rank == len(members) || members[rank].Rank() != rank {
			return rank
		}
	}
	return -1
}

// noteMember keeps the indexes of jobs and gangs, after a placement was added, changed or released.
func (l *Ledger) noteMember(p *Placement) {
	if p.Job == nil {
		return
	}
	name := p.Job.Name
	l.jobsChanged, l.touchedMembers = true, append(l.touchedMembers, p.ID)
	if p.Job.hasPipeline() {
		l.touchedPipelines = append(l.touchedPipelines, name)
	}
	if p.Gang() != nil {
		l.touched = append(l.touched, name)
	}

	l.indexMember(p)
	if !l.HasPlacement(p.ID) {
		l.noteMemberGone(p)
	}
}

// indexMember lists a member in the indexes of jobs and gangs, unless it is released or packed.
func (l *Ledger) indexMember(p *Placement) {
	name := p.Job.Name
	if l.placements[p.ID] == nil {
		l.members.set(p.ID)
	} else if l.members.keys[p.ID] == nil { // a member never changes its job
		l.members.set(p.ID, name)
	}
	if p.Gang() == nil {
		return
	}
	if l.gangs[name] == nil {
		l.gangs[name] = map[string]bool{}
	}
	if l.gangs[name][p.ID] = true; l.placements[p.ID] == nil {
		delete(l.gangs[name], p.ID)
	}
	if len(l.gangs[name]) == 0 {
		delete(l.gangs, name)
	}
}

// changeMember replaces a member by a changed copy.
func (l *Ledger) changeMember(id string, change func(*Placement, *Gang)) {
	p := *l.Placement(id)
	job, gang := *p.Job, *p.Job.Gang
	p.Job, job.Gang = &job, &gang
	change(&p, &gang)
	l.replace(&p)
}

func (l *Ledger) changeGang(job string, change func(*Placement, *Gang)) {
	for _, p := range l.gangMembers(job) {
		l.changeMember(p.ID, change)
	}
}

// terms returns the part of a gang that all members share, or the zero value for nil.
func (g *Gang) terms() Gang {
	if g == nil {
		return Gang{}
	}
	return Gang{Size: g.Size, Network: g.Network, MPI: g.MPI, RDMA: g.RDMA, EndsWithRank0: g.EndsWithRank0}
}

// fitsGang reports whether a returning member still belongs to the job that has its name.
func (l *Ledger) fitsGang(p *Placement) bool {
	return !slices.ContainsFunc(l.Members(p.Job.Name), func(q *Placement) bool {
		return q.Owner != p.Owner || q.Job.Index == p.Job.Index || q.Gang().terms() != p.Gang().terms()
	})
}

func (l *Ledger) markReady(c *Ready) Result {
	if p := l.Placement(c.Placement); p.Dispatched() && p.IsMade() && p.Node == c.Node && p.isRun(c.Run, c.Woke) && p.Gang() != nil && p.Gang().Phase == PhaseDispatched {
		l.changeMember(p.ID, func(_ *Placement, g *Gang) { g.Phase, g.Started = PhaseReady, c.Started })
	}
	return Result{}
}

func (l *Ledger) halt(c *Halt) Result {
	p := l.Placement(c.Placement)
	g := p.Gang()
	switch {
	case g == nil:
		return refuse(Unknown, releasedWords, c.Placement)
	case c.Kind == OutcomeStopped:
		l.changeGang(p.Job.Name, func(p *Placement, g *Gang) {
			if p.Stopped = !p.Succeeded(); g.IsLaunched() {
				p.Start, p.Clients = "", 0 // the next start is a new one
			}
		})
	case g.Phase == "" || !c.IsOf(p):
		return Result{}
	case c.Kind == OutcomeAgain && !g.IsLaunched():
		l.changeMember(p.ID, func(p *Placement, _ *Gang) { p.noteTry(p.Node, l.at) })
	case !slices.Contains([]OutcomeKind{OutcomeFailed, OutcomeSilent, OutcomeExpired}, c.Kind) || !g.IsLaunched():
		return Result{}
	}
	if g.Outcome == nil {
		l.setOutcome(p.Job.Name, &Outcome{c.Kind, p.Rank(), c.Grace})
	}
	return Result{}
}

func (l *Ledger) setOutcome(job string, outcome *Outcome) {
	l.changeGang(job, func(_ *Placement, g *Gang) { g.Outcome = outcome })
}

// wakeGang puts a gang in the queue. No member gets a place by itself.
func (l *Ledger) wakeGang(p *Placement, c *Wake) Result {
	if !c.Wait {
		return Result{Refusal: &Refusal{Code: Full, Prospect: Later, Message: "container " + p.Name + " starts only with the other members of job " + p.Job.Name}}
	}
	if refusal := l.checkGangJoin(p); refusal != nil {
		return Result{Refusal: refusal}
	}

	l.changeGang(p.Job.Name, func(p *Placement, _ *Gang) {
		p.Why, p.Stopped, p.Start, p.Preemption = "", false, "", nil
		p.Job.beginAgain()
		l.beginRun(p)
	})
	l.enqueueGang(p.Job.Name, QueueEntry{Since: l.at.UTC(), Rank: l.at.UTC()})
	l.changeMember(p.ID, func(p *Placement, _ *Gang) { p.Start = c.Start })
	return Result{Placement: l.Placement(p.ID)}
}

// checkGangJoin refuses a place in the queue to a gang unless all its members exist and rest.
func (l *Ledger) checkGangJoin(p *Placement) *Refusal {
	members := l.Peers(p)
	switch missing := MissingRank(members); {
	case HasRound(members):
		return refuse(Conflict, `container %s starts only with the other members of job %s, and some still run: see "ddocker jobs %[2]s"`, p.Name, p.Job.Name).Refusal
	case missing >= 0:
		return refuse(Conflict, `job %s is missing its member of rank %d: repeat "ddocker submit" with --name %[1]s to add it`, p.Job.Name, missing).Refusal
	}
	return nil
}

// enqueueGang gives a queue entry to all members, which must rest.
func (l *Ledger) enqueueGang(job string, entry QueueEntry) {
	l.changeGang(job, func(p *Placement, g *Gang) {
		p.QueueEntry, p.End, g.Outcome = &QueueEntry{Since: entry.Since, Rank: entry.Rank, First: entry.First, Stays: g.Bound}, nil, nil
	})
}

// endMember notes that a member has run. P is about to replace its placement.
func endMember(p *Placement) {
	gang := *p.Gang()
	gang.Phase = PhaseBegun
	p.changeJob(func(job *Job) { job.Gang = &gang })
	if o, end := gang.Outcome, *p.End; o != nil && o.Kind == OutcomeExpired {
		end.Cause = CauseTimeLimit
		p.End = &end
	} else if o != nil && (o.Rank != p.Rank() || o.Kind == OutcomeStopped) && (end.Code != 0 || end.Cause != "") && !slices.Contains([]Cause{CauseMemory, CauseGPU, CausePreempted, CauseShare}, end.Cause) {
		end.Cause = CauseGang
		p.End = &end
	}
}

// settleGangs settles the gangs that the entry has touched.
func (l *Ledger) settleGangs(result *Result) {
	if len(l.touched) == 0 {
		return
	}
	for _, job := range slices.Compact(slices.Sorted(slices.Values(l.touched))) {
		l.settleGang(job)
	}
	if result.Placement.Gang() != nil {
		result.Placement = l.Placement(result.Placement.ID)
	}
}

func (l *Ledger) settleGang(job string) {
	members := l.gangMembers(job)
	for _, p := range members {
		if p.State() == StateHolding && p.Gang().Phase != PhaseBegun {
			l.changeMember(p.ID, func(p *Placement, g *Gang) { p.End, g.Phase, g.Bound = nil, PhaseBegun, true })
		}
	}
	members = l.gangMembers(job)
	switch {
	case slices.ContainsFunc(members, func(p *Placement) bool { return p.Gang().IsLaunched() }):
		l.settleLaunched(job, members)
	case HasRound(members):
		l.settleDispatched(job, members)
	}
	if members = l.gangMembers(job); !HasRound(members) {
		l.changeGang(job, l.leaveJobNetwork)
		l.dropJobNetwork(job)
		l.settleIdle(job, l.gangMembers(job))
	}
}

// sharedOutcome returns the outcome that a member has, or that follows from a stop, or nil. A member that was lost
// may not have it yet.
func sharedOutcome(members []*Placement) *Outcome {
	for _, p := range members {
		if o := p.Gang().Outcome; o != nil {
			return o
		}
	}
	if at := slices.IndexFunc(members, isStopped); at >= 0 {
		return &Outcome{Kind: OutcomeStopped, Rank: members[at].Rank()}
	}
	return nil
}

func isStopped(p *Placement) bool { return p.Stopped }

// settleDispatched launches a round when all members are ready, and calls it off as soon as one will not be.
func (l *Ledger) settleDispatched(job string, members []*Placement) {
	outcome := sharedOutcome(members)
	if outcome == nil && MissingRank(members) < 0 && !slices.ContainsFunc(members, func(p *Placement) bool { return !p.Dispatched() }) {
		if !slices.ContainsFunc(members, func(p *Placement) bool { return p.Gang().Phase != PhaseReady }) {
			l.changeGang(job, func(p *Placement, g *Gang) {
				// In old logs, starts were not counted.
				if g.Phase, g.Bound = PhaseLaunched, true; !l.replaysBelow(22) {
					p.Job.Starts++
				}
			})
		}
		return
	}
	if outcome != nil && outcome.Kind == OutcomeAgain {
		outcome = nil
	}
	for _, p := range members {
		switch {
		case l.mayReturn(p):
			l.sendBack(p, &Rest{})
		case !p.Rests():
			l.publish(p)
			l.replace(p.resting())
			l.putNode(l.nodes[p.Node])
		}
		l.changeMember(p.ID, func(now *Placement, g *Gang) { now.QueueEntry, g.Phase, g.Outcome = p.QueueEntry, "", outcome })
	}
}

// settleLaunched gives a round its outcome, and closes it when no member has a place any more.
func (l *Ledger) settleLaunched(job string, members []*Placement) {
	outcome := cmp.Or(sharedOutcome(members), l.findOutcome(members))
	if outcome == nil {
		return
	}

	// Ray's workers fail a minute after their head has ended, and their ends may be recorded first. A rank 0 that was told to
	// stop has a cause in its end, or is marked as stopped, so no clocks need be compared.
	head := members[0]
	hasHeadFinished := head.Gang().EndsWithRank0 && head.Rank() == 0 && head.HasFinished() && !head.Stopped
	// In old logs, the end that was recorded first decided.
	if hasHeadFinished && outcome.Kind == OutcomeFailed && outcome.Rank != 0 && !l.replaysBelow(36) {
		outcome = &Outcome{Kind: OutcomeDone}
	}

	// The members that are stopped after rank 0's success tell only with their ends that they have lost a process.
	starved := slices.IndexFunc(members, func(p *Placement) bool { return p.Rests() && p.End != nil && p.End.Cause == CauseMemory })
	// In old logs, that did not count.
	if outcome.Kind == OutcomeDone && starved >= 0 && !l.replaysBelow(36) {
		outcome = &Outcome{Kind: OutcomeFailed, Rank: members[starved].Rank()}
	}

	if l.setOutcome(job, outcome); slices.ContainsFunc(members, func(p *Placement) bool { return !p.Rests() }) {
		return
	}
	l.changeGang(job, func(p *Placement, g *Gang) {
		p.QueueEntry, g.Phase = nil, ""
		if !p.Job.Settles.IsZero() { // the start of ExpectStart can only come now, however long the stop has taken
			l.setSettling(p, settleTime)
		}
	})
	first := members[0]
	retried := slices.MaxFunc(members, func(a, b *Placement) int { return a.Job.Retried - b.Job.Retried }).Job.Retried
	switch {
	case outcome.Kind == OutcomeDone:
		for rank := range first.Gang().Size {
			l.noteSuccess(&Placement{Owner: first.Owner, Job: &Job{Name: job, Index: rank + 1}})
		}
	case outcome.Kind == OutcomeStopped, outcome.Kind == OutcomeExpired, slices.ContainsFunc(members, isStopped), MissingRank(members) >= 0:
	case outcome.Kind == OutcomeAgain && members[outcome.Rank].QueueEntry != nil:
		l.enqueueGang(job, *members[outcome.Rank].QueueEntry)
	case outcome.Kind == OutcomePreempted:
		at := max(0, slices.IndexFunc(members, (*Placement).WasPreempted)) // rank 0 may have finished before
		l.changeGang(job, func(p *Placement, _ *Gang) { p.Preemption = members[at].Preemption })
		l.enqueueGang(job, QueueEntry{Since: l.at.UTC(), Rank: first.Created})
	case retried < first.Job.Retries && !l.IsRemoved(first.Owner) && !slices.ContainsFunc(members, (*Placement).HasOutgrown):
		l.changeGang(job, func(p *Placement, _ *Gang) { p.Job.Retried, p.Job.Spent = retried+1, 0 })
		l.enqueueGang(job, QueueEntry{Since: l.at.UTC(), Rank: l.at.UTC()})
	}
}

// findOutcome returns the outcome that follows from the members of a launched round, or nil if it goes on. It knows only the
// ends that are recorded: settleLaunched corrects the outcome for those that come later.
func (l *Ledger) findOutcome(members []*Placement) *Outcome {
	if rank := MissingRank(members); rank >= 0 {
		return &Outcome{Kind: OutcomeGone, Rank: rank}
	}
	finished := 0
	for _, p := range members {
		switch g := p.Gang(); {
		case !p.Rests():
		case p.HasFinished() && (!g.MPI || p.Rank() == 0):
			if finished++; g.MPI || finished == g.Size || g.EndsWithRank0 && p.Rank() == 0 {
				return &Outcome{Kind: OutcomeDone}
			}
		case p.HasTimedOut():
			return &Outcome{Kind: OutcomeExpired, Rank: p.Rank()}
		case p.Waits() && (g.Size == 1 || l.HasFullDisk(p.Node)): // it could not start, through no fault of its own
			return &Outcome{Kind: OutcomeAgain, Rank: p.Rank()}
		case g.Size > 1 || !p.LacksEnd(): // otherwise its holder is about to tell
			return &Outcome{Kind: OutcomeFailed, Rank: p.Rank()}
		}
	}
	return nil
}

// settleIdle takes all members out of the queue if one has left it.
func (l *Ledger) settleIdle(job string, members []*Placement) {
	outcome := sharedOutcome(members)
	if at := slices.IndexFunc(members, func(p *Placement) bool { return !p.Waits() }); outcome == nil && at >= 0 {
		if outcome = (&Outcome{Kind: OutcomeStopped, Rank: members[at].Rank()}); members[at].Why != "" {
			outcome.Kind = OutcomeFailed
		}
	}
	if outcome != nil {
		l.changeGang(job, func(p *Placement, g *Gang) { p.QueueEntry, g.Outcome = nil, outcome })
	}
}
