package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ddocker/protocol"
)

// A job is the placements whose Job has the same name. The cluster starts them, so each has a QueueEntry from its
// reservation on, and always rests when it has ended.

// Job is what a placement has as a member of a job. Like a Placement, it is never modified.
type Job struct {
	Name   string `json:"name"`
	Index  int    `json:"index,omitempty"` // in a sweep, from 1
	Values string `json:"values,omitempty"`
	// Size is the number of members that a sweep is to have, from level 36 on: see [Job.WantedSize].
	Size int `json:"size,omitempty"`
	// Making is how long the create of its container has taken, in whole seconds, if the job has other members.
	Making time.Duration `json:"making,omitempty"`
	// SubmittedAs is set once the job has left that name to a later run: see [RenameJob].
	SubmittedAs string `json:"submittedAs,omitempty"`
	// Shared says that all users may read it: see [ShareJob].
	Shared bool `json:"shared,omitempty"`
	// After has the members of other jobs that must succeed before this one starts, and have not yet.
	After []Dependency `json:"after,omitempty"`
	// Needs has the names of all jobs that it runs after, also of those that have succeeded, until it has run.
	Needs []string `json:"needs,omitempty"`
	// Requires has what it was submitted to run after, until it has run or is unblocked: see [Ledger.settleRequired].
	Requires []Dependency `json:"requires,omitempty"`
	// Blocked is the leader's time since which it is blocked: see [Progress.Blocked]. A gang has it in rank 0.
	Blocked time.Time `json:"blocked,omitzero"`
	// Ran says that it has been started. Until Settles, a start or its holder's report is expected, so it has not ended.
	Ran     bool      `json:"ran,omitempty"`
	Settles time.Time `json:"settles,omitzero"`
	// PortsReleased says that the member has been dormant, and gave back the ports that the cluster had chosen.
	PortsReleased bool `json:"portsReleased,omitempty"`
	// GivenUp has the indexes of the other members that were given up, and have not succeeded since.
	GivenUp []int `json:"givenUp,omitempty"`
	// Retries is how often it is put back in the queue after a failure, and Retried how often it was.
	Retries int `json:"retries,omitempty"`
	Retried int `json:"retried,omitempty"`
	// TimeLimit is how long it may run, or 0. Spent is how much of that it had used before its latest preemption or move.
	TimeLimit time.Duration `json:"timeLimit,omitempty"`
	Spent     time.Duration `json:"spent,omitempty"`
	// Parallel is how many members may have a place at once; 0 for any number.
	Parallel int `json:"parallel,omitempty"`
	// Body is that of its create. With it another host can make the container while its own is down. It is
	// empty once the container has run, and if it may have a secret.
	Body string `json:"body,omitempty"`
	// Starts counts its starts from the queue, or the launched rounds of its gang, from level 22 on. Its container may know of fewer.
	Starts int `json:"starts,omitempty"`
	// Setup is that of its present or last run, from level 34 on: see [Ledger.SetupOf].
	Setup *RunSetup `json:"setup,omitempty"`
	// Attempts are its latest starts, from level 36 on: see [Ledger.AttemptsOf]. Unlisted is how long the earlier ones have run.
	Attempts []protocol.Attempt `json:"attempts,omitempty"`
	Unlisted time.Duration      `json:"unlisted,omitempty"`
	// Code is set once it has got new code: see [Recode].
	Code *NewCode `json:"code,omitempty"`
	// Resizes counts the changes of its size by [UpdateJob]. Its container may still have an earlier size.
	Resizes int `json:"resizes,omitempty"`
	// Gang is set if all members run at once, each on a host of its own. Index is then the rank plus one.
	Gang *Gang `json:"gang,omitempty"`
	// Output is set if the job's results become a dataset.
	Output *JobOutput `json:"output,omitempty"`
	// Upstream has the jobs with outputs that it runs after, also indirectly: one for each dataset. The ledger sets it.
	Upstream []Producer `json:"upstream,omitempty"`
}

