package moves

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// restoreContainer offers to replace a container by its copy, and with a POST does so.
func (a *Moves) restoreContainer(w http.ResponseWriter, c *fleet.Call) error {
	p, err := requireManaged(c.Container)
	if err != nil {
		return err
	}
	order, err := a.orderContainerRestore(c, p)
	if err != nil {
		return err
	}
	offer, err := a.offerContainerRestore(c, p, order)
	if err == nil && c.Method == wire.Post && (offer.Present || offer.Newer != "") {
		err = a.checkRestoredPoints(c.Context(), p, order)
	}
	if err == nil && c.Method == wire.Post && offer.Data != "" {
		if err := a.bringToBackupHost(c.Context(), p, offer.To); err != nil {
			return err
		}
		offer, err = a.offerContainerRestore(c, p, order) // the old host may be back by now
	}
	if err == nil && c.Method == wire.Post && !c.URL.Query().Has(protocol.QueryDataOnly) {
		err = a.carryOutContainerRestore(c, p, order)
	}
	if err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, offer)
	return nil
}

// orderContainerRestore returns the command that a call asks for.
func (a *Moves) orderContainerRestore(c *fleet.Call, p *ledger.Placement) (*ledger.RestoreContainer, error) {
	query, order := c.URL.Query(), &ledger.RestoreContainer{Placement: p.ID, By: a.Who(c).Name}
	if p.IsRestoring() && p.Backup != nil {
		return order, nil
	}
	has, err := a.chooseCopy(c, p)
	if err != nil {
		return nil, err
	}
	if order.Copy, err = strconv.ParseUint(query.Get("copy"), 10, 64); err != nil {
		order.Copy = has.Index
	}
	var volumes []*ledger.Object
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		order.Discard = wire.ParseBool(query.Get(protocol.QueryDiscard))
		order.Exact = query.Get(protocol.QueryAt) != "" || wire.ParseBool(query.Get(protocol.QueryConsistent)) && has != l.CopyOf(p)
		order.AllowEmpty = wire.ParseBool(query.Get(protocol.QueryEmptyVolumes))
		for _, v := range slices.Concat(has.Volumes, has.Named, has.Shared) {
			if o, _ := l.MeantVolume(p, has, v.Name); l.Object(ledger.Volume, o.Name) == o {
				volumes = append(volumes, o)
			}
		}
	})
	goesBack := query.Get(protocol.QueryAt) != "" && c.Container.Is(ledger.Present)
	skipsOwnHost := sync.OnceValue(func() bool { return goesBack || !a.answersPing(c.Context(), p.Node) }) // a hung host must not delay the answer
	for _, o := range volumes {
		if (o.Home != p.Node || !skipsOwnHost()) && a.isVolumeShown(c.Context(), ledger.VolumeRecord{Object: o, Lifecycle: ledger.InService}) {
			order.Live = append(order.Live, o.Name)
		}
	}

	hosts := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.RestoreHosts {
		return l.ListRestoreHosts(*order, a.Hosts.Answers, time.Now())
	})
	order.To = hosts.Choose(func(node string) bool { return a.hasRoom(c.Context(), node, hosts.Source, hosts.Bytes) })
	return order, nil
}

func (a *Moves) answersPing(ctx context.Context, node string) bool {
	_, err := a.Hosts.Get(ctx, node, "/_ping", nil)
	return err == nil
}

