package ledger

// KeepsPoints reports whether the ledger is at level 29.
func (l *Ledger) KeepsPoints() bool { return l.level >= level29 }

// ofPoints reports whether the command needs [Ledger.KeepsPoints].
func (c *Command) ofPoints() bool { return false }

// PointsOf returns the restore points of a subject that hosts of the cluster have, newest first. The subject may be lost.
func (l *Ledger) PointsOf(s Subject) []*Copy { return nil }

// Points returns all copies that the backup names, newest first, also missing ones. The backup may be nil.
func (b *Backup) Points() []*Copy { return nil }

// KeepOf returns how many periods a backup keeps.
func (l *Ledger) KeepOf(b *Backup) int { return 0 }

// Point is a restore point of a volume, which may be lost or removed.
type Point struct {
	Of   *Object
	Copy *Copy
}

// GroupOf returns a volume's restore point with those that must be restored with it, sorted by the volumes' names.
func (l *Ledger) GroupOf(p Point) []Point { return nil }

// without returns the backup, which may be nil, without some of its restore points.
func (b *Backup) without(drop func(*Copy) bool) *Backup { return nil }

// useUpPoints deletes a subject's restore points on a node, because a container or volume has got their very files.
func (l *Ledger) useUpPoints(s Subject, node string) {}
