package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/protocol"
)

// A member that runs after another job remembers the indexes that have not succeeded yet. Whether those still can is
// derived from their states, so a retry takes a block back by itself.

// Dependency names members of a job. In a [Reserve] it has no indexes, and means all. From level 22 on, Job may be the
// name of one member there.
type Dependency struct {
	Job     string `json:"job"`
	Indexes []int  `json:"indexes,omitempty"`
	// Any says that they need not succeed: the wait is over when each has ended, is gone or is blocked.
	Any bool `json:"any,omitempty"`
}

func (d Dependency) equal(other Dependency) bool {
	return d.Job == other.Job && d.Any == other.Any && slices.Equal(d.Indexes, other.Indexes)
}

// admitAfter sets After and Needs of a new member.
func (l *Ledger) admitAfter(job *Job, wishes []Dependency, owner string) *Refusal {
	for _, wanted := range wishes {
		members := slices.DeleteFunc(l.Members(wanted.Job), func(p *Placement) bool { return p.Owner != owner })
		open := Dependency{Job: wanted.Job, Any: wanted.Any}
		if one := l.placements[l.names[wanted.Job]]; len(members) > 0 {
			members = l.withLost(wanted.Job, owner, members)
			open.Indexes = ListGivenUp(members)
		} else if l.KeepsJobRepairs() && one != nil && one.Job != nil && one.Owner == owner {
			members, open.Job = []*Placement{one}, one.Job.Name
		}
		if len(members) == 0 || open.Job == job.Name {
			return refuse(Invalid, `job %s cannot run after %s: you have no other job of that name, see "ddocker jobs"`, job.Name, wanted.Job).Refusal
		}
		if l.KeepsJobRepairs() {
			if l.runsAfter(open.Job, job.Name, owner, map[string]bool{}) {
				return refuse(Invalid, `job %s cannot run after %s, which waits for a job named %[1]s: choose another name`, job.Name, wanted.Job).Refusal
			}
			job.Needs = append(job.Needs, open.Job)
		}
		for _, p := range members {
			if !p.Succeeded() {
				open.Indexes = append(open.Indexes, p.Job.Index)
			}
		}
		if len(open.Indexes) > 0 {
			job.After = append(job.After, open)
		}
	}
	return nil
}

// runsAfter reports whether an owner's job waits for another one, at any depth.
func (l *Ledger) runsAfter(job, other, owner string, seen map[string]bool) bool {
	if job == other || seen[job] {
		return job == other
	}
	seen[job] = true
	for _, p := range l.placements {
		if p.Job != nil && p.Job.Name == job && p.Owner == owner &&
			slices.ContainsFunc(p.Job.After, func(d Dependency) bool { return l.runsAfter(d.Job, other, owner, seen) }) {
			return true
		}
	}
	return false
}

// wait is what the dependencies of a member come to.
type wait struct {
	of      *Placement
	awaited []string          // the jobs that have members which hold it back, and may still end by themselves
	blocked *protocol.Blocked // without Since
}

// Awaited returns the jobs that hold a member back and are under way.
func (g *Progress) Awaited(p *Placement) []string { return g.judge(p).awaited }

// Blocked says why a queued member cannot start without a user's help. It returns nil for any other placement, also for nil.
func (g *Progress) Blocked(p *Placement) *protocol.Blocked {
	if !p.Waits() || p.Job == nil || g.isLost(p) || g.judge(p).blocked == nil {
		return nil
	}
	b := *g.judge(p).blocked
	b.Since = cmp.Or(p.Job.Blocked, p.Created)
	return &b
}

func (g *Progress) judge(p *Placement) wait {
	w := wait{of: p}
	if len(p.Job.After) == 0 || g.isSettling(p) { // what it runs after may come back a moment later
		for _, d := range p.Job.After {
			w.awaited = append(w.awaited, d.Job)
		}
		return w
	}
	if known := g.waits[p.Job.Name]; known.of != nil && known.of.Owner == p.Owner && slices.EqualFunc(known.of.Job.After, p.Job.After, Dependency.equal) {
		return known
	}
	g.visiting[p.Job.Name] = true
	defer delete(g.visiting, p.Job.Name)
	for _, d := range p.Job.After {
		for _, index := range d.Indexes {
			b := g.findObstacle(d.Job, p.Owner, index)
			if b == nil && !slices.Contains(w.awaited, d.Job) {
				w.awaited = append(w.awaited, d.Job)
			}
			if !d.Any {
				w.blocked = cmp.Or(w.blocked, b)
			}
		}
	}
	g.waits[p.Job.Name] = w
	return w
}

