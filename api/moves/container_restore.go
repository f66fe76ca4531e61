package moves

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// restoreContainer offers to replace a container by its copy, and with a POST does so.
func (a *Moves) restoreContainer(w http.ResponseWriter, c *fleet.Call) error {
	p, err := requireManaged(c.Container)
	if err != nil {
		return err
	}
	live := a.findLiveVolumes(c.Context(), p)
	offer, err := a.offerContainerRestore(c, p, live)
	if err == nil && c.Method == wire.Post && offer.Data != "" {
		if err := a.bringToBackupHost(c.Context(), p, offer.To); err != nil {
			return err
		}
		offer, err = a.offerContainerRestore(c, p, live) // the old host may be back by now
	}
	if err == nil && c.Method == wire.Post && !c.URL.Query().Has(protocol.QueryDataOnly) {
		err = a.carryOutContainerRestore(c, p, live)
	}
	if err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, offer)
	return nil
}

// findLiveVolumes returns the volumes that have moved away from a placement, and whose hosts have their files now.
func (a *Moves) findLiveVolumes(ctx context.Context, p *ledger.Placement) (live []string) {
	for _, o := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.VolumesAway(p) }) {
		if a.isVolumeShown(ctx, ledger.VolumeRecord{Object: o, Lifecycle: ledger.InService}) {
			live = append(live, o.Name)
		}
	}
	return live
}

// offerContainerRestore says what a restore would do, or why there can be none. It also describes one that is under way.
func (a *Moves) offerContainerRestore(c *fleet.Call, p *ledger.Placement, live []string) (*protocol.RestoreOffer, error) {
	if p.IsRestoring() && p.Backup != nil {
		has := p.Backup.Copy
		return &protocol.RestoreOffer{Name: p.Name, From: p.Migration.Restore.Before.Host, Lost: p.Migration.Restore.Lost, Copy: has.Index, To: a.Hosts.Name(has.Node), At: has.At}, nil
	}
	has, err := a.chooseCopy(c, p)
	if err != nil {
		return nil, err
	}
	index := has.Index
	if agreed, err := strconv.ParseUint(c.URL.Query().Get("copy"), 10, 64); err == nil {
		index = agreed
	}
	var plan *ledger.ContainerRestorePlan
	var refusal *ledger.Refusal
	if a.Cfg.Log.View(func(l *ledger.Ledger) { plan, refusal = l.PlanContainerRestore(p.ID, index, live...) }); refusal != nil {
		return nil, refusal
	}
	if err := a.checkContainerRestore(c.Context(), plan); err != nil {
		return nil, err
	}
	if err := a.checkRestoredRights(c, plan); err != nil {
		return nil, err
	}
	called := a.CallVolumes(c)
	names := func(volumes []ledger.MountedVolume) (list []string) {
		for _, v := range volumes {
			list = append(list, called.Of(v.Name))
		}
		return list
	}
	offer := &protocol.RestoreOffer{
		Name: plan.Name, From: plan.Before.Host, Since: plan.Before.At, Lost: plan.Lost, Copy: plan.Copy.Index, To: a.Hosts.Name(plan.Copy.Node), At: plan.Copy.At,
		Empty: names(plan.Empty), Unnamed: names(plan.Unnamed), Live: names(plan.Live), Binds: plan.Copy.Binds, Replaced: plan.Replaced, Beside: plan.Beside,
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		offer.Consistency, offer.Damaged, offer.Omitted = plan.Copy.Consistency, plan.Copy.Loss == ledger.CopyDamaged, plan.Copy.Omitted
		offer.Data = ledger.FormatData(l.DataToFetch(p.Data, plan.Copy.Node))
		for _, v := range plan.Copy.Volumes {
			if slices.Contains(plan.Live, v) {
				continue
			}
			if o := l.VolumeNamed(v.Name); o != nil && o.Owner == p.Owner && l.CopyOf(o) != nil && l.CopyOf(o).At.After(plan.Copy.At) {
				name := called.Of(v.Name)
				if was, isLeft := plan.Left[v.Name]; isLeft {
					name = string(l.NameOnceLeft(o, was))
				}
				offer.Outdated = append(offer.Outdated, name)
			}
		}
		for _, other := range l.CopiesOf(p) {
			if is := status.DescribeCopy(l, p, other); other.Index != plan.Copy.Index && !is.AtHome {
				offer.Other = &is
			}
		}
	})
	offer.Done, offer.Removed = p.IsDoneJob(), plan.Lost && plan.Before.Record().Is(ledger.Removed)
	if plan.Name != p.Name {
		offer.Formerly = p.Name
	}
	if newer := plan.Newer; newer != nil {
		if newer.AutoRemove || !newer.IsMade() { // a stop would delete the first
			return nil, ledger.RefuseNewer(p.Name)
		}
		offer.Newer = newer.Container
	} else if twin := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.FindComposeTwin(p) }); twin != nil && plan.Lost && a.Hosts.Answers(twin.Node) {
		offer.Newer = twin.Container
	}
	if v := a.Cfg.Machines.Of(p.Node); !plan.Lost && v.Witnessed {
		offer.Since = v.Since
	}
	return offer, nil
}

