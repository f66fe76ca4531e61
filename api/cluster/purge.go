package cluster

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// purgeStep is a holding, with the verdict of the purge's plan.
type purgeStep struct {
	holding
	whyKept string
	// versions are the IDs of a dataset's versions. HasLostCopy marks a lost container whose removal would leave its backup.
	versions    []string
	hasLostCopy bool
}

// purgeRun carries out the plan of a purge. Each step is complete in itself, so a repeated purge finishes an interrupted one.
type purgeRun struct {
	*Cluster
	call *fleet.Call
	user string
	done protocol.Plan
	// stays has the IDs of the things that are left. They keep their backups.
	stays map[string]bool
}

// purgeUser deletes those of a user's things that were approved, and that nobody else needs.
func (a *Cluster) purgeUser(w http.ResponseWriter, c *fleet.Call) error {
	asked, err := fleet.ReadPrune(w, c)
	if err != nil {
		return err
	}
	if asked.DryRun || len(asked.Nodes) > 0 {
		return wire.Invalid(`a purge takes only the field "Only": for its plan, see %s`, protocol.PathPlan)
	}
	if err := a.Cfg.Log.Read(c.Context()); err != nil {
		return err
	}

	// A container's backup would keep its image and its datasets.
	steps := a.planPurge(c.Context(), c.Ref, fleet.Approve(asked.Only))
	isNeededByBackups := func(s purgeStep) bool { return s.thing.Kind == ledger.KindImage || s.thing.Kind == ledger.KindDataset }
	run := purgeRun{Cluster: a, call: c, user: c.Ref, stays: map[string]bool{}}
	for _, s := range steps {
		if s.whyKept != "" {
			run.stays[s.subject.ID] = true
		}
	}
	run.deleteThings(slices.DeleteFunc(slices.Clone(steps), isNeededByBackups))
	run.deleteLastCopies()
	run.deleteThings(slices.DeleteFunc(steps, func(s purgeStep) bool { return !isNeededByBackups(s) }))

	wire.Reply(w, http.StatusOK, run.done)
	return nil
}

func (a *Cluster) planPurge(ctx context.Context, user string, approved fleet.Approval) (steps []purgeStep) {
	p, runs := a.newPurge(user), a.askRuns(ctx, user)
	p.approved = approved
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range listHoldings(l, user, runs) {
			step := purgeStep{holding: h, whyKept: p.whyKept(l, &h)}
			p.take(l, &h)

			switch h.thing.Kind {
			case ledger.KindDataset:
				step.versions = listVersionIDs(l, h.thing.Key)
			case ledger.KindContainer:
				step.hasLostCopy = h.thing.Lost && (len(h.backup.Recorded()) > 0 || l.HasLastCopyOfVolume(l.Placement(h.thing.Key)))
			}
			steps = append(steps, step)
		}
	})
	return steps
}

func (r *purgeRun) deleteThings(steps []purgeStep) {
	for _, s := range steps {
		thing := s.subject
		if s.isRemoved {
			thing = thing.Backup()
		}

		switch {
		case r.call.Context().Err() != nil:
			return
		case s.whyKept == keptForAll:
			r.done.Warn(string(thing.Kind) + " " + thing.Name + " is kept: " + keptForAll)
			r.keep(thing, "")
		case s.whyKept != "":
			r.keep(thing, s.whyKept)
		case !s.isRemoved:
			r.deleteThing(s)
		}
	}
}

func (r *purgeRun) keep(thing protocol.Effect, why string) {
	r.stays[thing.ID] = true
	r.done.Add(thing.As(protocol.ChangeKept, why))
}

func (r *purgeRun) deleteThing(s purgeStep) {
	thing := s.subject
	if s.hasLostCopy && !r.deleteBackup(thing, protocol.PathBackup, thing.ID) {
		r.keep(thing, "its backup stays")
		return
	}

	path, query := "/"+string(thing.Kind)+"s/"+s.thing.Key, url.Values{protocol.QueryOwner: {r.user}}
	switch s.thing.Kind {
	case ledger.KindContainer:
		path = "/containers/" + thing.ID
		query.Set("force", "1")
		query.Set("v", "1")
	case ledger.Volume:
		path = "/volumes/" + thing.Name
		query.Set(protocol.QueryIdentity, thing.ID)
	case ledger.Network:
		query.Set(protocol.QueryIdentity, thing.ID)
	case ledger.KindDataset:
		path, query["id"] = protocol.FillPath(protocol.PathDataset, s.thing.Key), s.versions
	}

	switch err := r.DeleteFor(r.call, path, query); {
	case err != nil && !fleet.IsAbsent(err): // an anonymous volume has gone with its container
		r.keep(thing, "its removal has failed: "+err.Error())
	case s.thing.Lost:
		r.done.Add(thing.As(protocol.ChangeLost, ""))
	default:
		r.done.Add(thing.As(protocol.ChangeRemoved, ""))
	}
}

// deleteLastCopies deletes the backups that have outlived the user's containers and volumes, also those that the purge has just left.
func (r *purgeRun) deleteLastCopies() {
	if err := r.Cfg.Log.Read(r.call.Context()); err != nil {
		r.keep(protocol.Effect{Kind: protocol.ItemBackup, Name: "of any removed thing", Owner: r.user}, "the cluster cannot list them: "+err.Error())
		return
	}

	var containers []protocol.Effect
	var volumes []holding
	r.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, gone := range l.LastCopies() {
			if gone.Is(ledger.Removed) && gone.Placement.Owner == r.user {
				containers = append(containers, plans.Container(l, gone.Placement))
			}
		}
	})
	for _, container := range containers {
		r.deleteBackup(container, protocol.PathBackup, container.ID)
	}

	r.Cfg.Log.View(func(l *ledger.Ledger) {
		volumes = listRemovedVolumes(l, func(owner string) bool { return owner == r.user })
	})
	for _, v := range volumes {
		if v.backup.Copy != nil {
			r.deleteBackup(v.subject, protocol.PathVolumeBackup, v.backup.Copy.ID())
		}
	}
}

// deleteBackup reports whether the backup of a thing is gone.
func (r *purgeRun) deleteBackup(thing protocol.Effect, path, ref string) bool {
	if r.stays[thing.ID] {
		return false
	}
	err := r.DeleteFor(r.call, protocol.FillPath(path, ref), url.Values{"force": {"1"}, protocol.QueryOwner: {r.user}})
	if err != nil && !fleet.IsAbsent(err) {
		r.keep(thing.Backup(), "its removal has failed: "+err.Error())
		return false
	}
	r.done.Add(thing.Backup().As(protocol.ChangeRemoved, ""))
	return true
}
