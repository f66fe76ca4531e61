package backups

import (
	"context"
	"errors"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
)

// copyVolume makes the deposit's stage equal to a volume, and completes the deposit.
func (n *Backups) copyVolume(ctx context.Context, o *ledger.Object, d *ledger.Deposit) error {
	d.Directory.Node = o.Home
	facts, err := n.Cfg.Files.ExamineVolume(ctx, o.Home, o.Name, -1)
	if err != nil {
		return err
	}
	pass := files.Pull{Stage: d.Stage, Basis: n.findBasis(o, d.Stage), From: files.Source{Node: o.Home, Volume: o.Name}}
	if !o.Backup.IsOf(o.Home, facts.Identity) { // the ledger keeps the old copy apart
		pass.Basis = d.Stage
	}
	made := &ledger.Copy{}
	if err := n.pullCopy(ctx, o, pass, made, func() error { return nil }); err != nil {
		return err
	}
	copied, err := n.Cfg.Files.Staged(d.Stage)
	if err == nil {
		d.Copy, d.Directory.ID = made, copied.Volume.Identity
	}
	return err
}

// isMountedElsewhere reports whether the settings have given a backup to a volume of this host that a plugin or a device has.
// The ledger cannot tell that of a volume that a container has created.
func (n *Backups) isMountedElsewhere(name string) bool {
	if o := n.Objects.Object(ledger.Volume, name); o == nil || o.Backup == nil || !o.Backup.Usual || o.Backup.Copy != nil {
		return false
	}
	_, err := n.Cfg.Files.ExamineVolume(n.Life, n.Cfg.ID, name, -1)
	return errors.Is(err, engine.ErrMountedVolume)
}
