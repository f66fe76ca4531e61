package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func (a *Cluster) planChown(c *fleet.Call) (protocol.Plan, error) {
	command, err := a.readChown(c)
	if err != nil {
		return protocol.Plan{}, err
	}
	_, plan, err := a.planGift(c.Context(), command)
	return plan, err
}

// planGift returns the things that a chown gives away, and its plan. It adds the real paths to the command, so that no others
// are approved than the plan names. Things are given one kind at a time, so a change that blocks a container is not refused.
func (a *Cluster) planGift(ctx context.Context, command *chownPlan) (things []ledger.Belonging, plan protocol.Plan, err error) {
	to, isShared := command.To, a.findShared(command.To)
	var affected []protocol.Effect
	var refusal *ledger.Refusal
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if things, refusal = l.PlanChown(&command.Chown); refusal != nil {
			return
		}
		goesAlong := func(owner string) bool { return command.TakesAll(ledger.Volume, owner) && owner != to }
		given := append(describeHoldings(l, things), listRemovedVolumes(l, goesAlong)...)
		for i := range given {
			if b := given[i].thing; b.NewName != "" {
				plan.Warn(fmt.Sprintf("%s %s gets the name %s, so commands that use the old name must be changed", b.Kind, b.Name, b.NewName))
			}
			plan.Add(give(l, &given[i], command, isShared)...)
		}
		plan.Warn(listJobSplits(l, things, to)...)
		plan.Warn(listExceptions(l, things, to)...)
		markShared(l, &plan)
		affected = listAffected(l, given, to)
	})
	if refusal != nil {
		return nil, plan, refusal
	}

	forecasts := a.addBlocked(ctx, &plan, fleet.Supposed{User: to, Given: things}, affected)

	a.addSecrets(ctx, &plan, to)

	// The new owner can also read a container's mounts.
	opened := plan.Select(func(e protocol.Effect) bool {
		return e.Change == protocol.ChangeReadable && e.Kind == protocol.ItemContainer
	}).Effects
	for _, container := range opened {
		for _, name := range forecasts[container.ID].Ownerless {
			volume := protocol.Effect{Kind: protocol.ItemVolume, Name: name, Hosts: container.Hosts, Detail: "through container " + container.Name}
			plan.Add(volume.For(to, protocol.ChangeReadable))
		}
		if mounts := forecasts[container.ID].StillMounted; len(mounts) > 0 {
			plan.Warn(fmt.Sprintf("container %s mounts %s, so only admins can enter it, but its programs and published ports keep that access until it is stopped",
				container.Name, nameFirst(mounts)))
		}
	}
	plan.Warn(a.warnOfQuota(things, to)...)

	var unexamined []string
	command.Approved, unexamined = a.readApprovals(ctx, command)
	if len(unexamined) > 0 {
		plan.Warn(fmt.Sprintf(`mounted paths on %s could not be examined, and may be approved later wherever their links lead: see "ddocker doctor", then repeat the chown`, nameFirst(unexamined)))
	}
	plan.Add(a.listNewPaths(command, things)...)
	return things, plan, nil
}

