package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"
)

// Live returns the placements on a node that are not dormant, by ID.
func (l *Ledger) Live(node string) []*Placement {
	return slices.DeleteFunc(l.Placed(node), (*Placement).IsDormant)
}

// IsDormant reports whether the container with this full ID is the present one of a dormant placement.
func (l *Ledger) IsDormant(container string) bool {
	p := l.PlacementOf(container)
	return p.IsDormant() && p.Container == container
}

// CountDormant returns the number of dormant placements on a node.
func (l *Ledger) CountDormant(node string) int { return len(l.SelectOn(node, (*Placement).IsDormant)) }

// ArchiveBases returns the sorted IDs of the images that the dormant members on a node need: see [Archived.Base].
func (l *Ledger) ArchiveBases(node string) []string {
	bases := map[string]bool{}
	for _, p := range l.SelectOn(node, (*Placement).IsDormant) {
		bases[p.Archive.Base] = true
	}
	delete(bases, "")
	return slices.Sorted(maps.Keys(bases))
}

// HasJob reports whether a job has a member that is not lost. [Ledger.Members] returns them.
func (l *Ledger) HasJob(name string) bool { return len(l.members.ids[name]) > 0 }

// LiveJobs returns the sorted names of the jobs that have a member which is neither dormant nor lost.
func (l *Ledger) LiveJobs() []string {
	names := map[string]bool{}
	for _, p := range l.placements {
		if p.Job != nil && !p.IsDormant() {
			names[p.Job.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// EndedJob is a job that has dormant members of one owner.
type EndedJob struct {
	JobKey
	// At is the latest end of these members. For a member without an end, its last turn or its creation counts.
	At time.Time
}

// JobsEndedSince iterates over the jobs with a dormant member that has ended at the time or later, newest first. Some may
// be among [Ledger.LiveJobs] too, which has all other jobs.
func (l *Ledger) JobsEndedSince(since time.Time) iter.Seq[EndedJob] {
	ends := map[JobKey]time.Time{}
	for _, p := range l.placements {
		if p.IsDormant() && !p.endedAt().Before(since) && p.endedAt().After(ends[p.jobKey()]) {
			ends[p.jobKey()] = p.endedAt()
		}
	}

	var list []EndedJob
	for key, at := range ends {
		list = append(list, EndedJob{key, at})
	}
	slices.SortFunc(list, func(a, b EndedJob) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(b.Name, a.Name)) })
	return slices.Values(list)
}

// CountJobs returns how many jobs each owner has, without those whose members are all lost.
func (l *Ledger) CountJobs() map[string]int {
	counts, seen := map[string]int{}, map[JobKey]bool{}
	for _, p := range l.placements {
		if p.Job != nil && !seen[p.jobKey()] {
			seen[p.jobKey()] = true
			counts[p.Owner]++
		}
	}
	return counts
}

func (p *Placement) jobKey() JobKey { return JobKey{p.Job.Name, p.Owner} }

// endedAt is as in [EndedJob.At].
func (p *Placement) endedAt() time.Time {
	if p.End != nil && !p.End.At.IsZero() {
		return p.End.At
	}
	return cmp.Or(p.Woke, p.Created)
}
