package ledger

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"slices"
	"time"
)

// Live returns the placements on a node that are not dormant, by ID.
func (l *Ledger) Live(node string) []*Placement {
	return sortByID(l.SelectOn(node, func(*Placement) bool { return true }))
}

func (l *Ledger) unpackedDormant(node string) (list []*Placement) {
	if n := l.nodes[node]; n != nil {
		for _, p := range n.held {
			if p.IsDormant() {
				list = append(list, p)
			}
		}
	}
	return list
}

// IsDormant reports whether the container with this full ID is the present one of a dormant placement.
func (l *Ledger) IsDormant(container string) bool {
	for _, at := range l.packed.containers.under(idKey(container)) {
		if l.packed.members[at].container == fingerprint(container) {
			return true
		}
	}

	p := l.placements[l.containers[container]]
	return p.IsDormant() && p.Container == container
}

// CountDormant returns the number of dormant placements on a node.
func (l *Ledger) CountDormant(node string) int {
	return l.packed.nodes[node] + len(l.unpackedDormant(node))
}

// DormantIDs returns the IDs of the dormant placements on a node, job by job.
func (l *Ledger) DormantIDs(node string) (ids []string) {
	byJob := map[string][]string{}
	for m := range l.packed.on(node) {
		byJob[m.job.name] = append(byJob[m.job.name], m.identify().id)
	}
	for _, p := range l.unpackedDormant(node) {
		byJob[p.Job.Name] = append(byJob[p.Job.Name], p.ID)
	}

	for _, job := range slices.Sorted(maps.Keys(byJob)) {
		slices.Sort(byJob[job])
		ids = append(ids, byJob[job]...)
	}
	return ids
}

// DormantFollowers returns the dormant placements on a node that have a companion. Such a placement is never packed.
func (l *Ledger) DormantFollowers(node string) []*Placement {
	return slices.DeleteFunc(l.unpackedDormant(node), func(p *Placement) bool { return !p.Request.FollowsCompanion() })
}

// MovedEnds returns the placements on a node that have a [Placement.EndBeforeMove], by ID.
func (l *Ledger) MovedEnds(node string) (list []*Placement) {
	for _, p := range l.unpackedAnd(term{termMovedEnd, node}) {
		if p.Node == node && p.EndBeforeMove() != nil {
			list = append(list, p)
		}
	}
	return sortByID(list)
}

// ArchiveBases returns the sorted IDs of the images that the dormant members on a node need: see [Archived.Base].
func (l *Ledger) ArchiveBases(node string) []string {
	bases := map[string]bool{}
	for use := range l.dormantImages() {
		if use.isBase && use.node == node {
			bases[use.image] = true
		}
	}
	return slices.Sorted(maps.Keys(bases))
}

// ArchiveOwners returns the owner of the archived members that need an image, by its ID. It has "" if they have several owners.
func (l *Ledger) ArchiveOwners() map[string]string {
	owners := map[string]string{}
	for use := range l.dormantImages() {
		if other, isKnown := owners[use.image]; isKnown && other != use.owner {
			use.owner = ""
		}
		owners[use.image] = use.owner
	}
	return owners
}

// dormantImages counts the dormant members by the images that they need, and the other archived members by their bases.
func (l *Ledger) dormantImages() tally[imageUse] {
	images := maps.Clone(l.packed.images)
	for _, p := range l.placements {
		if p.IsDormant() {
			countImages(&images, p, 1)
		} else if p.HasArchivedCode() {
			images.add(imageUse{p.Archive.Base, p.Node, p.Owner, true}, 1)
		}
	}
	return images
}

// ArchiveImages returns the IDs of all images that the dormant members on a node need, also those that they mount.
func (l *Ledger) ArchiveImages(node string) map[string]bool {
	ids := map[string]bool{}
	for use := range l.dormantImages() {
		if use.node == node {
			ids[use.image] = true
		}
	}
	return ids
}

// ArchiveNeeds reports whether a dormant member on a node needs an image, other than the containers with the ignored IDs.
func (l *Ledger) ArchiveNeeds(node, image string, ignored map[string]bool) bool {
	packed, _ := l.packed.findImageUser(node, image, ignored)
	return packed != "" || slices.ContainsFunc(l.unpackedDormant(node), func(p *Placement) bool { return p.UsesImage(image) && !ignored[p.Container] })
}

// HasJob reports whether a job has a member that is not lost. [Ledger.Members] returns them.
func (l *Ledger) HasJob(name string) bool {
	for range l.packed.membersOf(name) {
		return true
	}
	return len(l.members.ids[name]) > 0
}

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

// SelectEndedJobs iterates over the selected jobs with a dormant member that has ended at the time or later, newest first. Some
// may be among [Ledger.LiveJobs] too, which has all other jobs.
func (l *Ledger) SelectEndedJobs(since time.Time, selects func(JobKey) bool) iter.Seq[EndedJob] {
	return func(yield func(EndedJob) bool) {
		// The index orders only by seconds, and lacks the unpacked members. So ends wait here, oldest first, until no newer one can come.
		var pending []EndedJob
		for _, p := range l.placements {
			if p.IsDormant() && selects(p.jobKey()) {
				pending = append(pending, EndedJob{p.jobKey(), p.endedAt().UTC()})
			}
		}
		slices.SortFunc(pending, byEnd)

		seen := map[JobKey]bool{}
		yieldFrom := func(from time.Time) bool {
			for len(pending) > 0 && !pending[len(pending)-1].At.Before(from) {
				job := pending[len(pending)-1]
				pending = pending[:len(pending)-1]
				if !seen[job.JobKey] && !yield(job) {
					return false
				}
				seen[job.JobKey] = true
			}
			return true
		}

		for second, at := range l.packed.ends.between(timeKey(since), math.MaxUint32) {
			if !yieldFrom(time.Unix(int64(second)+1, 0)) {
				return
			}
			m := l.packed.members[at]
			if !selects(m.job.key()) {
				continue
			}
			job := EndedJob{m.job.key(), time.Unix(0, m.ended).UTC()}
			position, _ := slices.BinarySearchFunc(pending, job, byEnd)
			pending = slices.Insert(pending, position, job)
		}
		yieldFrom(since)
	}
}

func byEnd(a, b EndedJob) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Owner, b.Owner))
}

// CountJobs returns how many jobs each owner has, without those whose members are all lost.
func (l *Ledger) CountJobs() map[string]int {
	counts, seen := map[string]int{}, map[JobKey]bool{}
	maps.Copy(counts, l.packed.jobs)
	for _, p := range l.placements {
		if p.Job != nil && !seen[p.jobKey()] && l.packed.findJob(p.jobKey()) == nil {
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
