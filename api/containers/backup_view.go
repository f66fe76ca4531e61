package containers

import (
	"encoding/json"
	"slices"

	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// DescribeBackup returns the state of a subject's backup as far as other users may see it, or nil.
func DescribeBackup(l *ledger.Ledger, s ledger.Subject) *protocol.Backup {
	b := s.BackupRecord()
	if b == nil {
		return nil
	}
	is := &protocol.Backup{Every: wish.FormatBackup(b.Every), Pause: b.Pause}
	if all := l.CopiesOf(s); len(all) > 0 {
		is.Copy, is.Lacks = DescribeCopy(l, s, all[0]), slices.Clone(all[0].Binds)
		is.Paused, is.NoPause = all[0].Paused, all[0].NoPause
		for _, v := range all[0].Shared {
			is.Lacks, is.LacksVolume = append(is.Lacks, v.At), true
		}
		if len(all) > 1 {
			is.Sound = new(DescribeCopy(l, s, all[1]))
		}
	}
	if f := b.Failure; f != nil {
		is.Failing = f.Since
	}
	if p, isContainer := s.(*ledger.Placement); isContainer {
		is.Suspended = l.SuspendedBy(p) != nil
	}
	return is
}

// DescribeCopy returns what clients are told about one copy of a subject.
func DescribeCopy(l *ledger.Ledger, s ledger.Subject, c *ledger.Copy) protocol.Copy {
	return protocol.Copy{
		Host: l.Node(c.Node).Name, At: c.At, Bytes: c.Bytes, Consistency: c.Consistency, Damaged: c.Loss == ledger.CopyDamaged,
		AtHome: c.Node == s.Holder() && l.Subject(s.Keys()) != nil,
	}
}

// showBackup makes the labels say how the container is copied now.
func showBackup(inspection []byte, p *ledger.Placement) []byte {
	return wire.Edit(inspection, "Config/Labels", func(text []byte) []byte {
		labels := wire.Row{}
		if string(text) != "null" && json.Unmarshal(text, &labels) != nil || p.Backup == nil && labels[protocol.LabelBackup] == nil {
			return text
		}
		if delete(labels, protocol.LabelBackup); p.Backup != nil {
			labels[protocol.LabelBackup] = wire.Raw(wish.FormatBackup(p.Backup.Every))
		}
		_, hasChosen := labels[protocol.LabelBackupPause]
		if delete(labels, protocol.LabelBackupPause); p.Backup != nil && p.Backup.Pause {
			labels[protocol.LabelBackupPause] = wire.Raw("true")
		} else if hasChosen && p.FailsOver() { // a container that is created from these labels would pause by default
			labels[protocol.LabelBackupPause] = wire.Raw("false")
		}
		return wire.Raw(labels)
	})
}
