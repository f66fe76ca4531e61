package ledger

import (
	"iter"
	"slices"
	"time"
)

// A container that fails over and has no backup gets a bare copy: its inspection and its image, and its writable layer if
// files were copied into it. Backup hosts make it like a backup. But it has a field of its own, so nothing offers it as one.

// StateReport is what the holder has last seen of a container that fails over.
type StateReport struct {
	// Runs is also true while it is Paused.
	Runs   bool `json:"runs,omitempty"`
	Paused bool `json:"paused,omitempty"`
	// Setup names the container with its limits, restart policy and networks, when it last ran. It is empty if the container
	// has never run. A copy is outdated unless it has the same.
	Setup string `json:"setup,omitempty"`
}

// ReportState records a StateReport. Only the holder sends it.
type ReportState struct {
	Placement string `json:"placement"`
	// Node is the holder, and Container its container. If the placement has others by now, the command changes nothing.
	Node      string `json:"node"`
	Container string `json:"container"`
	StateReport
	// Interrupted says that the container has gone down with its machine or its engine, and has not ended by itself.
	Interrupted bool `json:"interrupted,omitempty"`
}

// FailsOver reports whether the user has asked for the failover of a placement, which may be nil, and has not given it up.
func (p *Placement) FailsOver() bool { return p != nil && p.Failover != 0 && !p.Displaced }

// Copying returns the record of the copies that backup hosts make of a placement: its backup, its bare copy, or nil.
func (p *Placement) Copying() *Backup {
	if p.Backup == nil && (p.FailsOver() || p.IsFailingOver()) { // a restore may displace it during its failover
		return p.Bare
	}
	return p.Backup
}

// withCopying is withBackup for the record that [Placement.Copying] returns.
func (p *Placement) withCopying() (*Placement, *Backup) {
	if p.Backup != nil || p.Bare == nil {
		return p.withBackup()
	}
	now := *p
	now.Bare = new(*p.Bare)
	return &now, now.Bare
}

// needsBare reports whether the placement should have a bare copy. A job that has failed may be queued again by its Rest.
func (p *Placement) needsBare() bool {
	mayRun := p.Seen.Runs || p.HasQueueEntry() || p.Job != nil && !p.Rests()
	return mayRun && p.Backup == nil && p.Seen.Setup != ""
}

// IsStateReportDue reports whether a ReportState with this state report would change the placement.
func (p *Placement) IsStateReportDue(seen StateReport) bool {
	return p.FailsOver() && !p.IsFrozen() && (seen != p.Seen || p.needsBare() != (p.Bare != nil))
}

func (l *Ledger) reportState(c *ReportState) Result {
	old := l.Placement(c.Placement)
	if !old.IsStateReportDue(c.StateReport) || old.Node != c.Node || old.Container != c.Container {
		return Result{}
	}
	p := *old
	if c.Interrupted {
		l.restartInterrupted(old, &p)
	}
	if p.Seen = c.StateReport; !p.needsBare() {
		p.Bare = nil
	} else if p.Bare == nil {
		p.Bare = &Backup{}
	}
	if last := p.LastFailover(); c.Runs && !last.At.IsZero() && last.Started.IsZero() && last.Why == "" {
		p.changeLastFailover(func(f *Failover) { f.Started, f.To = l.at.UTC(), l.NodeName(p.Node) })
	}
	l.urged = l.index
	return l.replace(&p)
}

// Urged returns the log index of the last entry after which a container that fails over may need a standby or a copy at once.
func (l *Ledger) Urged() uint64 { return l.urged }

// followBackup adapts the failover to a backup that has begun or ended, in the copy of a placement.
func (p *Placement) followBackup() {
	if p.Backup != nil {
		p.Bare = nil
	}
	if p.UsualDelay && p.Failover != 0 {
		p.Failover = UsualDelay(p.Backup != nil, p.Job != nil)
	}
}

// Copied returns the placements that have a backup or a bare copy, sorted by ID.
func (l *Ledger) Copied() []*Placement { return l.listIndexed(l.backedUp) }

// CopiedTo returns the placements, also lost ones, of which the node has a copy.
func (l *Ledger) CopiedTo(node string) []*Placement {
	list := l.listUnder(&l.copiedTo, node)
	for i := range l.lost {
		if p := &l.lost[i].Placement; slices.ContainsFunc(p.Copying().Recorded(), func(c *Copy) bool { return c.Node == node }) {
			list = append(list, p)
		}
	}
	return list
}

// CopiedOrLost iterates over those of [Ledger.Copied] in random order, and then over the lost placements whose copies must stay.
func (l *Ledger) CopiedOrLost() iter.Seq[*Placement] {
	return func(yield func(*Placement) bool) {
		for id := range l.backedUp {
			if !yield(l.Placement(id)) {
				return
			}
		}
		for i := range l.lost {
			lost := &l.lost[i]
			stays := lost.Placement.Backup != nil || lost.Placement.Copying() != nil && !lost.Quiet
			if stays && !yield(&lost.Placement) {
				return
			}
		}
	}
}

// isBareCopyDue is [Ledger.IsBackupDue] for a bare copy, which does not age.
func (l *Ledger) isBareCopyDue(p *Placement, now time.Time) bool {
	c := l.StandbyCopy(p)
	if c == nil || c.Node != p.Bare.BackupHost.Node {
		return true
	}
	// The image may have been removed with plain docker, or a dataset damaged.
	isIncomplete := !l.holders[c.Image][c.Node] || len(l.DataToFetch(p.Data, c.Node)) > 0
	return isIncomplete && now.Sub(c.At) >= time.Minute
}