// roster is the members of a job for one owner: that user's, also lost ones, and those that were given to other users.
type roster struct {
	all     []*Placement
	byIndex map[int]*Placement
	givenUp []int
	speaker *Placement // of a gang: see chooseSpeaker
}

func (g *Progress) rosterOf(job, owner string) *roster {
	key := [2]string{job, owner}
	if r := g.rosters[key]; r != nil {
		return r
	}
	all := g.ledger.withLost(job, owner, g.ledger.Members(job))
	r := &roster{all: slices.DeleteFunc(all, func(p *Placement) bool { return p.Owner != owner && p.Given.IsZero() }), byIndex: map[int]*Placement{}}
	for _, p := range r.all {
		r.byIndex[p.Job.Index] = p
	}
	if r.givenUp = ListGivenUp(r.all); len(r.all) > 0 && r.all[0].Gang() != nil {
		r.speaker = g.chooseSpeaker(r.all, owner)
	}
	g.rosters[key] = r
	return r
}

// findObstacle says why a member of an owner's job will not succeed by itself, or returns nil if it may.
func (g *Progress) findObstacle(job, owner string, index int) *protocol.Blocked {
	members := g.rosterOf(job, owner)
	b := &protocol.Blocked{Cause: job, Job: job, Fate: protocol.FateRemoved}
	if len(members.all) == 0 {
		return b
	}
	p := members.speaker
	if members.all[0].Gang() == nil {
		p, b.Cause = members.byIndex[index], protocol.MemberName(job, index)
	}
	if slices.Contains(members.givenUp, index) {
		b.Fate = protocol.FateGivenUp
	}
	if p == nil {
		return b
	}
	switch state := g.StateOf(p); {
	case p.Owner != owner, state == protocol.JobDone: // it has succeeded while it was another user's
		b.Fate = protocol.FateForeign
	case state == protocol.JobWaits && g.visiting[job]:
		b.Fate = protocol.FateCircular
	case state == protocol.JobWaits, state == protocol.JobRuns:
		if b = g.Blocked(p); b != nil {
			b.Via = job
		}
	case g.isLost(p):
		b.Fate = protocol.FateLost
	case state == protocol.JobFailed:
		b.Fate, b.HasCode = protocol.FateFailed, IsCodeName(p.Image)
	default:
		b.Fate = protocol.FateStopped
	}
	return b
}

// chooseSpeaker returns the member whose state is that of its whole gang. It is nil if none runs and one is missing.
func (g *Progress) chooseSpeaker(members []*Placement, owner string) *Placement {
	weigh := func(p *Placement) int {
		state := g.StateOf(p)
		if p.Owner != owner || state == protocol.JobFailed && g.isLost(p) { // its mates may wait, but in vain
			return 4
		}
		return map[protocol.JobState]int{protocol.JobRuns: 5, protocol.JobWaits: 3, protocol.JobFailed: 2, protocol.JobStopped: 1}[state]
	}
	speaker := slices.MaxFunc(members, func(a, b *Placement) int { return weigh(a) - weigh(b) })
	if len(members) < speaker.Gang().terms().Size && g.StateOf(speaker) != protocol.JobRuns {
		return nil
	}
	return speaker
}

// settleBlocked keeps Job.Blocked true after an entry that has changed a job.
func (l *Ledger) settleBlocked(result *Result) {
	var dependents []*Placement
	for id := range l.waiting {
		if p := l.placements[id]; p.Job != nil && (len(p.Job.After) > 0 || !p.Job.Blocked.IsZero()) {
			dependents = append(dependents, p)
		}
	}
	slices.SortFunc(dependents, byIndex) // in a circle, the order decides
	progress := l.Progress(l.at, nil)
	for _, p := range slices.DeleteFunc(dependents, func(p *Placement) bool { return (progress.Blocked(p) == nil) == p.Job.Blocked.IsZero() }) {
		now, since := *p, time.Time{}
		if p.Job.Blocked.IsZero() {
			since = l.at.UTC()
		}
		now.changeJob(func(job *Job) { job.Blocked = since })
		if l.replace(&now); result.Placement == p {
			result.Placement = &now
		}
	}
}

