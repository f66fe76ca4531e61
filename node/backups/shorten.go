package backups

import (
	"cmp"
	"errors"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

// RelieveDisk deletes old restore points if that opens this host again, whose disk is full.
func (n *Backups) RelieveDisk() error {
	return n.WithRoom(func() error { return n.Cfg.Files.CheckSpace(n.Life, "", files.Size{Volumes: 1}) })
}

// WithRoom repeats work that lacks disk space, and deletes this host's oldest helpful restore point before each repeat.
func (n *Backups) WithRoom(work func() error) error {
	for {
		err := work()
		short, isShort := errors.AsType[*files.SpaceError](err)
		if !isShort {
			return err
		}
		point := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) uint64 { return choosePoint(l, n.Cfg.ID, short.Lack) })
		if point == 0 {
			return err
		}
		n.Log.Warn("deleting a restore point early to free disk space", "point", point)
		_, err = n.Record(ledger.Command{Shorten: &ledger.Shorten{Node: n.Cfg.ID, Point: point}})
		if err := cmp.Or(err, n.sweepBackups()); err != nil {
			return err
		}
	}
}

// choosePoint returns a node's oldest spare point that has files which newer points lack. It returns 0 if all together would free
// less than lack, in bytes.
func choosePoint(l *ledger.Ledger, node string, lack int64) uint64 {
	spare := l.SparePoints(node)
	var helpful []uint64
	for s := range l.SubjectsOrLost() {
		newer, gain := &ledger.Copy{}, int64(0)
		for _, c := range slices.DeleteFunc(l.PointsOf(s), func(c *ledger.Copy) bool { return c.Node != node }) {
			shared := max(0, newer.Bytes-max(0, newer.Written-c.Written))
			if newer = c; !slices.Contains(spare, c.Index) {
				continue
			}
			if gain += max(0, c.Bytes-shared); gain > 0 { // it may link the files of the newer spare points
				helpful = append(helpful, c.Index)
			}
		}
		lack -= gain
	}
	if lack > 0 || len(helpful) == 0 {
		return 0
	}
	return slices.Min(helpful)
}
