package follow

import (
	"slices"
	"time"

	"ddocker/api/moves"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

const (
	// moveOverhead is what a container's move costs besides its bytes: a new container, and two hosts' stages.
	moveOverhead = 10 * time.Second
	// calmAfterAbort is how long a volume does not follow again after its transfer has failed.
	calmAfterAbort = 2 * time.Minute
)

func copyTime(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / moves.AssumedSpeed * float64(time.Second))
}

// ResumeAt returns from when a queued container may make the planned move unasked, and false if it never may.
func ResumeAt(l *ledger.Ledger, p *ledger.Placement, move *moves.PlannedMove) (time.Time, bool) {
	takesVolume := slices.ContainsFunc(p.Volumes, func(name string) bool { return slices.Contains(move.Volumes, name) })
	switch {
	case !p.MayRelocateUnasked(), move.NamesHost, takesVolume && l.Settings().FollowLimit() == 0:
		return time.Time{}, false
	case !suitsOwnHost(l, p):
		return time.Time{}, true
	}
	return p.QueueEntry.Since.Add(moveOverhead + copyTime(move.TotalBytes())), true
}

// suitsOwnHost reports whether a queued container only lacks free resources on the host that has its files.
func suitsOwnHost(l *ledger.Ledger, p *ledger.Placement) bool {
	return l.CouldWake(p) && !l.IsKeptOffByDisk(p, p.Node) && !p.HasFailedOnFullDisk()
}

// ListVolumes returns the volumes that must follow a queued container to its own host, or to another that it may get to.
func ListVolumes(l *ledger.Ledger, p *ledger.Placement) (list []*ledger.Object) {
	for _, name := range p.Volumes {
		o := l.Object(ledger.Volume, name)
		if o == nil || o.Cache || o.Backing() != ledger.BackingDisk {
			continue
		}
		ties := p.Request.Host == "" && (o.Filled || o.Users > 1)
		if p.WaitsWithFiles() {
			ties = mayLeave(p) && !l.Travels(p, name)
		}
		if ties || o.IsAwayFrom(p.Node) {
			list = append(list, o)
		}
	}
	return list
}

// FollowAt returns from when an idle volume of this size may follow a container in the queue, and false if a user has cancelled
// its move during this wait.
func FollowAt(l *ledger.Ledger, p *ledger.Placement, o *ledger.Object, bytes int64) (at time.Time, may bool) {
	if o.WasCancelledFor(p) {
		return at, false
	}
	since := p.QueueEntry.Since
	if last := o.Transferred; last != nil {
		if since = later(since, last.At); last.Reason == ledger.AbortFailed {
			at = last.At.Add(calmAfterAbort)
		}
	}
	if bytes <= l.Settings().FollowLimit() || !couldRunOn(l, p, o.Home) {
		return at, true
	}
	// The members of a sweep have all waited long. Without this, they would take the volume away whenever its host is full.
	for _, user := range l.LiveUsersOf(o) {
		if user.End != nil {
			since = later(since, user.End.At)
		}
	}
	return later(at, since.Add(copyTime(bytes))), true
}

// ChooseHost returns the host to which a user should move a volume that does not follow a container in the queue, or nil. Hosts with
// capacity come first, and among equals the container's own.
func ChooseHost(l *ledger.Ledger, p *ledger.Placement, o *ledger.Object, answers func(node string) bool) (best *sched.Host) {
	bestFits := false
	for _, h := range l.Hosts() {
		if h.ID == o.Home || !answers(h.ID) || !couldRunOn(l, p, h.ID) {
			continue
		}
		_, fits := sched.Fit(h, &p.Request)
		isBetter := fits && !bestFits || fits == bestFits && h.ID == p.Node
		if best == nil || isBetter {
			best, bestFits = h, fits
		}
	}
	return best
}

// couldRunOn reports whether waiting for capacity on the node can help a container in the queue.
func couldRunOn(l *ledger.Ledger, p *ledger.Placement, node string) bool {
	h := l.Host(node)
	if h == nil || !isOpenFor(l, p, node) {
		return false
	}
	_, admitted := p.Request.Admits(h)
	return node == p.Node || admitted && mayLeave(p)
}

func mayLeave(p *ledger.Placement) bool {
	return !p.WaitsWithFiles() || p.MayRelocateUnasked() || p.QueueEntry.Relocation != nil
}

// isOpenFor reports whether the node takes containers, and could take this container if its files were there.
func isOpenFor(l *ledger.Ledger, p *ledger.Placement, node string) bool {
	if l.Host(node).Unschedulable != "" || l.IsKeptOffByDisk(p, node) || !l.CouldHold(node, &ledger.Reserve{Request: p.Request}) {
		return false
	}
	return l.Eligibility(p, ledger.ForMove).AtLeast(ledger.Lasting).Ignoring(ledger.RuleFiles).Allows(node)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