// Unblock lets a member go on without the members of other jobs that cannot succeed or were stopped. It waits for the others
// until they have ended in any way. Any node may propose it.
type Unblock struct {
	Placement string `json:"placement"`
	// All means all members of its job that have the same owner. A gang is always unblocked as a whole.
	All bool `json:"all,omitempty"`
}

func (l *Ledger) unblock(c *Unblock) Result {
	named := l.placements[c.Placement]
	if named == nil || named.Job == nil {
		return refuse(Unknown, l.say(releasedWords), c.Placement)
	}
	progress := l.Progress(l.at, nil)
	l.changeJobs(func(p *Placement) *Job {
		isMate := p.Job != nil && p.Job.Name == named.Job.Name && p.Owner == named.Owner
		if isMeant := p.ID == named.ID || isMate && (c.All || p.Gang() != nil); !isMeant || len(p.Job.After) == 0 {
			return p.Job
		}
		job := *p.Job
		job.After = nil
		for _, d := range p.Job.After {
			open := slices.DeleteFunc(slices.Clone(d.Indexes), func(index int) bool {
				other := progress.rosterOf(d.Job, p.Owner).byIndex[index]
				return progress.findObstacle(d.Job, p.Owner, index) != nil || other != nil && other.Stopped // its machine may be silent
			})
			if len(open) > 0 {
				job.After = append(job.After, Dependency{Job: d.Job, Indexes: open, Any: true})
			}
		}
		return &job
	})
	return Result{}
}

// Awaiting returns the names of the queued jobs that have not run and run after a job, sorted, by that job's name.
func (l *Ledger) Awaiting() map[string][]string {
	awaiting := map[string][]string{}
	for _, p := range l.placements {
		if p.Job == nil || !p.HasTurn() {
			continue
		}
		needs := slices.Clip(p.Job.Needs)
		for _, d := range p.Job.After { // a job from below level 22 has only these
			needs = append(needs, d.Job)
		}
		for _, job := range needs {
			if at, has := slices.BinarySearch(awaiting[job], p.Job.Name); !has {
				awaiting[job] = slices.Insert(awaiting[job], at, p.Job.Name)
			}
		}
	}
	return awaiting
}

// ListBlockedWithout returns the sorted names of the queued jobs that need the success of a member. P may be nil.
func (l *Ledger) ListBlockedWithout(p *Placement) (jobs []string) {
	if p == nil || p.Job == nil {
		return nil
	}
	needs := func(d Dependency) bool {
		return !d.Any && d.Job == p.Job.Name && slices.Contains(d.Indexes, p.Job.Index)
	}
	for id := range l.waiting {
		if w := l.placements[id]; w.Job != nil && w.Owner == p.Owner && slices.ContainsFunc(w.Job.After, needs) {
			jobs = append(jobs, w.Job.Name)
		}
	}
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// ofRepairs reports whether a job, which may be nil, has something of dependencies and runs that only level 22 can store.
func (j *Job) ofRepairs() bool {
	if j == nil {
		return false
	}
	hasTimes := !j.Blocked.IsZero() || !j.Settles.IsZero()
	return j.Ran || len(j.Needs) > 0 || hasTimes || slices.ContainsFunc(j.After, func(d Dependency) bool { return d.Any })
}

// ofRepairs reports whether the command has something of Job.ofRepairs.
func (c *Command) ofRepairs() bool {
	if c.Inherit != nil {
		return slices.ContainsFunc(c.Inherit.Containers, func(lost Lost) bool { return lost.Placement.Job.ofRepairs() })
	}
	return c.Unblock != nil || c.ExpectStart != nil || c.Reserve != nil && c.Reserve.Job.ofRepairs()
}
