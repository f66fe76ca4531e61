package objects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// ReportNamesakes tells the ledger which adopted volumes cannot come here, because this engine has another volume of their name.
func (n *Objects) ReportNamesakes(ctx context.Context) error {
	if err := n.Preparing.Acquire(ctx); err != nil { // a placeholder begins as an ordinary volume
		return err
	}
	defer n.Preparing.Release()
	adopted := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object {
		return slices.DeleteFunc(l.Objects(ledger.Volume), func(o *ledger.Object) bool { return !l.IsAdoptedVolume(o) })
	})
	if len(adopted) == 0 || n.Cfg.Files == nil {
		return nil
	}
	listed, isComplete, err := n.Cfg.Engine.ListVolumes(ctx)
	if err != nil {
		return err
	}
	for _, o := range adopted {
		isListed := listed[o.Name] != ""
		exists := isListed && ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsNamesake(ledger.Volume, o.Name, n.Cfg.ID) })
		if exists {
			isPlaceholder, err := n.Cfg.Files.IsPlaceholder(ctx, o.Name)
			if err != nil {
				return err
			}
			exists = !isPlaceholder
		}
		if exists == slices.Contains(o.Namesakes, n.Cfg.Name) || !isListed && !isComplete {
			continue
		}
		if _, err := n.Record(ledger.Command{ReportNamesake: &ledger.ReportNamesake{Node: n.Cfg.ID, Volume: o.Name, Exists: exists}}); err != nil {
			return err
		}
	}
	return nil
}

// ReportVolumesIfDue is [Objects.ReportVolumes] for the loop that reconciles, which most events wake.
func (n *Objects) ReportVolumesIfDue(ctx context.Context) error {
	if time.Since(n.volumesReported) < host.ReconcileEvery/2 {
		return nil
	}
	if err := n.ReportVolumes(ctx); err != nil {
		return err
	}
	n.volumesReported = time.Now()
	return nil
}

// ReportVolumes tells the ledger the names of this engine's unmanaged volumes, if they have changed.
func (n *Objects) ReportVolumes(ctx context.Context) error {
	if err := n.reporting.Acquire(ctx); err != nil {
		return err
	}
	defer n.reporting.Release()
	mine, leftovers := n.objectsHere() // first, because the ledger may have forgotten them when the list arrives
	listed, isComplete, err := n.Cfg.Engine.ListVolumes(ctx)
	if err != nil {
		return err
	}
	for _, o := range mine {
		if o.Kind == ledger.Volume {
			delete(listed, o.Name)
		}
	}
	for _, f := range leftovers {
		if f.Kind == ledger.Volume {
			delete(listed, f.Name)
		}
	}

	var known, names []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if self := l.Node(n.Cfg.ID); self != nil {
			known = self.UnmanagedVolumes
		}
		names = slices.Collect(maps.Keys(listed))
		if !isComplete {
			names = append(names, known...)
		}
		names = slices.DeleteFunc(names, func(name string) bool {
			return engine.AnonymousName.MatchString(name) || !l.IsUnmanagedOn(ledger.Volume, name, n.Cfg.ID)
		})
	})
	slices.Sort(names)
	names = slices.Compact(names)
	names = names[:min(len(names), ledger.MaxReportedVolumes)]

	if !slices.Equal(names, known) {
		_, err = n.Record(ledger.Command{ReportVolumes: &ledger.ReportVolumes{Node: n.Cfg.ID, Names: names}})
	}
	return err
}

// checkNoUnmanagedUser keeps the empty volume of an unmanaged container from becoming the placeholder of o. That container
// would later write to the files of o.
func (n *Objects) checkNoUnmanagedUser(ctx context.Context, o *ledger.Object) error {
	if _, isRecorded := o.Instance(n.Cfg.ID); isRecorded {
		return nil
	}
	facts, err := n.Cfg.Files.ExamineVolume(ctx, n.Cfg.ID, o.Name, -1)
	if engine.IsNotFound(err) || facts.IsPlaceholder || facts.Sealed != 0 {
		return nil
	}
	for _, user := range facts.Users {
		if isOurs, err := n.Cfg.Engine.IsMadeByCluster(ctx, user.ID); err != nil {
			return err
		} else if !isOurs {
			return host.Final(n.refuseNamesake(o.Name))
		}
	}
	return err
}

// RenameUnmanagedVolume moves the files and labels of a volume that no container mounts into a new volume. A crash leaves at
// most an empty volume too many.
func (n *Objects) RenameUnmanagedVolume(ctx context.Context, name, to string) error {
	if err := n.Preparing.Acquire(ctx); err != nil {
		return err
	}
	defer n.Preparing.Release()
	facts, err := n.Cfg.Files.ExamineVolume(ctx, n.Cfg.ID, name, -1)
	if err != nil {
		return err
	}
	if _, err := n.Cfg.Files.ExamineVolume(ctx, n.Cfg.ID, to, -1); !engine.IsNotFound(err) {
		return errors.Join(err, fmt.Errorf("host %s may have a volume %s already", n.Cfg.Name, to))
	}
	if err := n.createVolume(ctx, &ledger.Object{Name: to}, facts); err != nil {
		return err
	}
	empty := name
	if err = n.Cfg.Files.SwapVolumes(ctx, name, to); err != nil {
		empty = to
	}
	if _, err := n.Cfg.Engine.DiscardVolume(ctx, empty); err != nil {
		n.Log.Warn("the renaming of a volume has left an empty volume", "volume", empty, "err", err)
	}
	return err
}
