package ledger

import (
	"time"

	"ddocker/protocol"
)

// FullDisk says that a disk of a node's engine is full. It has no figures, so a steady disk causes no log entry.
type FullDisk struct {
	Shortage protocol.DiskShortage `json:"shortage"`
	Since    time.Time             `json:"since"`
}

// ReportDisk says that a node's disk has become full, or has room again. Only the node sends it.
type ReportDisk struct {
	Node     string                `json:"node"`
	Shortage protocol.DiskShortage `json:"shortage,omitempty"`
}

// DiskShortage returns what the disk of a node lacks, or "". The node may be nil.
func (n *Node) DiskShortage() protocol.DiskShortage {
	if n == nil || n.FullDisk == nil {
		return ""
	}
	return n.FullDisk.Shortage
}

func (l *Ledger) reportDisk(c *ReportDisk) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}
	n := *old
	switch {
	case c.Shortage == "":
		n.FullDisk = nil
	case old.FullDisk == nil:
		n.FullDisk = &FullDisk{Shortage: c.Shortage, Since: l.at.UTC()}
	default:
		n.FullDisk = &FullDisk{Shortage: c.Shortage, Since: old.FullDisk.Since}
	}
	l.putNode(&n)
	return Result{}
}