// End is how the last run of a container has ended.
type End struct {
	Code  int       `json:"code,omitempty"`
	Cause Cause     `json:"cause,omitempty"`
	At    time.Time `json:"at"`
	// Starved says that the kernel has killed a process of a job's member at the memory limit, although the code is 0. Only
	// ends from before level 36 have it, which count as successes. Later ones have CauseMemory.
	Starved bool  `json:"starved,omitempty"`
	Peak    Peak  `json:"peak,omitzero"`  // of a job's member
	Work    *Work `json:"work,omitempty"` // likewise
	// FullDisk is the name of the host if its disk was full when the run failed. The ledger sets it: see [Ledger.BlameDisk].
	FullDisk string `json:"fullDisk,omitempty"`
	// Limit is the job's TimeLimit, and Spent how much of it is used with this run, by the holder's clock.
	Limit time.Duration `json:"limit,omitempty"`
	Spent time.Duration `json:"spent,omitempty"`
}

// Peak is the most that a run has used, in bytes. A figure is 0 if it is unknown.
type Peak struct {
	Memory    int64 `json:"memory,omitempty"`
	GPUMemory int64 `json:"gpuMemory,omitempty"`
}

// Cause is why a run has failed, beyond its exit code.
type Cause string

// The causes.
const (
	CauseMemory Cause = "memory" // the kernel has killed one of its processes for memory; the code may be 0
	CauseGPU    Cause = "gpu"    // one of its GPUs was lost, or has had a fatal error
	CauseEngine Cause = "engine" // its engine has ended it, or has forgotten its start; the code may be 0
	CauseGang   Cause = "gang"   // its gang's round was ending already
	// CausePreempted says that it has been preempted for another container. The code may be 0.
	CausePreempted Cause = "preempted"
	// CauseTimeLimit says that it was stopped at its job's TimeLimit. The code may be 0.
	CauseTimeLimit Cause = "time-limit"
	// CauseShare says that it was stopped for more GPU memory than its share: see [Excess]. The code may be 0.
	CauseShare Cause = "share"
)

// Succeeded reports whether the container has ended by itself with the code 0, and is not to run again. The
// members of a gang succeed together.
func (p *Placement) Succeeded() bool {
	if g := p.Gang(); g != nil {
		return g.Phase == "" && g.Outcome != nil && g.Outcome.Kind == OutcomeDone
	}
	return p.State() == StateResting && p.End != nil && p.End.Code == 0 && p.End.Cause == "" && !p.Stopped
}

// LacksEnd reports whether a job rests, and nothing says why. If it has run, it has lost its place while it was lost
// with its host, and its holder must tell how it has ended.
func (p *Placement) LacksEnd() bool {
	return p.State() == StateResting && p.Job != nil && p.End == nil && p.Why == "" && !p.Stopped
}

// IsPortable reports whether another host can make the container without asking the one that has it.
func (p *Placement) IsPortable() bool { return p.Job != nil && p.Job.Body != "" }

// NeedsItsHost reports whether the container can get a place only while its host answers. A create must end there first.
func (p *Placement) NeedsItsHost() bool { return !p.IsPortable() || !p.IsMade() }

// Jobs returns the members of all jobs by the jobs' names, sorted by index. It decodes all dormant members.
func (l *Ledger) Jobs() map[string][]*Placement {
	jobs := map[string][]*Placement{}
	for _, p := range l.placements {
		if p.Job != nil {
			jobs[p.Job.Name] = append(jobs[p.Job.Name], p)
		}
	}
	for m := range l.packed.on("") {
		jobs[m.job.name] = append(jobs[m.job.name], m.decode())
	}
	for _, members := range jobs {
		slices.SortFunc(members, byIndex)
	}
	return jobs
}

// Members returns the members of one job, sorted by index.
func (l *Ledger) Members(job string) []*Placement {
	members := l.listUnder(&l.members, job)
	for m := range l.packed.membersOf(job) {
		members = append(members, m.decode())
	}
	slices.SortFunc(members, byIndex)
	return members
}

// firstMember returns the member of a job with the lowest ID, or nil.
func (l *Ledger) firstMember(job string) *Placement {
	lowest := cmp.Or(l.members.ids[job]...)
	for m := range l.packed.membersOf(job) {
		if id := m.identify().id; lowest == "" || id < lowest {
			lowest = id
		}
	}
	return l.Placement(lowest)
}

func byIndex(a, b *Placement) int {
	return cmp.Or(cmp.Compare(a.Job.Index, b.Job.Index), cmp.Compare(a.ID, b.ID))
}

