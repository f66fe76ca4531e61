package moves

import (
	"fmt"
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// endBackup ends a container's backup, and deletes its restore points.
func (a *Moves) endBackup(w http.ResponseWriter, c *fleet.Call) error {
	plan, err := a.planBackupEnd(c)
	if err != nil {
		return err
	}

	id := c.Container.Placement.ID
	command := ledger.Command{SetBackup: &ledger.SetBackup{Placement: id, Off: true}}
	if !c.Container.Is(ledger.Present) {
		command = ledger.Command{Forget: &ledger.Forget{Placement: id, Backup: true}}
	}
	command.Impacts = plans.Impacts(c.Caller.Name, plan.Effects...)
	return a.DecideAndAcknowledge(w, c, command)
}

func (a *Moves) planBackupEnd(c *fleet.Call) (plan protocol.Plan, err error) {
	p, err := requireManaged(c.Container)
	if err != nil {
		return plan, err
	}
	var ref, restore string
	var lacksVolume, savesOthers bool
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		ref, restore, lacksVolume = l.CopyRef(p), l.AdviseRestore(p), l.HasLastCopyOfVolume(p)
		savesOthers = lacksVolume && len(l.OwnVolumesIn(p, l.CopyOf(p))) < len(l.CopyOf(p).Volumes)
	})

	if savesOthers && (c.Expects.IsSet() || !a.Who(c).Admin()) {
		return plan, conflict(`the backup of %s stays, because it may be the last copy of another user's volume: an admin can give both to one user with "ddocker chown"`, ref)
	}
	isLost := !c.Container.Is(ledger.Present)
	mayBeLast := restore != "" && !p.IsRestoring() && (isLost || lacksVolume || !a.isShown(c.Context(), p))
	if mayBeLast && !wire.ParseBool(c.URL.Query().Get("force")) {
		return plan, &wire.StatusError{Status: http.StatusConflict, Kind: protocol.KindLastCopy, Message: fmt.Sprintf(
			`the backup of %s may be the last copy of its files, because no reachable host has them all: %s, and "ddocker backup %s off --force" deletes the backup permanently`, ref, restore, ref)}
	}

	names := a.CallVolumes(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		container := plans.Container(l, p)
		plan.Add(plans.DeletePoints(container, p.Backup, mayBeLast)...)
		if isLost || p.Backup == nil {
			return
		}
		plan.Add(container.As(protocol.ChangeNoBackups, ""))
		for _, o := range l.BackedUpOnlyFor(p) {
			plan.Add(plans.Object(l, o, names.Of(o.Name)).As(protocol.ChangeNoBackups, "the restore points stay until they expire"))
		}
		if p.Failover > 0 {
			plan.Warn(fmt.Sprintf(`without a backup, %s fails over without the files that it has written, and not at all if it has a local volume: see "ddocker why %[1]s"`, p.Name))
		}
	})
	return plan, nil
}

// endVolumeBackup ends a volume's backup, and deletes its restore points.
func (a *Moves) endVolumeBackup(w http.ResponseWriter, c *fleet.Call, v backedUpVolume) error {
	plan, err := a.planEndOf(c, v)
	if err != nil {
		return err
	}

	set := ledger.SetBackup{Volume: v.Name, Off: true}
	if copies := v.Backup.Recorded(); len(copies) > 0 && !v.Is(ledger.Present) {
		set.Last = copies[0].Stage
	}
	if _, err := a.Decide(c.Context(), ledger.Command{SetBackup: &set, Impacts: plans.Impacts(c.Caller.Name, plan.Effects...)}); err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}

	for _, warning := range plan.Cautions() {
		wire.Warn(w.Header(), warning)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *Moves) planVolumeBackupEnd(c *fleet.Call) (protocol.Plan, error) {
	v, err := a.findVolume(c)
	if err != nil {
		return protocol.Plan{}, err
	}
	return a.planEndOf(c, v)
}

func (a *Moves) planEndOf(c *fleet.Call, v backedUpVolume) (plan protocol.Plan, err error) {
	lastCopy := a.refuseLastCopy(c, v)
	if lastCopy != nil && !wire.ParseBool(c.URL.Query().Get("force")) {
		return plan, lastCopy
	}

	a.Cfg.Log.View(func(l *ledger.Ledger) {
		volume := plans.Object(l, v.Object, v.name)
		getsBackups := v.Is(ledger.Present) && v.Backup != nil
		if askers := l.ListAskers(v.Object); getsBackups && len(askers) > 0 {
			asker := "an admin's container"
			if own := slices.IndexFunc(askers, func(p *ledger.Placement) bool { return p.Owner == v.Owner }); own >= 0 {
				asker = "container " + askers[own].Name
			}
			plan.Warn(fmt.Sprintf(`volume %s keeps its backup as long as %s has one: see "ddocker backup"`, v.name, asker))
			if !v.Backup.ForContainers {
				plan.Add(volume.As(protocol.ChangeNoBackups, "except those that "+asker+" asks for"))
			}
			return
		}

		plan.Add(plans.DeletePoints(volume, v.Backup, lastCopy != nil)...)
		if getsBackups {
			plan.Add(volume.As(protocol.ChangeNoBackups, ""))
		}
	})
	return plan, nil
}

// refuseLastCopy returns a refusal if a volume's backup may have the last copy of its files.
func (a *Moves) refuseLastCopy(c *fleet.Call, v backedUpVolume) error {
	copies := v.Backup.Recorded()
	if len(copies) == 0 {
		return nil
	}
	if !a.isVolumeShown(c.Context(), v.VolumeRecord) {
		return &wire.StatusError{Status: http.StatusConflict, Kind: protocol.KindLastCopy, Message: fmt.Sprintf(
			`the backup of volume %s may be the last copy of its files, because no reachable host has them: %s restores it, `+
				`and "ddocker volume backup %s off --force" deletes it permanently`, v.name, advice.RestoreVolume(c.Ref), c.Ref)}
	}
	if withFiles := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Copy { return l.LastWithFiles(v.Object, copies[0]) }); withFiles != nil {
		return &wire.StatusError{Status: http.StatusConflict, Kind: protocol.KindLastCopy, Message: fmt.Sprintf(
			`the backup of volume %s may be the last copy of its files, because the volume has become empty: %s restores them, `+
				`and "ddocker volume backup %s off --force" deletes them permanently`, v.name, advice.RestoreVolume(c.Ref).At(withFiles.Index), c.Ref)}
	}
	return nil
}
