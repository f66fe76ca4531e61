package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// listSweepInputs returns what the ledger says about a node's stages. A sweep is due when that changes. The result is not nil.
func listSweepInputs(l *ledger.Ledger, node string) []string {
	inputs := slices.Concat(listStagesInUse(l, node), []string{""}, ExpectedStages(l, node))
	for _, order := range l.DiscardsFor(node) {
		inputs = append(inputs, order.Stage)
	}
	return inputs
}

// StartSweep makes the ledger and this host's stages agree, in the background.
func (n *Backups) StartSweep() { n.InBackground("sweep backups", n.sweep) }

// sweep labels this host's restore points, reports those that the ledger lacks, and deletes what [planSweep] allows.
func (n *Backups) sweep() error {
	if err := n.sweeping.Acquire(n.Life); err != nil {
		return err
	}
	defer n.sweeping.Release()

	// The stages are listed first, because a stage is made after the ledger expects it.
	stages, err := n.Cfg.Files.Stages()
	stages = slices.DeleteFunc(stages, func(s string) bool { return !isBackupStage(s) })
	if err == nil && len(stages) > 0 {
		err = n.ReadLedger()
	}
	if err != nil {
		return err
	}

	var inputs []string
	var listed []keptCopy
	var isRegistered bool
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		inputs, listed, isRegistered = listSweepInputs(l, n.Cfg.ID), listCopies(l, n.Cfg.ID), l.Node(n.Cfg.ID) != nil
	})
	if !isRegistered {
		return errors.New("this host is not registered in the cluster")
	}

	n.writeLabels(listed)
	plan := n.plan(stages, listed)
	if err := errors.Join(n.reportFound(plan.found), n.carryOutDrops(plan)); err != nil {
		return fmt.Errorf("sweep backups: %w", err)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.swept, n.unknown = inputs, plan.unknown
	return nil
}

// plan reads the stages that are not among the listed copies, and decides on them.
func (n *Backups) plan(stages []string, listed []keptCopy) sweepPlan {
	isListed := map[string]bool{}
	for _, c := range listed {
		isListed[c.Stage] = true
	}
	var others []stored
	for _, stage := range stages {
		if !isListed[stage] {
			others = append(others, n.examine(stage))
		}
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	var writing []string
	for _, pass := range n.passes {
		writing = append(writing, stagesOfPass(pass.stage)...)
	}
	plan := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) sweepPlan { return planSweep(l, n.Cfg.ID, others, writing) })

	// An order may be newer than the list of copies.
	plan.obeyed = slices.DeleteFunc(plan.obeyed, func(stage string) bool { return isListed[stage] })
	return plan
}

// writeLabels brings the labels of this host's copies up to date. That also migrates the points of older releases.
func (n *Backups) writeLabels(listed []keptCopy) {
	was := n.labelled
	n.labelled = make(map[string]gist, len(listed))

	for _, c := range listed {
		if c.Node != n.Cfg.ID || c.Loss == ledger.CopyMissing {
			continue
		}

		wanted := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *label { return newLabel(l, n.Cfg.ID, c.of, *c.Copy) })
		wanted.NeedsOrder = true
		gist := wanted.gist()
		if was[c.Stage] != gist {
			if err := n.writeLabel(c.Stage, wanted); err != nil { // a later sweep tries again
				n.Log.Debug("a restore point is not described on its disk yet", logSubject(c.of), "err", err)
				continue
			}
		}
		n.labelled[c.Stage] = gist
	}
}

func (n *Backups) writeLabel(stage string, wanted *label) error {
	has := n.examine(stage)
	isCurrent := has.label != nil && !has.IsDraft && has.label.gist() == wanted.gist()
	if isCurrent || !has.mayBePoint() {
		return nil
	}
	return n.Cfg.Files.SetLabel(n.Life, stage, wanted.encode())
}

// reportFound tells the ledger of points that it lacks, with the newest description of each backup.
func (n *Backups) reportFound(found map[string][]*label) error {
	for _, history := range slices.Sorted(maps.Keys(found)) {
		newest := slices.MaxFunc(found[history], func(a, b *label) int { return a.Point.At.Compare(b.Point.At) })
		report := ledger.ReportPoints{Node: n.Cfg.ID, Of: newest.Of}
		for _, one := range found[history] {
			report.Points = append(report.Points, one.Point)
		}

		n.Log.Info("restore points found", logSubject(newest.Of.Subject()), "points", len(report.Points))
		if _, err := n.Record(ledger.Command{ReportPoints: &report}); err != nil {
			return err
		}
	}
	return nil
}

func (n *Backups) carryOutDrops(plan sweepPlan) (failed error) {
	for _, d := range plan.drops {
		n.Cfg.Crash.At(crash.BackupDropping)
		if err := n.Cfg.Files.Drop(n.Life, d.stage, d.reason); err != nil {
			failed = errors.Join(failed, err)
			plan.obeyed = slices.DeleteFunc(plan.obeyed, func(stage string) bool { return stage == d.stage })
		}
	}

	for len(plan.obeyed) > 0 {
		done := ledger.ConfirmDiscards{Node: n.Cfg.ID, Stages: host.TakeRefs(&plan.obeyed)}
		if _, err := n.Record(ledger.Command{ConfirmDiscards: &done}); err != nil {
			return errors.Join(failed, err)
		}
	}
	return failed
}

// ExpireBackups ends the backups of removed volumes whose time is over. The leader does that, because their hosts may be gone.
func (n *Backups) ExpireBackups() error {
	isDue := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.ExpiredBackups(time.Now())) > 0 })
	if !isDue || n.Cfg.Leads == nil || !n.Cfg.Leads() {
		return nil
	}
	_, err := n.Record(ledger.Command{ExpireBackups: &ledger.ExpireBackups{}})
	return err
}

// ListUnknownStages returns the directories of the backups that stay on this host although the cluster cannot use them.
func (n *Backups) ListUnknownStages() (dirs []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.unknown {
		dirs = append(dirs, cmp.Or(s.Dir, s.stage))
	}
	return dirs
}

// DropUnlessPoint deletes a stage of a host that has left its cluster, unless the stage may be a restore point.
func (n *Backups) DropUnlessPoint(ctx context.Context, stage string) error {
	if n.examine(stage).mayBePoint() {
		return nil
	}
	return n.Cfg.Files.Drop(ctx, stage, files.DropUnrecorded)
}