// admitJob returns the Job of a reservation's placement, or nil if it is no member of one.
func (l *Ledger) admitJob(c *Reserve) (*Job, *Refusal) {
	if c.Job == nil {
		return nil, nil
	}
	members := l.Members(c.Job.Name)
	for _, p := range members {
		if p.Owner != c.Owner || p.Job.Index == c.Job.Index || (p.Job.Index == 0) != (c.Job.Index == 0) || p.Gang().terms() != c.Job.Gang.terms() {
			return nil, refuse(Conflict, "the name of job %s is in use: choose another one", c.Job.Name).Refusal
		}
	}
	job := *c.Job
	if job.Gang != nil {
		if job.Gang = new(job.Gang.terms()); job.Index < 1 || job.Index > job.Gang.Size || !c.Wait {
			return nil, refuse(Invalid, "a member of job %s needs an index from 1 to %d, and must wait", job.Name, job.Gang.Size).Refusal
		}
	}
	if len(members) > 0 { // a client may tell it only with the first member
		job.Size = cmp.Or(job.Size, members[0].Job.Size)
	}
	job.After, job.Requires, job.GivenUp = nil, nil, nil
	job.Shared = cmp.Or(l.withLost(job.Name, c.Owner, members)...).IsShared()
	if refusal := l.admitAfter(&job, c.Job.After, c.Owner); refusal != nil {
		return nil, refusal
	}
	job = *l.awaitOutputs(&Placement{Owner: c.Owner, Job: &job, Data: c.Data})
	job.Upstream = l.listUpstream(c.Job.After, c.Owner)
	if refusal := l.admitOutput(&job, c.Owner); refusal != nil {
		return nil, refusal
	}
	return &job, nil
}

// rankMember returns the rank of a new member in the queue. Clients create several at once, but they run by their indexes.
func (l *Ledger) rankMember(job *Job, rank time.Time) time.Time {
	for _, p := range l.Members(job.Name) {
		if !p.Waits() || p.QueueEntry.Stays {
			continue
		}
		beside := p.QueueEntry.Rank.Add(time.Duration(job.Index - p.Job.Index))
		if p.Job.Index > job.Index {
			return beside
		}
		// In old logs, the members of one batch were queued in any order.
		if beside.After(rank) && !l.replaysBelow(28) { // raft gives all entries of a batch the same time
			rank = beside
		}
	}
	return rank
}

// withLost adds the members of a job that were lost with their hosts, unless others have taken their indexes.
func (l *Ledger) withLost(job, owner string, members []*Placement) []*Placement {
	for i := range l.lost {
		p := &l.lost[i].Placement
		if !l.lost[i].Quiet && p.Job != nil && p.Job.Name == job && p.Owner == owner && !slices.ContainsFunc(members, func(m *Placement) bool { return m.Job.Index == p.Job.Index }) {
			members = append(members, p)
		}
	}
	return members
}

// findJobTwin returns the member that has taken the index of one that is back, or nil. A job has each index only once.
func (l *Ledger) findJobTwin(p *Placement) *Placement {
	// In old logs, a job could have an index twice.
	if p.Job == nil || p.Gang() != nil || l.replaysBelow(22) {
		return nil
	}
	for _, m := range l.Members(p.Job.Name) {
		if m.ID != p.ID && m.Owner == p.Owner && m.Job.Index == p.Job.Index && m.Gang() == nil {
			return m
		}
	}
	return nil
}

// endJob decides what follows when a member has ended: it waits in the queue again, or those that wait for it
// remember its success, which so outlives its removal. P is about to replace the member's placement.
func (l *Ledger) endJob(p *Placement) {
	// A short run ends before its beginning is recorded. Otherwise the beginning counts, because a GPU may be gone by now.
	if l.Placement(p.ID).Dispatched() || p.Job.Setup == nil {
		l.noteSetup(p, p.Place())
	}

	l.noteRun(p)
	if p.Gang() != nil {
		endMember(p)
	}
	l.endAttempt(p, p.End, p.End.Cause)

	if p.Gang() != nil {
		return // its round decides
	} else if p.Succeeded() {
		l.noteSuccess(p)
	} else if p.WasPreempted() || p.HasTimedOut() || p.HasOutgrown() {
		return // it uses no retry
	} else if job := *p.Job; !p.Stopped && job.Retried < job.Retries && !l.IsRemoved(p.Owner) {
		job.Retried, job.Spent = job.Retried+1, 0
		p.Job, p.QueueEntry = &job, &QueueEntry{Since: l.at.UTC(), Rank: l.at.UTC(), Stays: true}
	}
}

