package ledger

import (
	"slices"
	"strings"
)

// Each member says whether its job is shared, so that goes wherever the member goes, and ends with the last member.

// ShareJob lets all users read a job, or makes it private together with its earlier runs. Any node may propose it.
type ShareJob struct {
	Job   string `json:"job"`
	Owner string `json:"owner"`
	// Placement is a member, which may be lost. It tells the job that is meant from a later one of its name.
	Placement string `json:"placement"`
	Private   bool   `json:"private,omitempty"`
}

// IsShared reports whether the placement, which may be nil, is a member of a job that its owner has shared.
func (p *Placement) IsShared() bool { return p != nil && p.Job != nil && p.Job.Shared }

// ShareCommand returns the command that shares the placement's job, or "" if it has none. P may be nil.
func (p *Placement) ShareCommand() string {
	if p == nil || p.Job == nil {
		return ""
	}
	return "ddocker jobs share " + p.Job.Name
}

// SharedJobs returns the jobs that have a shared member, which may be lost. It decodes one dormant member of each.
func (l *Ledger) SharedJobs() map[JobKey]bool {
	shared := map[JobKey]bool{}
	for _, at := range l.packed.terms.under(term{kind: termShared}.key()) {
		m := l.packed.members[at]
		if !shared[m.job.key()] && m.decode().IsShared() { // another term may have the same key
			shared[m.job.key()] = true
		}
	}

	for _, p := range l.listUnpackedAndLost() {
		if p.IsShared() {
			shared[p.jobKey()] = true
		}
	}
	return shared
}

// ListSharedRuns returns the sorted names of the shared jobs that have left the name of a job to a later run.
func (l *Ledger) ListSharedRuns(job JobKey) (names []string) {
	for run := range l.SharedJobs() {
		if run.Owner != job.Owner || !strings.Contains(run.Name, ".") {
			continue
		}
		if slices.ContainsFunc(l.listRun(run.Name, run.Owner), func(p *Placement) bool { return p.Job.SubmittedAs == job.Name }) {
			names = append(names, run.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (l *Ledger) shareJob(c *ShareJob) Result {
	key, named := JobKey{c.Job, c.Owner}, l.FindPlacement(c.Placement).Placement
	if named == nil || named.Job == nil || named.jobKey() != key {
		return refuse(Conflict, `job %s has just been submitted again, removed or given away by another command: see "ddocker jobs %[1]s"`, c.Job)
	}

	names := []string{c.Job}
	if c.Private {
		names = append(names, l.ListSharedRuns(key)...)
	}
	for _, name := range names {
		l.changeJobs(term{termJob, name}, func(p *Placement) *Job {
			if p.Job == nil || p.jobKey() != (JobKey{name, c.Owner}) || p.Job.Shared == !c.Private {
				return p.Job
			}
			// A removed member that can still be restored may be of an earlier job of this name.
			if !c.Private && l.FindPlacement(p.ID).Is(Removed) {
				return p.Job
			}

			job := *p.Job
			job.Shared = !c.Private
			return &job
		})
	}
	return Result{}
}

// endSharing makes the copy of a placement private. Its new owner has not agreed to show what it does from now on.
func (p *Placement) endSharing() {
	if p.IsShared() {
		p.changeJob(func(job *Job) { job.Shared = false })
	}
}
