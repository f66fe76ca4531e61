package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/node/objects"
)

// reconcileLoop reconciles at the start, when something has happened and every minute, but at most
// once a second.
func (n *Node) reconcileLoop(ctx context.Context) {
	for {
		next := host.ReconcileEvery
		if err := n.Reconcile(ctx); err != nil && ctx.Err() == nil {
			n.Log.Debug("reconciliation failed, retrying", "err", err)
			next = host.RetryEvery
		}
		if !clock.Sleep(ctx, host.Debounce) || !n.awaitReconcile(ctx, next) {
			return
		}
	}
}

// awaitReconcile waits until it is time to reconcile again. It returns false when ctx has ended.
func (n *Node) awaitReconcile(ctx context.Context, most time.Duration) bool {
	end := time.NewTimer(most)
	defer end.Stop()
	look := time.NewTicker(host.ObserveEvery)
	defer look.Stop()
	for {
		select {
		case <-n.Wake:
			return true
		case <-end.C:
			return true
		case <-look.C:
			if n.Creator.Unsettled() || n.unknown() || n.Images.NamesUnsettled() || n.Objects.ObjectsUnsettled() || n.Ports.SurroundingsChanged() || n.Cfg.Engine.Ping(ctx) != nil {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
}

// Reconcile makes the ledger and the engine agree. It reads the ledger before it asks the engine,
// so a container that the engine does not list then is removed or lost. Only one call may run at a time.
func (n *Node) Reconcile(ctx context.Context) error {
	if err := n.Cfg.Engine.Ping(ctx); err != nil {
		n.CloseToNew(ctx, ledger.EngineSilent)
		return err
	}
	if err := n.Images.RepairLoads(ctx); err != nil {
		n.Log.Warn("remains of interrupted commits or copies of images not removed yet", "err", err)
	}
	if err := n.Register(ctx); err != nil {
		return err
	}
	surveyErr := n.Networks.Survey(ctx) // before the first observation, which makes the host schedulable
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return fmt.Errorf("read the cluster state: %w", err)
	}
	storage, lostErr := n.Objects.ReconcileLost(ctx) // if it fails, nothing below loses an owner
	placed := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Live(n.Cfg.ID) })
	arriving := ledger.See(n.Cfg.Log, n.Runners.FindArrivals)
	registered, _ := n.GPUs.Registered()
	gpus := n.GPUs.ToRegister(registered)
	n.ForgetCorrections()
	listCtx, cancel := n.Cfg.Engine.WhileAnswering(ctx)
	list, err := n.Cfg.Engine.Containers(listCtx)
	cancel()
	if err != nil {
		n.Cfg.Engine.Doubt() // a list proves nothing: a trial decides, or the ping of the next call
		return err
	}
	if placed, list, err = n.AddArchived(ctx, placed, list); err != nil {
		return err
	}
	if host.LacksArchive(placed, list) {
		n.Objects.DoubtInventory()
		return objects.ErrInventoryDue
	}
	changing := n.Runners.Changing(placed)
	n.Creator.SweepDataLinks(ctx, placed, list)
	n.Runners.SweepLayers()
	known := map[string]bool{}
	for _, p := range placed {
		known[p.ID] = true
	}
	expired := map[string]bool{}
	var returned []engine.Container
	var displaced []ledger.Displaced
	var absent []Step
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		host.Relabel(l, list)
		absent = n.planAbsent(l, list)
		lost := objects.FindLost(l, n.Cfg.Name)
		list = slices.DeleteFunc(list, func(c engine.Container) bool {
			if lost(&c) != nil { // it is no leftover, and counts as made outside until it is adopted
				n.Objects.DoubtInventory()
				lostErr = cmp.Or(lostErr, objects.ErrInventoryDue)
				c.Placement = ""
				returned = append(returned, c)
				return true
			}
			if d := l.DisplacedAs(c.ID); d != nil && !d.IsOwn(l.PlacementOf(c.ID)) { // it is no leftover either, and counts as made outside until it is enlisted
				c.Placement, c.Fresh = "", false // no start awaits it, so it keeps no GPU
				if d.Retired.IsZero() {
					c.Name = host.SpareName(n.NameWithHost(d.Name), c.ID) // takes neither its old name, which is free, nor its next
					displaced = append(displaced, *d)
				}
				returned = append(returned, c)
				return true
			}
			if !c.Running && l.InTransit(n.Cfg.ID, c.Placement, c.ID, c.Fresh) {
				return true
			}
			p := l.PlacementOrLost(c.Placement) // its new host may be removed before this one has removed the old container
			expired[c.Placement] = c.Placement != "" && l.Expired(c.Placement) && !n.kept[c.ID]
			expired[c.ID] = (n.leftBehind(p, &c) || n.madeInVain(l, p, &c) || l.Expired(c.ID)) && !n.kept[c.ID]
			return p != nil && p.Node == n.Cfg.ID && !known[p.ID] && l.Placement(p.ID) != nil // placed since the ledger was read: left to the next call
		})
	})
	n.Runners.Review(placed, list)
	for _, d := range displaced {
		n.Runners.NoteDisplaced(d.Container)
	}
	n.Mu.Lock()
	open, fresh := n.Creator.PendingPlacements(placed, time.Now())
	maps.Copy(open, changing)
	n.leaveRenamed(open, placed, list, time.Now())
	steps, unmanaged := Settle(placed, list, open, fresh, expired)
	// What a failed migration has made must not get the placement's name. It is not Fresh while it is being removed.
	unmanaged = slices.DeleteFunc(unmanaged, func(c engine.Container) bool { return !c.Running && arriving[c.Placement] == c.Name })
	unmanaged = append(unmanaged, returned...)
	n.GivingUp = released(steps)
	n.Mu.Unlock()
	if len(released(steps)) > 0 {
		if err := n.Objects.CheckSameData(ctx, lostErr != nil); err != nil {
			return err
		}
	}
	for _, s := range slices.Concat(steps, absent) {
		if err := n.carryOut(ctx, s); err != nil {
			return err
		}
	}
	unmanaged, strayErr := n.Runners.SettleStrays(ctx, unmanaged)
	stock, err := n.observe(ctx, list, unmanaged, gpus)
	if err != nil {
		return err
	}
	if err := n.GPUs.Register(ctx, gpus); err != nil {
		return err
	}
	// A build may have replaced such an image, and its name takes the sharing from the record of the loss.
	if !n.Images.IsBuilding() {
		if err := n.Objects.SettleLostImages(ctx, storage); err != nil {
			return err
		}
	}
	if err := n.Objects.SettleObjects(ctx); err != nil {
		return err
	}
	if err := n.Objects.SweepJobNetworks(ctx); err != nil {
		return err
	}
	if err := n.Objects.SettleNetworks(ctx, placed, list); err != nil {
		return err
	}
	n.Runners.SettleLimits(placed, list)
	aliasesWritten := n.Creator.SettleAliases(ctx, list)
	n.Runners.RepeatStarts(list, aliasesWritten)
	n.Runners.CorrectList(list)
	n.Creator.SettleDevices(ctx, placed, list)
	n.sweepFiles(ctx, stock.Files, list)
	return cmp.Or(n.Creator.SettlePins(ctx, list), n.Objects.ReportNamesakes(ctx), n.Objects.ReportVolumesIfDue(ctx), lostErr, surveyErr, strayErr)
}