func (l *Ledger) noteSuccess(done *Placement) {
	l.changeJobs(term{termAwaited, done.Job.Name}, func(p *Placement) *Job { return p.jobAfter(done) })
}

// noteGivenUp makes the other members of a sweep remember that one was given up. Unlike a removed one, it may have a backup.
func (l *Ledger) noteGivenUp(gone *Placement) {
	if gone.Job == nil || gone.Gang() != nil || gone.Succeeded() {
		return
	}
	l.changeJobs(term{termJob, gone.Job.Name}, func(p *Placement) *Job {
		isPeer := p.Job != nil && p.Job.Name == gone.Job.Name && p.Owner == gone.Owner && p.Job.Index != gone.Job.Index
		if !isPeer || slices.Contains(p.Job.GivenUp, gone.Job.Index) {
			return p.Job
		}
		job := *p.Job
		job.GivenUp = append(slices.Clip(job.GivenUp), gone.Job.Index)
		return &job
	})
}

// noteLostGivenUp is noteGivenUp for a lost placement that is still listed, if there is one.
func (l *Ledger) noteLostGivenUp(placement string) {
	// In old logs, a sweep forgot its lost members.
	if lost := l.findLost(placement); lost != nil && !lost.Quiet && !l.replaysBelow(20) {
		l.noteGivenUp(&lost.Placement)
		if lost.Placement.Job != nil {
			l.thinned = append(l.thinned, lost.Placement.jobKey())
		}
	}
}

// ListGivenUp returns the sorted indexes that a job's members lack because they were given up.
func ListGivenUp(members []*Placement) []int {
	lacking := map[int]bool{}
	for _, p := range members {
		for _, index := range p.Job.GivenUp {
			lacking[index] = true
		}
	}
	for _, p := range members {
		delete(lacking, p.Job.Index)
	}
	return slices.Sorted(maps.Keys(lacking))
}

// changeJobs gives each placement, also a lost one, the Job that next returns for it. That is its own if nothing changes.
// Of the packed members, only those with the term are asked.
func (l *Ledger) changeJobs(packed term, next func(*Placement) *Job) {
	var changed []*Placement
	for _, p := range l.unpackedAnd(packed) {
		if job := next(p); job != p.Job {
			now := *p
			now.Job = job
			changed = append(changed, &now)
		}
	}
	slices.SortFunc(changed, byIndex)
	for _, p := range changed {
		l.replace(p)
	}
	for i := range l.lost {
		p := &l.lost[i].Placement
		if job := next(p); job != p.Job {
			l.changeLost(p.ID, func(lost *LostEntry) { lost.Placement.Job = job })
		}
	}
}

// jobAfter returns the placement's Job as it is after the success of another. It is the same if nothing changes.
func (p *Placement) jobAfter(done *Placement) *Job {
	if p.Job == nil || p.Owner != done.Owner {
		return p.Job
	}
	if p.Job.Name == done.Job.Name && slices.Contains(p.Job.GivenUp, done.Job.Index) {
		job := *p.Job
		job.GivenUp = slices.Concat(except(job.GivenUp, func(i *int) bool { return *i == done.Job.Index })) // nil if it is empty, as after a snapshot
		return &job
	}
	awaits := func(d Dependency) bool { return d.Job == done.Job.Name && slices.Contains(d.Indexes, done.Job.Index) }
	if !slices.ContainsFunc(p.Job.After, awaits) {
		return p.Job
	}
	job := *p.Job
	job.After = slices.Clone(job.After)
	for i, d := range job.After {
		if awaits(d) {
			job.After[i].Indexes = except(d.Indexes, func(i *int) bool { return *i == done.Job.Index })
		}
	}
	if job.After = except(job.After, func(d *Dependency) bool { return len(d.Indexes) == 0 }); len(job.After) == 0 {
		job.After = nil
	}
	return &job
}

// changeJob gives a copy of a placement a changed Job, if it has one.
func (p *Placement) changeJob(change func(*Job)) {
	if p.Job != nil {
		job := *p.Job
		change(&job)
		p.Job = &job
	}
}

// QueueBlocker is why a container gets no place, even if there is free capacity.
type QueueBlocker uint8