// warnOfQuota names the containers that can be preempted because given GPUs count for their new owner.
func (a *Cluster) warnOfQuota(things []ledger.Belonging, to string) []string {
	givesGPUs := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.Settings().Limits != nil && slices.ContainsFunc(things, func(b ledger.Belonging) bool {
			p := l.Placement(b.Key)
			return p != nil && len(p.Grant.GPUs) > 0
		})
	})
	if !givesGPUs {
		return nil
	}

	l, err := ledger.See(a.Cfg.Log, (*ledger.Ledger).Fork).Suppose(fleet.Supposed{User: to, Given: things})
	if err != nil {
		return []string{fmt.Sprintf("the GPU quota of %s was not checked: %s", to, err)}
	}

	quotas := l.Quotas()
	var names []string
	for _, p := range quotas.Holders(to) {
		if quotas.IsOverQuota(p) && !l.NeverPreempted(p) {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	slices.Sort(names)
	return []string{fmt.Sprintf("%s will have %s GPUs with a quota of %s, so %s can be preempted", to, quotas.Held(to), quotas.GPUs(to), nameFirst(names))}
}

// listExceptions warns of the rules that will not hold for given containers.
func listExceptions(l *ledger.Ledger, things []ledger.Belonging, to string) (warnings []string) {
	for _, b := range things {
		if b.Outside && b.Owner == "" {
			warnings = append(warnings, fmt.Sprintf("container %s was created outside the cluster, so limits, additional_options, moves and backups skip it: %s", b.Name, adviseRecreate))
		}

		switch p := l.Placement(b.Key); {
		case b.Kind != ledger.KindContainer || !l.IsRestricted(to):
		case b.Outside:
			warnings = append(warnings, fmt.Sprintf(`%s gets any privileges and devices that container %s has: see "ddocker inspect %s/%[2]s"`, to, b.Name, b.Host))
		case p != nil && len(l.GrantedByChown(p)) > 0:
			warnings = append(warnings, fmt.Sprintf(`with %s, %s gets privileges that the setting "allow" denies: %s`,
				cmp.Or(plans.Container(l, p).Job, p.Name), to, strings.Join(l.GrantedByChown(p), ", ")))
		}
	}
	return warnings
}

// give returns the change of a holding's owner, and what that means for the old and the new owner as readers.
func give(l *ledger.Ledger, h *holding, command *chownPlan, isShared sharedByOptions) (effects []protocol.Effect) {
	from, to := h.subject.Owner, command.To
	for _, part := range h.parts() {
		effects = append(effects, part.For(to, protocol.ChangeGiven))
	}

	for _, user := range []string{to, from} {
		before := fleet.Caller{Name: user, Role: l.RoleOf(user)}
		after := before
		if user == command.removedUser {
			after.Role = ledger.Member
		}
		if user != "" {
			effects = append(effects, compareAccess(l, h, isShared, access{before, from}, access{after, to})...)
		}
	}
	return effects
}

// markShared says which given things all users go on reading, because the new owner may add files to them.
func markShared(l *ledger.Ledger, plan *protocol.Plan) {
	for i, e := range plan.Effects {
		image := l.Image(e.ID)
		isSharedImage := e.Kind == protocol.ItemImage && image != nil && (image.Shared || image.Owner == "")
		isSharedDataset := e.Kind == protocol.ItemDataset && ledger.NewestVersion(l.Versions(e.ID)).Contents().Shared
		if isSharedImage || isSharedDataset {
			plan.Effects[i].Detail = fmt.Sprintf(`shared with all users, also in later versions, until "ddocker %s unshare"`, e.Kind)
		}
	}
}

// listJobSplits warns of the jobs that would have another owner than their members, their output or a job that they run after.
func listJobSplits(l *ledger.Ledger, things []ledger.Belonging, to string) (warnings []string) {
	given := map[string]bool{} // the IDs of placements and of versions
	jobs := map[string]*ledger.Placement{}
	for _, b := range things {
		if p := l.Placement(b.Key); p != nil && p.Job != nil && b.Kind == ledger.KindContainer {
			given[p.ID], jobs[p.Job.Name] = true, p
		} else if b.Kind == ledger.KindDataset {
			for _, d := range l.Versions(b.Key) {
				given[d.ID] = true
			}
		}
	}
	ownerAfter := func(id, owner string) string {
		if given[id] {
			return to
		}
		return owner
	}

	for _, d := range l.PendingOutputs() {
		members := l.Members(d.Output.Job)
		if len(members) == 0 {
			continue
		}
		if ofJob, ofDataset := ownerAfter(members[0].ID, members[0].Owner), ownerAfter(d.ID, d.Owner); ofJob != ofDataset {
			warnings = append(warnings, fmt.Sprintf(`job %s of %s cannot write its output to dataset %s of %s until both have one owner: see "ddocker chown --help"`,
				d.Output.Job, ofJob, d.Name, ofDataset))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		check := func(job, problem string) {
			if slices.ContainsFunc(l.Members(job), func(m *ledger.Placement) bool { return ownerAfter(m.ID, m.Owner) != to }) {
				warnings = append(warnings, fmt.Sprintf(`job %s %s: "ddocker chown %s container %s" gives all of job %[4]s`, name, problem, to, job))
			}
		}
		check(name, "will have members of several users")
		for _, dependency := range jobs[name].Job.After {
			check(dependency.Job, "cannot wait for another user's job")
		}
	}
	return warnings
}
