package ledger

import (
	"maps"
	"slices"

	"ddocker/protocol"
)

// Shorten deletes all restore points with a number from a node whose disk is short. Only releases up to level 30 send it.
type Shorten struct {
	Node  string `json:"node"`
	Point uint64 `json:"point"`
}

// sparePoints returns the numbers of a node's restore points that may give way, oldest first. A moment stays whole if a part is the
// newest or newest consistent point of its backup, or stands in for a damaged one. All stay while a restore may read them.
func (l *Ledger) sparePoints(node string) []uint64 {
	if slices.ContainsFunc(l.Transferring(), (*Object).IsRestoring) || slices.ContainsFunc(l.Migrating(), (*Placement).IsRestoring) {
		return nil
	}
	stays := map[uint64]bool{}
	for s := range l.SubjectsOrLost() {
		p, isContainer := s.(*Placement)
		points := l.PointsOf(s)
		sound := slices.IndexFunc(points, func(c *Copy) bool { return c.Loss == "" && c.Consistency != protocol.Inconsistent })
		for i, c := range points {
			isNeeded := i == 0 || i == sound || c == s.BackupRecord().LastConsistent || isContainer && l.hasOnlyCopyOfVolume(p, c)
			stays[c.Index] = stays[c.Index] || isNeeded || c.Node != node
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(stays)), func(point uint64) bool { return stays[point] })
}

func (l *Ledger) shorten(c *Shorten) Result {
	// In old logs, points gave way on a short disk.
	if !l.replaysBelow(31) || !slices.Contains(l.sparePoints(c.Node), c.Point) {
		return Result{}
	}
	for _, s := range slices.Collect(l.SubjectsOrLost()) { // the order does not matter
		l.deletePoints(s, func(has *Copy) bool { return has.Node == c.Node && has.Index == c.Point })
	}
	return Result{}
}
