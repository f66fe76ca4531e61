package backups

import (
	"context"
	"errors"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// CheckPause returns an error unless the owner of this host's files has asked for pauses, and owns all their writers.
func (n *Backups) CheckPause(ctx context.Context, from files.Source, writers []string) error {
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return err
	}
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) error { return checkPause(l, from, writers) })
}

func checkPause(l *ledger.Ledger, from files.Source, writers []string) error {
	var backup *ledger.Backup
	var owner string
	if o := l.Object(ledger.Volume, from.Volume); o != nil {
		backup, owner = o.Backup, o.Owner
	} else if p := l.PlacementOf(from.Container); p != nil {
		backup, owner = p.Backup, p.Owner
	}
	switch {
	case backup == nil || !backup.Pause:
		return errors.New("the backup may not pause")
	case len(writers) == 0: // yet the files change
		return protocol.NoPauseOutside
	}
	for _, id := range writers {
		if p := l.PlacementOf(id); p == nil {
			return protocol.NoPauseOutside
		} else if p.Owner != owner {
			return protocol.NoPauseOthers
		}
	}
	return nil
}