// planAbsent returns the steps that free what displaced containers hold which the engine no longer has.
func (n *Node) planAbsent(l *ledger.Ledger, list []engine.Container) (steps []Step) {
	for _, d := range l.Displaced() {
		if d.Node == n.Cfg.ID && !slices.ContainsFunc(list, func(c engine.Container) bool { return c.ID == d.Container }) {
			retire := &ledger.Retire{Node: d.Node, Container: d.Container, Absent: true}
			steps = append(steps, Step{why: "releasing the resources of a missing container", name: d.Name, Command: ledger.Command{Retire: retire}})
		}
	}
	return steps
}

// madeElsewhere reports whether the placement has its container on another host.
func (n *Node) madeElsewhere(p *ledger.Placement) bool { return p.IsMade() && p.Node != n.Cfg.ID }

// leftBehind reports whether a container that never ran here exists on another host by now: it has
// moved away, or this host has failed to take it over.
func (n *Node) leftBehind(p *ledger.Placement, c *engine.Container) bool {
	return c.Fresh && n.madeElsewhere(p) && (p.Had(c.ID) || p.WasTried(n.Cfg.ID))
}

// madeInVain reports whether a container that never ran was made for a dispatch that this host has given up.
func (n *Node) madeInVain(l *ledger.Ledger, p *ledger.Placement, c *engine.Container) bool {
	return c.Fresh && (p == nil || n.madeElsewhere(p)) && l.GaveUp(c.Placement, n.Cfg.ID)
}

// carryOut does one step. A refusal by the ledger and a container that cannot be removed are
// logged, not returned.
func (n *Node) carryOut(ctx context.Context, s Step) error {
	n.Log.Info(s.why, "container", s.name, "placement", s.placement)
	if s.Old != "" {
		n.Runners.NoteLeftover(s.placement, s.Old)
		return nil
	}
	if s.Remove != "" {
		what, err := n.Runners.RemoveMoved(ctx, s.Remove)
		if err != nil {
			n.Log.Warn("leftover container not removed yet", "container", s.name, "err", err)
		}
		if what != "" {
			n.Log.Warn("leftover container not removed, because it has been used", "container", s.name, "has", what)
			n.kept[s.Remove] = true
		}
		return nil
	}
	_, _, err := n.Cfg.Log.Propose(ctx, s.Command)
	if refusal := ledger.RefusalIn(err); refusal != nil {
		n.Log.Warn("the cluster refused a change", "step", s.why, "err", refusal)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.why, err)
	}
	return nil
}

