package ledger

import "slices"

// A host never takes a missing record for an order to delete: the ledger may be older than its disk, or belong to a new cluster.
// So from level 31 on, the ledger orders each deletion of a restore point, and remembers the order until it is carried out.

// maxDiscards limits the orders that wait for absent hosts. A point whose order is forgotten is found again.
const maxDiscards = 1 << 14

// Discard is the order to delete the files of a restore point.
type Discard struct {
	BackupHost
	Reason DiscardReason `json:"reason"`
}

// DiscardReason says why a restore point may be deleted.
type DiscardReason string

// The only reasons.
const (
	DiscardExpired DiscardReason = "expired"
	DiscardRemoved DiscardReason = "removed" // a person has removed its backup
	DiscardMoved   DiscardReason = "moved"   // another host has the point now
)

// ConfirmDiscards says that a node has deleted these stages. Only that node sends it.
type ConfirmDiscards struct {
	Node   string   `json:"node"`
	Stages []string `json:"stages"`
}

// discard orders the deletion of restore points. The caller takes them out of their backup.
func (l *Ledger) discard(reason DiscardReason, points ...*Copy) {
	// In old logs, hosts needed no order: they deleted what the log had ceased to list.
	if l.replaysBelow(31) {
		return
	}
	for _, c := range points {
		l.discards = append(l.discards, Discard{c.BackupHost, reason})
	}
	l.discards = l.discards[max(0, len(l.discards)-maxDiscards):]
}

// discardFrom takes points out of a backup, and orders their deletion. The backup must not be the ledger's own.
func (l *Ledger) discardFrom(b *Backup, reason DiscardReason, drop func(*Copy) bool) {
	l.discard(reason, slices.DeleteFunc(b.Points(), func(c *Copy) bool { return !drop(c) })...)
	*b = *b.without(drop)
}

// discardRemoved discards those points of a removed container that no other record has taken over.
func (l *Ledger) discardRemoved(points []*Copy) {
	if len(points) > 0 && l.FindStage(points[0].Stage) == nil {
		l.discard(DiscardRemoved, points...)
	}
}

// MayBeOn reports whether a node may have a stage. A host that has joined again is another node, so the stages of a node that has
// gone may be anywhere.
func (l *Ledger) MayBeOn(stage BackupHost, node string) bool {
	return stage.Node == node || l.nodes[stage.Node] == nil
}

// DiscardsFor returns the orders that may concern a node.
func (l *Ledger) DiscardsFor(node string) []Discard {
	return except(l.discards, func(d *Discard) bool { return !l.MayBeOn(d.BackupHost, node) })
}

// isDiscarded reports whether a restore point has expired or was removed, and may still be on a disk.
func (l *Ledger) isDiscarded(stage string) bool {
	return slices.ContainsFunc(l.discards, func(d Discard) bool { return d.Stage == stage && d.Reason != DiscardMoved })
}

// StagesInRestores returns the stages that restores are reading. Their deletion must wait.
func (l *Ledger) StagesInRestores() (stages []string) {
	for _, o := range l.Transferring() {
		if o.IsRestoring() {
			stages = append(stages, o.Transfer.Restore.Stage)
		}
	}

	for _, p := range l.Migrating() {
		if !p.IsRestoring() {
			continue
		}
		for _, v := range p.Migration.Restore.Volumes {
			if v.From != nil {
				stages = append(stages, v.From.Stage)
			}
		}
	}
	return stages
}

func (l *Ledger) confirmDiscards(c *ConfirmDiscards) Result {
	l.discards = except(l.discards, func(d *Discard) bool { return l.MayBeOn(d.BackupHost, c.Node) && slices.Contains(c.Stages, d.Stage) })
	if len(l.discards) == 0 {
		l.discards = nil // as after a snapshot
	}
	return Result{}
}