// The blockers.
const (
	QueueBlockerNone     QueueBlocker = iota
	QueueBlockerAfter                 // see Job.After and DataMount.NeedsWhole
	QueueBlockerParallel              // see Job.Parallel
	QueueBlockerPeers                 // not all members of its gang are made and wait
	QueueBlockerLimit                 // its owner's hard limit: see Gate.CheckHardLimit
)

// Gate tells the blockers of many placements. It is valid as long as its ledger does not change.
type Gate struct {
	ledger *Ledger
	placed map[string]int         // how many members have a place or an earmark, by job; nil until it is needed
	exempt map[string]*exemptGPUs // by owner; filled as needed

	now      time.Time
	progress *Progress // nil until it is needed
}

// Gate returns a Gate for the present state.
func (l *Ledger) Gate() *Gate { return l.GateAt(l.at) }

// GateAt is Gate for a time after the latest entry.
func (l *Ledger) GateAt(now time.Time) *Gate { return &Gate{ledger: l, now: now} }

// Blocker returns what keeps a placement without a place from getting one.
func (g *Gate) Blocker(p *Placement) QueueBlocker {
	switch {
	case g.CheckHardLimit(p) != nil:
		return QueueBlockerLimit
	case g.ledger.PartialInput(p) != nil:
		return QueueBlockerAfter
	case p.Job == nil:
	case p.Gang() != nil && !isWhole(g.ledger.Peers(p)):
		return QueueBlockerPeers
	case len(p.Job.After) > 0 && g.isHeldBack(p):
		return QueueBlockerAfter
	case p.Gang() != nil:
	case p.IsEarmarked() && p.Job.Parallel > 0 && g.counts()[p.Job.Name] == p.Job.Parallel: // it is counted itself
	case p.Job.Parallel > 0 && g.counts()[p.Job.Name] >= p.Job.Parallel:
		return QueueBlockerParallel
	}
	return QueueBlockerNone
}

// isHeldBack reports whether a member that has dependencies must wait for them.
func (g *Gate) isHeldBack(p *Placement) bool {
	if slices.ContainsFunc(p.Job.After, func(d Dependency) bool { return !d.Any }) {
		return true
	}
	w := g.judge(p)
	return len(w.awaited) > 0 || w.blocked != nil
}

// Awaited returns the jobs that hold a member back and are under way, by the log alone, which does not know of silent machines.
func (g *Gate) Awaited(p *Placement) []string { return g.judge(p).awaited }

func (g *Gate) judge(p *Placement) wait {
	if g.progress == nil {
		g.progress = g.ledger.Progress(g.now, nil)
	}
	return g.progress.judge(p)
}

// pass counts a placement as if it had its place.
func (g *Gate) pass(p *Placement) {
	if p.Job != nil && p.Job.Parallel > 0 && !p.IsEarmarked() {
		g.counts()[p.Job.Name]++
	}
	if g.ledger.hasHardLimit(p) && !p.IsEarmarked() {
		g.exemptOf(p.CountsFor()).promised += g.ledger.countWanted(p)
	}
}

func (g *Gate) counts() map[string]int {
	if g.placed == nil {
		g.placed = map[string]int{}
		for _, p := range g.ledger.placements {
			if p.Job != nil && (!p.Rests() || p.IsEarmarked() || p.WillRun()) {
				g.placed[p.Job.Name]++
			}
		}
	}
	return g.placed
}

// hasQueueForSlots reports whether a job, which may be nil, runs only some members at once and has one in the queue. A new
// member must not pass that one.
func (l *Ledger) hasQueueForSlots(job *Job) bool {
	return job != nil && job.Parallel > 0 && slices.ContainsFunc(l.Members(job.Name), (*Placement).Waits)
}

// refuseBlocked refuses a place for a placement that has a blocker, or would have one if those before it had their places.
// The hard limit is left to the check of the grant, which is exact.
func (l *Ledger) refuseBlocked(p *Placement, before map[string]*ahead) *Refusal {
	gate := l.Gate()
	for _, capacity := range before {
		for _, other := range capacity.who {
			gate.pass(other)
		}
	}
	if blocker := gate.Blocker(p); blocker == QueueBlockerNone || blocker == QueueBlockerLimit {
		return nil
	}
	r := refuse(Full, `container %s must wait for other jobs: see "ddocker why %s"`, p.Name, p.Name).Refusal
	r.Prospect = Later
	return r
}