// Step is one action that makes the ledger and the engine agree: a command for the ledger, or the
// removal of a container.
type Step struct {
	why             string
	name, placement string
	Command         ledger.Command
	Remove          string
	// Old is a container that was recreated, or the unfinished new one. It is removed even if it was
	// used: its files are in the other one.
	Old string
}

// Settle compares what the ledger placed on this node with the containers of its engine. It returns
// what to do, and the containers that are not the cluster's.
//
// Open has the placements whose create is under way, and fresh those whose container may still
// appear. Expired has the placements that were released before a container was seen, and the IDs of
// containers that have moved away.
func Settle(placed []*ledger.Placement, list []engine.Container, open, fresh, expired map[string]bool) (steps []Step, unmanaged []engine.Container) {
	byID := map[string]*ledger.Placement{}
	for _, p := range placed {
		byID[p.ID] = p
	}
	found, labelled := map[string]bool{}, map[string]bool{}
	aside := asideContainers(byID, list)
	for _, c := range list {
		labelled[c.Placement] = true
		p := byID[c.Placement]
		second := p.IsMade() && p.Container != c.ID // the placement has another container
		switch {
		case second && open[p.ID]: // it is being recreated
		case second && (c.Name == host.AsideName(p, c.ID) || aside[p.ID] && c.Name == p.Name && c.Fresh):
			steps = slices.Insert(steps, 0, Step{why: "removing what is left of recreating a container", name: c.Name, placement: p.ID, Old: c.ID})
		case p != nil && p.Container == c.ID && aside[p.ID] && !open[p.ID]:
			found[p.ID] = true // its runner gives it its name back
		case p != nil && host.Belongs(p, &c):
			found[p.ID] = true
			steps = append(steps, agree(p, &c, open[p.ID])...)
		case (expired[c.Placement] || expired[c.ID]) && !c.Running:
			steps = append(steps, Step{why: "removing leftover container", name: c.Name, placement: c.Placement, Remove: c.ID})
		default:
			unmanaged = append(unmanaged, c)
		}
	}
	for _, p := range placed {
		if found[p.ID] || open[p.ID] || fresh[p.ID] {
			continue
		}
		// The container is not late if it was renamed before it was confirmed. Nor if the move
		// never happened: the container is still on its old host.
		late := p.Presence() == ledger.PresenceReserved && !labelled[p.ID]
		steps = append(steps, Step{
			why: "releasing the resources of a missing container", name: p.Name, placement: p.ID,
			Command: ledger.Command{Release: &ledger.Release{Placement: p.ID, Node: p.Node, Expired: late, Unseen: p.IsMade()}},
		})
	}
	return steps, unmanaged
}

// asideContainers returns the placements whose containers have the names that they get while they are being replaced.
func asideContainers(placed map[string]*ledger.Placement, list []engine.Container) map[string]bool {
	aside := map[string]bool{}
	for _, c := range list {
		if p := placed[c.Placement]; p != nil && p.Container == c.ID && c.Name == host.AsideName(p, c.ID) {
			aside[p.ID] = true
		}
	}
	return aside
}

// released returns the placements that the steps release.
func released(steps []Step) map[string]bool {
	ids := map[string]bool{}
	for _, s := range steps {
		if s.Command.Release != nil {
			ids[s.placement] = true
		}
	}
	return ids
}

// agree returns the step that updates a placement to its container, if one is needed.
func agree(p *ledger.Placement, c *engine.Container, open bool) []Step {
	switch {
	case open:
		return nil
	case !p.IsMade():
		return []Step{{
			why: "confirming container", name: p.Name, placement: p.ID,
			Command: ledger.Command{Confirm: &ledger.Confirm{Placement: p.ID, Node: p.Node, Container: c.ID}},
		}}
	case p.Name != c.Name && !p.IsOwedName(): // otherwise the runner renames the container
		return []Step{{
			why: "recording new name of container", name: c.Name, placement: p.ID,
			Command: ledger.Command{Rename: &ledger.Rename{Placement: p.ID, Name: c.Name}},
		}}
	}
	return nil
}

// ledgerName is the name of a placement in the ledger, and when this agent first saw it.
type ledgerName struct {
	name  string
	since time.Time
}

// RenameGrace is how long a name in the ledger is kept although the container has another one. A
// rename starts in the ledger, and the engine follows. RenameGrace is longer than the timeout of
// that request.
const RenameGrace = time.Minute

// leaveRenamed adds to open the placements whose containers have another name and may be about to
// be renamed.
func (n *Node) leaveRenamed(open map[string]bool, placed []*ledger.Placement, list []engine.Container, now time.Time) {
	called := map[string]string{}
	for _, c := range list {
		called[c.ID] = c.Name
	}
	names := map[string]ledgerName{}
	for _, p := range placed {
		this := n.names[p.ID]
		if this.name != p.Name {
			this = ledgerName{p.Name, now}
		}
		names[p.ID] = this
		name, there := called[p.Container]
		if there && name != p.Name && now.Sub(this.since) < RenameGrace && name != host.AsideName(p, p.Container) {
			open[p.ID] = true
		}
	}
	n.names = names
}
