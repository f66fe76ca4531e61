package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ddocker/sched"
)

// An engine cannot change a container's mounts. So when a name passes to another volume, the holder recreates the container.
// A running container is dispatched before its stop: it keeps its grant and its run, and restarts as after a move.

// Remount says that the holder must recreate a container with other volumes, and with its own files. It is never modified.
type Remount struct {
	// Volumes maps each volume that the container may still mount to its replacement. No replacement is a key, so the map
	// also fits a container that was recreated just before a crash or an undo.
	Volumes map[string]string `json:"volumes"`
	// Why says why the recreate has failed. The container's next start tries again.
	Why string `json:"why,omitempty"`
}

// Remounted describes a container's latest remount.
type Remounted struct {
	// At equals [Placement.Woke] if the container was stopped for the remount.
	At time.Time `json:"at"`
	// End is how the old container has ended. To its engine, the new container has never run.
	End *End `json:"end,omitempty"`
}

// ReportRemount records the holder's progress. With neither Runs nor Why, the container mounts no key of Volumes any more.
type ReportRemount struct {
	Placement string            `json:"placement"`
	Node      string            `json:"node"`
	Container string            `json:"container"`
	Volumes   map[string]string `json:"volumes"`
	// Runs asks for the dispatch of a running container.
	Runs bool   `json:"runs,omitempty"`
	Why  string `json:"why,omitempty"`
	End  *End   `json:"end,omitempty"`
}

// NeedsRemount reports whether the placement, which may be nil, has a Remount.
func (p *Placement) NeedsRemount() bool { return p != nil && p.Remount != nil }

// WasStoppedForRemount reports whether the placement, which may be nil, was last dispatched for a remount.
func (p *Placement) WasStoppedForRemount() bool {
	return p != nil && p.Remounted != nil && p.Woke.Equal(p.Remounted.At)
}

// IsOwedVolume reports whether a volume has stayed away since the container's remount. A start fetches it at any size.
func (p *Placement) IsOwedVolume(o *Object) bool {
	last := o.Transferred
	return p.NeedsRemount() || p.Remounted != nil && (last == nil || last.Why != "" || !last.At.After(p.Remounted.At))
}

// remount makes a placement, which may be lost, a user of the volume to in place of from.
func (l *Ledger) remount(placement, from, to string) {
	old, o := l.PlacementOrLost(placement), l.Object(Volume, to)
	if old == nil || o == nil || from == to || !slices.Contains(old.Volumes, from) {
		return
	}
	p, change, volumes := *old, map[string]string{from: to}, map[string]string{from: to}
	for mounted, wanted := range cmp.Or(old.Remount, &Remount{}).Volumes {
		volumes[mounted] = cmp.Or(change[wanted], wanted)
	}
	delete(volumes, to)
	p.Remount, p.Volumes = &Remount{Volumes: volumes}, slices.Compact(slices.Sorted(slices.Values(renameAll(old.Volumes, change))))
	l.putVolume(o.withTransfer(o.Transfer)) // Filled, so the container may get a placeholder
	l.addUse(o.key(), p.Node, p.Owner, false)
	if !l.HasPlacement(placement) {
		l.changeLost(placement, func(lost *LostEntry) { lost.Placement = p })
		return
	}
	l.uses.add(old, -1)
	l.uses.add(&p, 1)
	l.replace(&p)
}

// refuseRemount returns why a placement cannot get another volume now, or nil.
func (l *Ledger) refuseRemount(p *Placement) *Refusal {
	joins := func(q *Placement) bool { return q.Request.HostReason == sched.CompanionReason(p.Name) && !q.Displaced }
	var why string
	switch {
	case !l.HasPlacement(p.ID):
		return nil
	case p.IsMigrating():
		return l.RefuseMigrating(p)
	case p.AutoRemove && !p.Rests():
		why = `it has --rm, so a stop would delete its files: wait for its end with "ddocker wait ` + p.Name + `"`
	case p.Gang() != nil && !p.Rests():
		why = `its job runs on several hosts: first run "ddocker jobs stop ` + p.Job.Name + `"`
	case slices.ContainsFunc(slices.Collect(maps.Values(l.nodes[p.Node].held)), joins):
		why = `another container is tied to it by --volumes-from, --link or a shared namespace: remove that one first, and create it again afterwards`
	default:
		return nil
	}
	return refuse(Conflict, "container %s on host %s cannot be recreated with the chosen volume: %s", p.Name, l.NodeName(p.Node), why).Refusal
}

// RefuseUntilRemounted returns the refusal of what would use a container's old volumes.
func (p *Placement) RefuseUntilRemounted() *Refusal {
	return refuse(Conflict, `container %s has not got its restored volume yet: try again in a moment, or see "ddocker why %[1]s"`, p.Name).Refusal
}

func (l *Ledger) reportRemount(c *ReportRemount) Result {
	old := l.Placement(c.Placement)
	if !old.NeedsRemount() || old.Node != c.Node || old.Container != c.Container || old.IsMigrating() {
		return Result{}
	}
	p, now, isLatest := *old, l.at.UTC(), maps.Equal(c.Volumes, old.Remount.Volumes)
	switch {
	case c.Runs && isLatest && old.State() == StateHolding && old.ShouldRun() && !old.IsStopping():
		p.dispatchInPlace(now)
		p.Remounted = &Remounted{At: now}
	case c.Why != "" && isLatest:
		p.Remount = &Remount{Volumes: c.Volumes, Why: c.Why}
	case !c.Runs && c.Why == "":
		p.Remounted = &Remounted{At: now, End: cmp.Or(c.End, old.EndBeforeMove())}
		if old.Dispatched() && old.WasStoppedForRemount() {
			p.Remounted.At = old.Woke
			p.spend(c.End)
			l.endAttempt(&p, c.End, causeMove)
		}
		p.changeJob(func(job *Job) { job.Body = "" }) // it names the old volumes, as a Relocation does
		defer l.changeQueueEntry(p.ID, func(entry *QueueEntry) { entry.Relocation = nil })
		if isLatest {
			p.Remount = nil
		}
	}
	return l.replace(&p)
}

// RemountState says how far a container is with its latest remount.
type RemountState uint8

// The states.
const (
	RemountDone    RemountState = iota // also if there was none
	RemountPending                     // the container is not recreated yet, or not restarted
	RemountFailed
)

// RemountState returns the state of a placement's remount, and the cause of a failure.
func (l *Ledger) RemountState(placement string) (state RemountState, why string) {
	switch p := l.Placement(placement); {
	case p.NeedsRemount() && p.Remount.Why != "":
		return RemountFailed, p.Remount.Why
	case p.NeedsRemount(), p.WasStoppedForRemount() && p.Dispatched():
		return RemountPending, ""
	case p.WasStoppedForRemount() && p.Rests() && p.Why != "":
		return RemountFailed, p.Why
	}
	return RemountDone, ""
}

// dispatchInPlace changes the copy of a placement so that its holder starts the container again, with the same grant and run.
func (p *Placement) dispatchInPlace(now time.Time) {
	p.QueueEntry, p.Woke, p.Waited, p.Start, p.Preemption = &QueueEntry{Since: now, Rank: now, Stays: true}, now, 0, StartArrived, nil
}
