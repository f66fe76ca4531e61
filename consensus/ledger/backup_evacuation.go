package ledger

import (
	"cmp"
	"slices"
	"time"
)

// An evacuation takes a host's restore points along. Another host copies each point into a stage of the same name, and then the
// ledger changes the point's host.

// MovePoint says that a node has copied the restore point in a stage from a host that is being evacuated. With Why, it says that the
// node cannot; the evacuated host itself says so when no other is left. Only the node sends it.
type MovePoint struct {
	Node  string `json:"node"`
	Stage string `json:"stage"`
	// Round is that of the [Evacuation].
	Round uint64 `json:"round"`
	Why   string `json:"why,omitempty"`
}

// Stranding says why the points of a backup have not left an evacuated host. It is never modified.
type Stranding struct {
	// Index and At are those of the last failure in the log.
	Index uint64    `json:"index"`
	At    time.Time `json:"at"`
	Why   string    `json:"why"`
	// Unfit are the nodes that have failed. Blocked says that no other is left.
	Unfit   []string `json:"unfit,omitempty"`
	Blocked bool     `json:"blocked,omitempty"`
}

// StrandedBackup is a backup that has restore points on a drained host.
type StrandedBackup struct {
	Of Subject
	// Points are on that host, newest first.
	Points []*Copy
	// Why is empty while they may still move.
	Why string
}

// PointsToEvacuate returns the backups that have restore points on a node.
func (l *Ledger) PointsToEvacuate(node string) (list []StrandedBackup) {
	for _, s := range l.AllBackedUp() {
		points := slices.DeleteFunc(l.PointsOf(s), func(c *Copy) bool { return c.Node != node })
		if len(points) == 0 {
			continue
		}

		stranded := StrandedBackup{Of: s, Points: points}
		if is := l.StrandingOf(s, node, time.Time{}); is.Blocked {
			stranded.Why = is.Why
		}
		list = append(list, stranded)
	}
	return list
}

// StrandingOf returns the failures to move a subject's points in the present round of a node's evacuation. Hosts that have failed get
// another try after a while.
func (l *Ledger) StrandingOf(s Subject, node string, now time.Time) Stranding {
	was, n := s.BackupRecord().Stranding, l.nodes[node]
	if was == nil || n == nil || n.Evacuation == nil || was.Index < n.Evacuation.Round {
		return Stranding{}
	}

	is := *was
	if is.Blocked && now.Sub(is.At) >= retryBackup {
		is.Unfit = nil
	}
	return is
}

// MayMovePoint reports whether a [MovePoint] of a node would count now.
func (l *Ledger) MayMovePoint(stage, node string, round uint64) bool {
	// The abort of a restore would bring the former record back.
	s := l.FindStage(stage)
	if s == nil || s.IsRestoring() || l.nodes[node] == nil {
		return false
	}

	// A point may be on its way back to a host that is still deleting it.
	isDeleting := slices.ContainsFunc(l.discards, func(d Discard) bool { return d.BackupHost == BackupHost{node, stage} })
	return l.isRound(s.BackupRecord().inStage(stage).Node, round) && !isDeleting
}

func (l *Ledger) movePoint(c *MovePoint) Result {
	if !l.MayMovePoint(c.Stage, c.Node, c.Round) {
		return Result{}
	}

	s := l.FindStage(c.Stage)
	point := s.BackupRecord().inStage(c.Stage)
	if c.Why == "" && c.Node != point.Node {
		l.discard(DiscardMoved, point)
		l.relocatePoint(s, c.Stage, c.Node)
		return Result{}
	}

	is := l.StrandingOf(s, point.Node, l.at)
	is.Index, is.At = l.index, l.at.UTC()
	if c.Node == point.Node {
		is.Blocked, is.Why = true, cmp.Or(is.Why, c.Why)
	} else {
		is.Unfit, is.Why = append(slices.Clip(is.Unfit), c.Node), c.Why
	}
	l.changeAnyBackup(s, func(b *Backup) { b.Stranding = &is })
	return Result{}
}

// relocatePoint records that a node has the point in a stage.
func (l *Ledger) relocatePoint(s Subject, stage, node string) {
	l.changeAnyBackup(s, func(b *Backup) {
		b.Stranding = nil
		b.changeCopy(stage, func(_ *Backup, c *Copy) { c.Node = node })
	})
}
