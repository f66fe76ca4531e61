package backups

import (
	"errors"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/node/host"
)

const (
	// A backup host spends a thousandth of its time on counting the files of a copy, but counts them at least once a day.
	verifyShare = 1000
	verifyEvery = 24 * time.Hour
	// verifyBare is how often a bare copy is looked at. It is never a last copy, and there may be many.
	verifyBare = time.Hour
)

// VerifyCopies tells the ledger which of the copies on this host have lost files, and which are whole again.
func (n *Backups) VerifyCopies() (err error) {
	before, checks := n.checks, map[string]time.Time{}
	for _, c := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []keptCopy { return listCopies(l, n.Cfg.ID) }) {
		if c.Node != n.Cfg.ID || c.of.IsRestoring() {
			continue
		}
		began := time.Now()
		if began.Before(before[c.Stage]) && (laneOf(c.of) == laneBare || n.isStaged(c.Stage)) {
			checks[c.Stage] = before[c.Stage]
			continue
		}
		found := n.Cfg.Files.Verify(n.Life, c.Stage)
		pause := min(verifyShare*time.Since(began), verifyEvery)
		if laneOf(c.of) == laneBare {
			pause = max(pause, verifyBare)
		}
		if failed := n.recordLoss(c, found); failed != nil {
			err = errors.Join(err, failed)
		} else if !errors.Is(found, files.ErrIncomplete) {
			checks[c.Stage] = began.Add(pause)
		}
	}
	n.checks = checks
	return err
}

// recordLoss records the result of a verification, unless the ledger has it.
func (n *Backups) recordLoss(c keptCopy, found error) error {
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
	placement, volume := c.of.Keys()
	command := ledger.Command{Verify: &ledger.Verify{Placement: placement, Volume: volume, BackupHost: c.BackupHost, Loss: loss}}
	if !ledger.See(n.Cfg.Log, (*ledger.Ledger).ChecksCopies) { // all that can be done is a new copy
		if b := c.of.Copying(); n.Placement(placement) == nil || b.Asked != 0 || b.Failure != nil {
			return nil
		}
		command = ledger.Command{SetBackup: &ledger.SetBackup{Placement: placement, Now: true}}
	}
	if loss != "" {
		n.Log.Warn("this host has lost files of a backup", logSubject(c.of), "err", found)
	}
	_, err := n.Record(command)
	return err
}

// AdoptCopies tells the ledger which of this host's stages are copies that it had before it left the cluster. One whose record
// was lost with the data directory cannot be started, and stays as it is. After a failure the next reconciliation tries again.
func (n *Backups) AdoptCopies(stages []string) {
	var found []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if len(stages) > 0 && l.KeepsLastCopies() {
			found = slices.DeleteFunc(l.StrayCopies(), func(stage string) bool { return !slices.Contains(stages, stage) })
		}
	})
	found = slices.DeleteFunc(found, func(stage string) bool { _, err := n.Cfg.Files.Staged(stage); return err != nil })
	for len(found) > 0 {
		if _, err := n.Record(ledger.Command{Adopt: &ledger.Adopt{Node: n.Cfg.ID, Copies: host.TakeRefs(&found)}}); err != nil {
			n.Log.Warn("this host has backups that the cluster cannot use yet", "err", err)
			return
		}
	}
}

func (n *Backups) isStaged(stage string) bool {
	_, err := n.Cfg.Files.Staged(stage)
	return err == nil
}
