package node

import (
	"context"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/backups"
	"ddocker/node/runner"
)

// sweepFiles removes the stages of migrations that are over, and the images with the files of removed containers. It also
// renews the ballast, and verifies backups. The ledger must have been read.
func (n *Node) sweepFiles(ctx context.Context, images []engine.Image, list []engine.Container) {
	var stages []string // listed first: a stage is made after its migration is in the ledger
	var err error
	if n.Cfg.Files != nil {
		if err := n.Cfg.Files.KeepBallast(ctx); err != nil {
			n.Log.Debug("no space held in reserve on Docker's disk", "err", err)
		}
		stages, err = n.Cfg.Files.Stages()
		n.InBackground("repair stages", func() error { return n.Cfg.Files.RepairStages(n.Life) })
		n.InBackground("sweep volumes", func() error { return n.Volumes.SweepVolumes(stages) })
		n.InBackground("verify backups", n.Backups.VerifyCopies)
		n.InBackground("expire backups", n.Backups.ExpireBackups)
		n.Backups.StartSweep()
	}
	n.Backups.AdoptCopies(stages)
	var kept []string // placements with a backup here, and those from which its copies were made
	needed, arriving := map[string]bool{}, false
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.Migrating() {
			needed[runner.StageName(p.Migration.ID)], arriving = true, arriving || p.Target() == n.Cfg.ID
		}
		for _, stage := range slices.Concat(stages, backups.ExpectedStages(l, n.Cfg.ID)) {
			placement, _ := ledger.StagedPlacement(stage)
			kept = append(kept, placement)
		}
		for _, p := range l.KeptOn(n.Cfg.ID) {
			kept = append(kept, p.ID)
		}
		for _, r := range l.Remnants(n.Cfg.ID) {
			needed[runner.StageName(r.Migration)] = r.Container == ""
		}
	})
	for _, stage := range stages {
		if strings.HasPrefix(stage, runner.MigrationStages) && !needed[stage] {
			n.InBackground("drop "+stage, func() error { return n.Cfg.Files.Drop(n.Life, stage, files.DropScratch) })
		}
	}

	for _, i := range images {
		isUsed := slices.Contains(kept, i.FilesOf) || slices.ContainsFunc(list, func(c engine.Container) bool { return c.ImageID == i.ID })
		if err == nil && !isUsed && !arriving { // the image of an arrival has no container yet
			err = n.Cfg.Engine.SweepFiles(ctx, i.ID)
		}
	}
	if err != nil {
		n.Log.Debug("files of removed containers not removed yet", "err", err)
	}
}