// offerContainerRestore says what a restore would do, or why there can be none. It also describes one that is under way.
func (a *Moves) offerContainerRestore(c *fleet.Call, p *ledger.Placement, order *ledger.RestoreContainer) (*protocol.RestoreOffer, error) {
	if p.IsRestoring() && p.Backup != nil {
		has := p.RestoredCopy()
		return &protocol.RestoreOffer{Name: p.Name, From: p.Migration.Restore.Before.Host, Lost: p.Migration.Restore.Lost, Copy: has.Index, To: a.Hosts.Name(p.Node), At: has.At}, nil
	}
	var plan *ledger.ContainerRestorePlan
	var refusal *ledger.Refusal
	if a.Cfg.Log.View(func(l *ledger.Ledger) { plan, refusal = l.PlanContainerRestore(order) }); refusal != nil {
		return nil, refusal
	}
	mayBeWell := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Node(p.Node) != nil && (plan.Lost || !l.NeedsVolumeRestore(p)) })
	isPresent, isShared := mayBeWell && a.isShown(c.Context(), &plan.Before.Placement), false
	if isPresent && (!order.Exact || c.URL.Query().Get(protocol.QueryAt) == "") {
		return nil, conflict(`host %s is up and has container %s, so its backup is not needed: use "ddocker start %[2]s", or add --at with a restore point from "ddocker backup %[2]s"`, plan.Before.Host, p.Name)
	}
	if err := a.checkContainerRestore(c.Context(), plan); err != nil {
		return nil, err
	}
	if err := a.checkRestoredRights(c, plan); err != nil {
		return nil, err
	}
	if isPresent { // the restore would stop it
		if err := a.FindRefusal(c.Context(), ledger.TargetOf(p), ledger.OnRestore); err != nil {
			return nil, err
		}
	}
	called := a.CallVolumes(c)
	names := func(volumes []ledger.MountedVolume) (list []string) {
		for _, v := range volumes {
			list = append(list, called.Of(v.Name))
		}
		return list
	}
	offer := &protocol.RestoreOffer{
		Name: plan.Name, From: plan.Before.Host, Since: plan.Before.At, Lost: plan.Lost, Copy: plan.Copy.Index, To: a.Hosts.Name(plan.Node), At: plan.Copy.At, Present: isPresent,
		Empty: names(plan.Empty), Unnamed: names(plan.Unnamed), Live: names(plan.Live), Binds: plan.Copy.Binds, Replaced: plan.Replaced, Beside: plan.Beside,
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		offer.Consistency, offer.Damaged, offer.Omitted = plan.Copy.Consistency, plan.Copy.Loss == ledger.CopyDamaged, plan.Copy.Omitted
		offer.Data = ledger.FormatData(l.DataToFetch(p.Data, plan.Node))
		if plan.Point != nil {
			isShared = describeRestoredVolumes(l, plan, offer)
			return
		}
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
	if isPresent && isShared {
		return nil, conflict(`container %s shares a volume with other containers: %s restores that volume for all of them`, p.Name, advice.RestoreVolume("VOLUME").At(plan.Copy.Index))
	}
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

// describeRestoredVolumes adds to an offer what the restore points of volumes mean for the container and its neighbours.
func describeRestoredVolumes(l *ledger.Ledger, plan *ledger.ContainerRestorePlan, offer *protocol.RestoreOffer) (isShared bool) {
	offer.Ages = map[string]time.Time{}
	for _, v := range plan.Volumes {
		from := cmp.Or(v.From, plan.Copy)
		if from.Index != plan.Copy.Index {
			offer.Ages[string(v.Called)] = from.At
		}
		if from.Consistency == protocol.Inconsistent {
			offer.Consistency = from.Consistency
		}
		offer.Damaged = offer.Damaged || from.Loss == ledger.CopyDamaged
		if from != plan.Copy {
			offer.Omitted = slices.Concat(offer.Omitted, listOmittedBelow(v.At, from))
		}
		for _, q := range l.Followers(v.Old) {
			isShared = isShared || q.ID != plan.Before.Placement.ID
			if l.IsGivenUpWith(&plan.Before.Placement, q) && !slices.Contains(offer.GivenUp, q.Name) {
				offer.GivenUp = append(offer.GivenUp, q.Name)
			}
		}
	}
	return isShared
}

// checkContainerRestore asks the hosts what the ledger cannot know.
func (a *Moves) checkContainerRestore(ctx context.Context, plan *ledger.ContainerRestorePlan) error {
	p, backupHost := &plan.Before.Placement, plan.Node
	for _, point := range slices.CompactFunc(plan.Points(), func(a, b *ledger.Copy) bool { return a.Node == b.Node }) {
		if !a.answersPing(ctx, point.Node) {
			return a.refuseSilentBackupHost(p, point.Node)
		}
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
	p, why, wayOut := &plan.Before.Placement, "", ""
	a.Cfg.Log.View(func(l *ledger.Ledger) { why, wayOut = l.WhyForbidden(p, ledger.OnRestore), l.AdviseForbidden(p) })
	if why != "" {
		return wire.Forbidden(`container %s cannot be restored, because %s: %s, and "ddocker cp --from-backup" reads its files`, p.Name, why, wayOut)
	}
	if a.Who(c).Admin() {
		return nil
	}
	name := plan.Before.Placement.Name
	described, err := a.Cfg.Files.StagedOn(c.Context(), plan.Copy.Node, plan.Copy.Stage)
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
func (a *Moves) carryOutContainerRestore(c *fleet.Call, p *ledger.Placement, order *ledger.RestoreContainer) error {
	if _, err := strconv.ParseUint(c.URL.Query().Get("copy"), 10, 64); err != nil {
		return wire.Invalid(`the query "copy" must be the backup's number, which a GET of this path returns as Copy`)
	}
	if !p.IsRestoring() {
		if _, err := a.Decide(c.Context(), ledger.Command{RestoreContainer: order}); err != nil {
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
