package ledger

import "strings"

// handoverSuffix ends the name of a [Ledger.HandoverStage].
const handoverSuffix = "-left"

// swapBackupHost makes the former holder the backup host of a subject that has moved to its backup's host.
func (l *Ledger) swapBackupHost(s Subject, from string) {
	b, former := s.BackupRecord(), l.nodes[from]
	// In old logs, the former holder did not become the backup host.
	if l.replaysBelow(29) || b == nil || former == nil || from == s.Holder() {
		return
	}
	needsHost := b.BackupHost.Node == s.Holder() || b.BackupHost.Node == "" && b.Failure == nil
	if needsHost && former.Unschedulable() == "" && former.FullDisk == nil {
		l.changeBackup(s, func(b *Backup) { b.BackupHost = l.newBackupHost(from, s) })
	}
}

// HandoverStage returns the stage in which a node keeps the files of a volume that has left it, as the basis of the backup's
// next copy. It returns "" if the node has no use for them.
func (l *Ledger) HandoverStage(volume, node string) string {
	o := l.Object(Volume, volume)
	b := o.BackupRecord()
	if b == nil || b.IsTurnedOff() || b.BackupHost.Node != node || b.Directory != (Directory{}) {
		return ""
	}
	if c := l.CopyOn(o, node); c != nil && c.Bytes > b.Copy.Bytes/2 { // the node would store these files twice
		return ""
	}
	return volumeBackupStage(volume) + handoverSuffix
}

// IsHandoverStage reports whether a stage is a [Ledger.HandoverStage], which is never a restore point.
func IsHandoverStage(stage string) bool { return strings.HasSuffix(stage, handoverSuffix) }
