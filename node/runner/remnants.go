package runner

import (
	"errors"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// keepSweeping tries to remove the remnants of a placement until they are gone, and logs each new obstacle.
func (n *Runners) keepSweeping(r *runner) error {
	for logged := ""; ; {
		l := Look{Node: n.Cfg.ID}
		n.Cfg.Log.View(func(lg *ledger.Ledger) { l.read(lg, r.key) })
		if n.recall(r).Tasks.has(Moving) {
			return nil // a later move may still create the container of a new remnant
		}
		var failed error
		for _, remnant := range l.Remnants {
			failed = errors.Join(failed, n.sweepRemnant(remnant))
		}
		if failed == nil || !clock.Tick(n.Life, host.LookEvery) {
			return failed
		}
		if failed.Error() != logged {
			logged = failed.Error()
			n.Log.Warn("what a move has left on this host is not removed yet", "container", l.Remnants[0].Name, "err", failed)
		}
	}
}

// sweepRemnant removes what a migration has left on this host.
func (n *Runners) sweepRemnant(r ledger.Remnant) error {
	if err := n.ReadLedger(); err != nil {
		return err
	}
	due := func(other ledger.Remnant) bool { return other.Migration == r.Migration }
	if !ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return slices.ContainsFunc(l.Remnants(n.Cfg.ID), due) }) {
		return nil
	}
	remove := n.removeOld
	if r.Container == "" {
		remove = n.removeUnfinished
	}
	kept, err := remove(r)
	if err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.MigrateRemoved)
	if kept {
		n.Log.Warn("the old container of a move stays: it was started with plain docker", "container", r.Name)
	} else if err := n.removeVolumes(r); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.MigrateSwept)
	defer n.Kick()
	_, err = n.Record(ledger.Command{Sweep: &ledger.Sweep{Node: n.Cfg.ID, Migration: r.Migration, Kept: kept}})
	return err
}

// FindArrivals returns the names of the unfinished containers that this host may have, by placement.
func (n *Runners) FindArrivals(l *ledger.Ledger) map[string]string {
	arriving := map[string]string{}
	for _, p := range l.Migrating() {
		if p.Target() == n.Cfg.ID {
			arriving[p.ID] = p.Name
		}
	}
	for _, r := range l.Remnants(n.Cfg.ID) {
		if r.Container == "" {
			arriving[r.Placement] = r.Name
		}
	}
	return arriving
}

// removeOld removes the container that has moved away, unless it has run since.
func (n *Runners) removeOld(r ledger.Remnant) (kept bool, err error) {
	has, err := n.Cfg.Engine.Details(n.Life, r.Container)
	if err == nil && (has.Running || has.Started != r.Started) {
		return true, nil
	}
	if err == nil {
		err = n.withSpace(true, func() error { return n.Cfg.Engine.Remove(n.Life, r.Container, false, false) })
	}
	if engine.IsNotFound(err) {
		return false, nil
	}
	return false, err
}

// removeUnfinished removes the new container of a migration that was aborted. What was installed in it goes back to its
// stage first.
func (n *Runners) removeUnfinished(r ledger.Remnant) (kept bool, err error) {
	if r.Stage != "" {
		if err := n.Cfg.Files.Retract(n.Life, r.Stage); err != nil {
			return false, err
		}
	}
	list, err := n.Cfg.Engine.ContainersOf(n.Life, r.Placement)
	if err != nil {
		return false, err
	}
	for _, c := range list {
		if c.Name != r.Name || n.PlacementOf(c.ID) != nil {
			continue
		}
		if has, err := n.Cfg.Engine.Details(n.Life, c.ID); err != nil || has.Started != "" { // after a failed removal it is not Fresh either
			return err == nil, err
		}
		if err := n.Cfg.Files.Retract(n.Life, StageName(r.Migration)); err != nil {
			n.Log.Debug("files not taken out of an unfinished container", "container", r.Name, "err", err) // the source has them
		}
		if err := n.Cfg.Engine.Remove(n.Life, c.ID, false, true); err != nil && !engine.IsNotFound(err) {
			return false, err
		}
	}
	return false, nil
}

// removeVolumes removes the volumes of a remnant, unless the cluster has them on this host by now.
func (n *Runners) removeVolumes(r ledger.Remnant) error {
	for _, name := range r.Volumes {
		isHome := func() bool { o := n.Objects.Object(ledger.Volume, name); return o != nil && o.Home == n.Cfg.ID }
		if isHome() {
			continue
		}
		if r.Container != "" { // an aborted restore may have left links to restore points
			n.OfferAsBasis(n.Life, name, 0)
		}
		if err := n.Cfg.Files.EmptyVolume(n.Life, name); errors.Is(err, files.ErrMounted) {
			n.Log.Warn("the volume of a container that has moved stays", "volume", name, "err", err)
			continue
		} else if err != nil {
			n.Log.Debug("the files of a volume are left to the engine", "volume", name, "err", err)
		}
		if isHome() { // that may have taken minutes
			continue
		}
		removed, err := n.Cfg.Engine.RemoveVolume(n.Life, name)
		if err == nil && !removed && n.Cfg.Archive != nil { // a crash may have left an archived member's stand-in, which mounts it
			if err = n.Cfg.Archive.RemoveLeftStandIns(n.Life); err == nil {
				removed, err = n.Cfg.Engine.RemoveVolume(n.Life, name)
			}
		}
		if err != nil {
			return err
		}
		if !removed {
			n.Log.Warn("the volume of a container that has moved stays: another container uses it", "volume", name)
		}
	}
	return nil
}