// checkContainerRestore asks the hosts what the ledger cannot know.
func (a *Moves) checkContainerRestore(ctx context.Context, plan *ledger.ContainerRestorePlan) error {
	p, backupHost := &plan.Before.Placement, plan.Copy.Node
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Node(p.Node) != nil && (plan.Lost || !l.HasLastCopyOfVolume(p)) }) {
		if _, err := a.Hosts.Get(ctx, p.Node, "/containers/"+p.Container+"/json", nil); err == nil {
			return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`host %s is up and has container %s, so its backup is not needed: use "ddocker start %s"`, plan.Before.Host, p.Name, p.Name)}
		}
	}
	if _, err := a.Hosts.Get(ctx, backupHost, "/_ping", nil); err != nil {
		return a.refuseSilentBackupHost(p, backupHost)
	}
	for _, v := range plan.Moved {
		_, err := a.Hosts.Get(ctx, backupHost, "/volumes/"+v.Name, nil)
		if err == nil {
			return a.refuseBackupHostsVolume(ctx, p, backupHost, v.Name)
		}
		if refused, ok := errors.AsType[*wire.StatusError](err); !ok || refused.Status != http.StatusNotFound {
			return a.refuseSilentBackupHost(p, backupHost)
		}
	}
	return nil
}

// checkRestoredRights refuses to take powers over a host to another one, if the owner has lost them, or the caller could not give
// them to a new container.
func (a *Moves) checkRestoredRights(c *fleet.Call, plan *ledger.ContainerRestorePlan) error {
	if why := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.WhyForbidden(&plan.Before.Placement) }); why != "" {
		return wire.Forbidden(`container %s cannot be restored, because %s: an admin can change that setting, and "ddocker cp --from-backup" reads its files`, plan.Before.Placement.Name, why)
	}
	if a.Who(c).Admin() {
		return nil
	}
	name := plan.Before.Placement.Name
	described, err := a.Cfg.Files.StagedOn(c.Context(), plan.Copy.Node, plan.Copy.Stage)
	if errors.Is(err, files.ErrUnsupported) { // the backup host is older, and checks no rights anyway
		return nil
	}
	var in struct{ HostConfig map[string]json.RawMessage }
	if err == nil {
		err = json.Unmarshal(described.Inspection, &in)
	}
	if err != nil {
		return a.explainUnread(plan.Before.Placement.Thing(), plan.Copy, err)
	}
	refused, err := a.findRefusedRights(c.Caller, c, in.HostConfig)
	if len(refused) > 0 {
		return wire.Forbidden(`only an admin can restore the backup of container %s, because %s; you can read its files with "ddocker cp --from-backup"`, name, refused[0])
	}
	return err
}

// refuseBackupHostsVolume refuses a restore whose backup host has a volume of a name that it needs. Another restore may
// just have made that.
func (a *Moves) refuseBackupHostsVolume(ctx context.Context, p *ledger.Placement, backupHost, volume string) error {
	if err := a.Cfg.Log.Read(ctx); err != nil {
		return err
	}
	if now := a.placement(p.ID); now != nil && now.Node == backupHost && slices.Contains(now.Volumes, volume) {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`another request has just restored container %s on host %s: see "ddocker ps -a"`, p.Name, a.Hosts.Name(backupHost))}
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("host %s has the backup of container %s, but also a different volume named %s: "+
		"an admin must first save and remove that volume on that host", a.Hosts.Name(backupHost), p.Name, volume)}
}

func (a *Moves) refuseSilentBackupHost(p *ledger.Placement, backupHost string) error {
	return &wire.StatusError{
		Status:  http.StatusServiceUnavailable,
		Message: fmt.Sprintf(`the backup of container %s is on host %s, which does not answer: see "ddocker nodes"`, p.Name, a.Hosts.Name(backupHost)),
	}
}

// carryOutContainerRestore begins a restore unless it is under way, and waits for its end.
func (a *Moves) carryOutContainerRestore(c *fleet.Call, p *ledger.Placement, live []string) error {
	agreed, err := strconv.ParseUint(c.URL.Query().Get("copy"), 10, 64)
	if err != nil {
		return wire.Invalid(`the query "copy" must be the backup's number, which a GET of this path returns as Copy`)
	}
	if !p.IsRestoring() {
		restoreContainer := ledger.RestoreContainer{Placement: p.ID, Copy: agreed, By: a.Who(c).Name, Live: live}
		restoreContainer.Discard = p.Backup.LastConsistent != nil && wire.ParseBool(c.URL.Query().Get(protocol.QueryDiscard))
		if _, err := a.Decide(c.Context(), ledger.Command{RestoreContainer: &restoreContainer}); err != nil {
			return err
		}
	}
	now, err := a.AwaitPlacement(c.Context(), p.ID, func(now *ledger.Placement) bool {
		return !now.IsRestoring() || now.Node != a.Cfg.Self && !a.Cfg.Alive(now.Node)
	})
	if now == nil { // a lost container is lost again if its restore fails
		now = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.FindPlacement(p.ID).Placement })
	}
	switch {
	case err != nil:
		return err
	case now == nil:
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s was removed meanwhile", p.Name)}
	case now.IsRestoring():
		return a.refuseSilentBackupHost(p, now.Node)
	case now.Migrated != nil && now.Migrated.Why != "":
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("the backup of container %s was not restored: %s", p.Name, now.Migrated.Why)}
	}
	return nil
}
