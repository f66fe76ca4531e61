package backups

import (
	"errors"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/node/host"
)

const (
	// A backup host spends a thousandth of its time on checks, in equal parts for its backups, but checks a slice of each at least daily.
	verifyShare = 1000
	verifyEvery = 24 * time.Hour
	// verifyBare is how often a bare copy is looked at. It is never a last copy, and there may be many.
	verifyBare = time.Hour
	// A backup is checked every minute if all of this host, at its speed, would take less than quickRound.
	quickRound = 250 * time.Millisecond
)

// VerifyCopies tells the ledger which of the copies on this host are missing or damaged, and which are whole again.
func (n *Backups) VerifyCopies() (err error) {
	backups := map[string][]keptCopy{}
	for _, c := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []keptCopy { return listCopies(l, n.Cfg.ID) }) {
		if key := c.of.Thing().Key; c.Node == n.Cfg.ID && !c.of.IsRestoring() {
			backups[key] = append(backups[key], c)
		}
	}
	maps.DeleteFunc(n.checks, func(key string, _ time.Time) bool { return backups[key] == nil })
	for _, key := range slices.Sorted(maps.Keys(backups)) {
		copies, began := backups[key], time.Now()
		isBare := laneOf(copies[0].of) == laneBare
		hasChanged := func(c keptCopy) bool {
			isNewlyDamaged := c.Loss == "" && n.Cfg.Files.IsDamaged(c.Stage) // a restore or a cp has found that
			return isNewlyDamaged || n.isStaged(c.Stage) == (c.Loss == ledger.CopyMissing)
		}
		if began.Before(n.checks[key]) && (isBare || !slices.ContainsFunc(copies, hasChanged)) {
			continue
		}
		failed := n.verifyBackup(copies)
		round := time.Since(began) * time.Duration(len(backups))
		pause := verifyShare * min(round, verifyEvery/verifyShare)
		if isBare {
			pause = max(pause, verifyBare)
		} else if round < quickRound {
			pause = min(pause, host.ReconcileEvery/2)
		}
		if err = errors.Join(err, failed); failed == nil {
			n.checks[key] = began.Add(pause)
		}
	}
	return err
}

// verifyBackup reads the next slice of one backup's copies, and counts their files.
func (n *Backups) verifyBackup(copies []keptCopy) (err error) {
	var stages []string
	var bytes int64
	for _, c := range copies {
		stages, bytes = append(stages, c.Stage), max(bytes, c.Bytes)
	}
	if err := n.Cfg.Files.CheckContent(n.Life, stages, bytes); err != nil { // a copy may just have been replaced
		n.Log.Debug("the content of a backup is not checked yet", logSubject(copies[0].of), "err", err)
	}
	for _, c := range copies {
		err = errors.Join(err, n.recordLoss(c, n.Cfg.Files.Verify(n.Life, c.Stage)))
	}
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
	isKept := func(l *ledger.Ledger) bool { return isAmong(listStagesInUse(l, n.Cfg.ID), c.Stage) }
	if loss == c.Loss || !ledger.See(n.Cfg.Log, isKept) { // the copy may have been deleted during its check
		return nil
	}
	if loss != "" {
		n.Log.Warn("this host has lost files of a backup", logSubject(c.of), "err", found)
	}

	placement, volume := c.of.Keys()
	_, err := n.Record(ledger.Command{Verify: &ledger.Verify{Placement: placement, Volume: volume, BackupHost: c.BackupHost, Loss: loss}})
	return err
}

// AdoptCopies tells the ledger which of this host's stages are copies that it had before it left the cluster. After a failure
// the next reconciliation tries again.
func (n *Backups) AdoptCopies(stages []string) {
	var found []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if len(stages) > 0 {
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
