package ledger

import (
	"fmt"
	"slices"

	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// Title returns words such as "point 12 of 2026-03-04 12:00 UTC".
func (c *Copy) Title() string {
	return fmt.Sprintf("point %d of %s UTC", c.Index, c.At.UTC().Format("2006-01-02 15:04"))
}

// MatchPoints returns the restore points of a subject that a user's choice admits, newest first, or a refusal if there is none.
func (l *Ledger) MatchPoints(s Subject, name string, at protocol.At) ([]*Copy, *Refusal) {
	all, kind := l.PointsOf(s), s.Thing().Kind
	points := slices.DeleteFunc(slices.Clone(all), func(c *Copy) bool {
		isLater := !at.Before.IsZero() && c.At.After(at.Before)
		return isLater || at.Point != 0 && c.Index != at.Point || at.Consistent && c.Consistency == protocol.Inconsistent
	})
	see := advice.Command(BackupCommand(kind) + " " + name)
	switch {
	case len(points) > 0:
		return points, nil
	case len(all) == 0 && l.ExplainAbsent(s) != "":
		return nil, refuse(Conflict, "the backup of %s %s cannot be read now%s", kind, name, l.ExplainAbsent(s)).Refusal
	case len(all) == 0 && kind == Volume:
		return nil, refuse(Conflict, `no host has a backup of volume %s: see "ddocker volume backup"`, name).Refusal.WithAdvice(l.AdviseVolumeRestore(s.Thing().Key))
	case len(all) == 0:
		return nil, refuse(Conflict, noBackupWords, name).Refusal
	case at.Consistent:
		return nil, refuse(Conflict, "%s %s has no such backup that is consistent: leave out --consistent, or see %s", kind, name, see).Refusal
	case at.Point != 0:
		return nil, refuse(Conflict, "%s %s has no restore point %d: see %s", kind, name, at.Point, see).Refusal.WithAdvice(l.ExplainAbsent(s))
	}
	return nil, refuse(Conflict, "%s %s has no restore point that old (the oldest is %s): see %s", kind, name, all[len(all)-1].Title(), see).Refusal
}

// ExplainAbsent returns words for the end of a refusal that name a host that has left with points of a subject, or "".
func (l *Ledger) ExplainAbsent(s Subject) string {
	for _, c := range s.BackupRecord().Points() {
		// In old logs, points did not return with a host that had left.
		if gone := l.GoneNode(c.Node); gone != nil && !l.replaysBelow(31) {
			return "; host " + gone.Name + " is out of the cluster with restore points, which return if an administrator joins it again"
		}
	}
	return ""
}

// RefuseInconsistent refuses a choice that admits only inconsistent points, and names the newest of them.
func RefuseInconsistent(s Subject, name string, newest *Copy) *Refusal {
	return refuse(Conflict, "%s %s has no such restore point that is consistent: add --at %d for %s, in which a database may be corrupt",
		s.Thing().Kind, name, newest.Index, newest.Title()).Refusal
}

// SelectPoint returns the restore point of a subject that a user means. A refusal calls the subject by the name.
func (l *Ledger) SelectPoint(s Subject, name string, at protocol.At) (*Copy, *Refusal) {
	points, refusal := l.MatchPoints(s, name, at)
	if refusal != nil {
		return nil, refusal
	}
	// A point that an older release has stored without a check counts as consistent, because nothing speaks against it.
	i := slices.IndexFunc(points, func(c *Copy) bool { return c.Consistency != protocol.Inconsistent })
	if i < 0 && at.Point == 0 && l.isFailed(points[0]) {
		return nil, RefuseInconsistent(s, name, points[0])
	}
	// In old logs, the newest copy was taken without a question.
	if i <= 0 || l.replaysBelow(29) {
		return points[0], nil
	}
	isFilledSince := func(part Point) bool {
		return part.Copy.Empty && slices.ContainsFunc(l.PointsOf(part.Of), func(c *Copy) bool { return !c.Empty && c.At.After(part.Copy.At) })
	}
	flaw, periodic := "is outdated", except(points[:i], func(c **Copy) bool { return (*c).Cause != protocol.CausePeriod })
	if slices.ContainsFunc(l.GroupAt(s, points[i]), isFilledSince) {
		flaw = "has an empty volume"
	} else if !s.BackupRecord().hasFailedLong(points[i], points[0]) && len(periodic) < min(2, l.KeepOf(s.BackupRecord())) { // a backup that keeps one period forgets the others
		return points[i], nil
	}
	restore := advice.Restore(name)
	if s.Thing().Kind == Volume {
		restore = advice.RestoreVolume(name)
	}
	return nil, refuse(Conflict, "choose a restore point of %s %s: %s restores %s, which is consistent but %s, and %s restores %s, whose files changed while they were copied",
		s.Thing().Kind, name, restore.At(points[i].Index), points[i].Title(), flaw, restore.At(points[0].Index), points[0].Title()).Refusal
}

// hasFailedLong reports whether backups have been failing for so long that a consistent point is outdated beside the newest one.
func (b *Backup) hasFailedLong(consistent, newest *Copy) bool {
	// The gap may also be an outage, in which nothing was written.
	hasJustBegun := b.Failure != nil && newest.At.Sub(b.Failure.Since) < b.Every
	return newest.Cause == protocol.CauseFailed && newest.At.Sub(consistent.At) >= stalePeriods*b.Every && !hasJustBegun
}

// GroupAt returns the points of the volumes that are restored with a subject's point.
func (l *Ledger) GroupAt(s Subject, c *Copy) []Point {
	if o, isVolume := s.(*Object); isVolume {
		return l.GroupOf(Point{o, c})
	}
	return slices.DeleteFunc(l.NamedPoints(s, c), func(part Point) bool { return part.Copy.Index != c.Index || part.Copy.Group != c.Group })
}

// NamedPoints returns [Ledger.NamedPoint] once for each named volume of a copy. The copy of a volume has none.
func (l *Ledger) NamedPoints(s Subject, c *Copy) (list []Point) {
	for _, v := range c.Named {
		if part, ok := l.NamedPoint(s.(*Placement), c, v.Name); ok && !slices.Contains(list, part) {
			list = append(list, part)
		}
	}
	return list
}

// NamedPoint returns the restore point that has a volume of [Copy.Named] at the moment of a placement's copy, or else the last
// one before. It returns false if the placement's owner has no such point.
func (l *Ledger) NamedPoint(p *Placement, c *Copy, volume string) (Point, bool) {
	o, stage := l.VolumeNamed(volume), MemberStage(volume, c.Stage)
	if o.BackupRecord().inStage(stage) == nil { // a restore passes the points on to another volume
		for s := range l.SubjectsOrLost() {
			if heir, _ := s.(*Object); heir.BackupRecord().inStage(stage) != nil {
				o = heir
			}
		}
	}
	for _, point := range l.PointsOf(o) {
		if l.MayBackUp(p.Owner, o) && (point.Stage == stage || !point.At.After(c.At)) {
			return Point{o, point}, true
		}
	}
	return Point{}, false
}
