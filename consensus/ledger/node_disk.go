package ledger

import (
	"cmp"
	"slices"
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
	case c.Shortage == old.DiskShortage():
		return Result{}
	case c.Shortage == "":
		n.FullDisk, n.diskFreed = nil, l.at.UTC()
	case old.FullDisk == nil:
		n.FullDisk = &FullDisk{Shortage: c.Shortage, Since: l.at.UTC()}
	default:
		n.FullDisk = &FullDisk{Shortage: c.Shortage, Since: old.FullDisk.Since}
	}
	l.putNode(&n)
	return Result{}
}

// HasFullDisk reports whether the disk of the node with this ID is full.
func (l *Ledger) HasFullDisk(node string) bool { return l.nodes[node].DiskShortage() != "" }

// IsKeptOffByDisk reports whether a full disk keeps the queue from starting a container on the node, which must exist.
func (l *Ledger) IsKeptOffByDisk(p *Placement, node string) bool {
	return l.HasFullDisk(node) && !l.Eligibility(p, ForQueue).needsFilesOn(l.nodes[node])
}

// CompareDisks sorts nodes with room before those with a full disk, whose engines may not even create a container.
func (l *Ledger) CompareDisks(a, b string) int {
	return cmp.Compare(l.nodes[a].DiskShortage(), l.nodes[b].DiskShortage())
}

// HasFailedOnFullDisk reports whether the container's last run has an [End.FullDisk].
func (p *Placement) HasFailedOnFullDisk() bool { return p.End != nil && p.End.FullDisk != "" }

// blameDiskFor is how long a disk that has room again still explains a failure. A program may delete its partial output before it exits.
const blameDiskFor = time.Minute

// BlameDisk returns the end of a container's run, which may be nil, with FullDisk set if that applies at the given time.
func (l *Ledger) BlameDisk(p *Placement, end *End, at time.Time) *End {
	const interrupted, killed, terminated = 128 + 2, 128 + 9, 128 + 15
	n := l.nodes[p.Node]
	if n == nil || end == nil || end.Cause != "" || p.Stopped || p.IsStopping() {
		return end
	}
	hasFailed := !slices.Contains([]int{0, interrupted, killed, terminated}, end.Code)
	isFull := n.FullDisk != nil && !n.FullDisk.Since.After(at)
	wasFull := n.diskFreed.After(p.HeldSince()) && at.Sub(n.diskFreed).Abs() < blameDiskFor
	if !hasFailed || !isFull && !wasFull {
		return end
	}
	blamed := *end
	blamed.FullDisk = n.Name
	return &blamed
}

// leaveFullDisk prepares a member that is back in the queue to go to another host. P is about to replace its placement.
func (l *Ledger) leaveFullDisk(p *Placement) {
	if !p.Waits() || p.Job == nil || p.Gang() != nil {
		return
	}
	switch {
	case l.HasFullDisk(p.Node): // a failed start also leaves files in the container, so only a move can take it away
		p.QueueEntry = new(*p.QueueEntry)
		p.QueueEntry.Stays = true
	case p.HasFailedOnFullDisk(): // its host is open again, but the retry would probably fill the disk once more
		p.noteTry(p.Node, l.at)
	}
}
