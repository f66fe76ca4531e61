package node

import (
	"errors"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

const (
	// A keeper spends a thousandth of its time on counting the files of a copy, but counts them at least once a day.
	verifyShare = 1000
	verifyEvery = 24 * time.Hour
)

// verifyCopies tells the ledger which of the copies on this host have lost files, and which are whole again.
func (n *Node) verifyCopies() (err error) {
	before, checks := n.backups.checks, map[string]time.Time{}
	for _, c := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []keptCopy { return listCopies(l, n.Cfg.ID) }) {
		if c.Node != n.Cfg.ID || c.of.IsReviving() {
			continue
		}
		began := time.Now()
		if _, gone := n.Cfg.Files.Staged(c.Stage); gone == nil && began.Before(before[c.Stage]) {
			checks[c.Stage] = before[c.Stage]
			continue
		}
		found := n.Cfg.Files.Verify(n.Life, c.Stage)
		pause := min(verifyShare*time.Since(began), verifyEvery)
		if failed := n.recordLoss(c, found); failed != nil {
			err = errors.Join(err, failed)
		} else if !errors.Is(found, files.ErrIncomplete) {
			checks[c.Stage] = began.Add(pause)
		}
	}
	n.backups.checks = checks
	return err
}

// recordLoss records the result of a verification, unless the ledger has it.
func (n *Node) recordLoss(c keptCopy, found error) error {
	var loss ledger.Loss
	switch {
	case errors.Is(found, files.ErrIncomplete):
		loss = ledger.CopyMissing
	case errors.Is(found, files.ErrDamaged):
		loss = ledger.CopyDamaged
	case errors.Is(found, files.ErrUncounted):
		if c.Loss == ledger.CopyDamaged {
			return nil
		}
	case found != nil:
		return found
	}
	if loss == c.Loss {
		return nil
	}
	command := ledger.Command{Verify: &ledger.Verify{Placement: c.of.ID, Keeper: c.Keeper, Loss: loss}}
	if !ledger.See(n.Cfg.Log, (*ledger.Ledger).ChecksCopies) { // all that can be done is a new copy
		if b := c.of.Backup; n.placement(c.of.ID) == nil || b.Asked != 0 || b.Failure != nil {
			return nil
		}
		command = ledger.Command{SetBackup: &ledger.SetBackup{Placement: c.of.ID, Now: true}}
	}
	if loss != "" {
		n.Log.Warn("this host has lost files of a backup", "container", c.of.Name, "err", found)
	}
	_, err := n.record(command)
	return err
}
