package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/sched"
	"ddocker/trust/identity"
)

// This host gives each of its strays a placement: see [ledger.Enlist]. While the ledger cannot take one, the host itself keeps
// the stray off what others hold.

// isStray reports whether a container without a placement was made by the cluster, and has an owner.
func (n *Runners) isStray(ctx context.Context, container string) (bool, error) {
	if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string { return l.UnmanagedOwners()[container] }) == "" {
		return false, nil
	}
	return n.Cfg.Engine.IsMadeByCluster(ctx, container)
}

// SettleStrays gives placements to the strays among the unmanaged containers, and returns the unmanaged containers that
// remain. Of those, stopped strays and archived members hold nothing. The error is no reason to stop a reconciliation.
func (n *Runners) SettleStrays(ctx context.Context, unmanaged []engine.Container) (left []engine.Container, failed error) {
	for _, c := range unmanaged {
		stray, err := n.isStray(ctx, c.ID)
		if stray && n.mayEnlist(c.ID) {
			if err = n.enlist(c.ID); err == nil {
				continue
			}
		}
		if stray && !c.Running || n.Cfg.Archive.Has(c.ID) {
			c.Fresh, c.Cores, c.NanoCPUs, c.Memory, c.Ports = false, nil, 0, 0, nil
		}
		left, failed = append(left, c), errors.Join(failed, err)
	}
	return left, failed
}

func (n *Runners) mayEnlist(container string) bool {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayEnlist(container) })
}

// enlist gives a stray its placement.
func (n *Runners) enlist(container string) error {
	c, err := n.describeStray(container)
	if err != nil {
		return err
	}
	isNameTaken := func(l *ledger.Ledger) bool { // a start may have enlisted it meanwhile, under that very name
		return l.MayEnlist(container) && (l.NameHeld(c.Name) || c.Displaced && l.Has(c.Name, ledger.Lost))
	}
	if ledger.See(n.Cfg.Log, isNameTaken) {
		if c.Name, err = n.renameDisplaced(container, n.NameWithHost(c.Name)); err != nil {
			return err
		}
	}
	if _, err = n.Record(ledger.Command{Enlist: c}); err != nil && n.PlacementOf(container) == nil {
		return fmt.Errorf("record the resources of container %s on host %s: %w", c.Name, n.Cfg.Name, err)
	}
	n.Kick()
	return nil
}

// describeStray returns the command that enlists a container as its engine has it.
func (n *Runners) describeStray(container string) (*ledger.Enlist, error) {
	c, err := n.container(container)
	if err != nil {
		return nil, err
	}
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if err != nil {
		return nil, err
	}
	inspection, err := n.Cfg.Engine.Inspect(n.Life, container)
	if err != nil {
		return nil, err
	}
	makeup, err := engine.ReadMakeup(inspection)
	if err != nil {
		return nil, err
	}
	e := &ledger.Enlist{Node: n.Cfg.ID, Image: c.Image, AutoRemove: has.AutoRemove, Volumes: slices.Compact(slices.Sorted(maps.Values(makeup.Volumes)))}
	e.Placement, e.Container, e.Name, e.Running = identity.NewID(), c.ID, c.Name, c.Running
	e.Successor = c.Placement
	placeholders, err := n.listPlaceholders(n.Life, e.Volumes)
	if err != nil {
		return nil, err
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		successor := l.PlacementOrLost(c.Placement)
		e.Request, e.Place = planStray(c, &has, successor)
		e.Data = listStrayData(l, &has)
		if h := l.Host(n.Cfg.ID); h != nil {
			e.Place.Of = sched.ParentGPUs(h.GPUs, e.Place.GPUs)
			restoreShare(e, c.Share(), h.GPUs)
		}
		if e.Displaced = successor != nil || l.IsDisplaced(c.ID); e.Displaced {
			e.Volumes = placeholders // the names of its other volumes may mean the successor's
		} else { // otherwise networks and project are the successor's
			e.Networks = slices.DeleteFunc(c.Networks, func(name string) bool { return l.Object(ledger.Network, name) == nil })
			e.Project = c.Labels["com.docker.compose.project"]
		}
	})
	return e, nil
}

// planStray returns what a container asks for, and what it was made with. An engine does not show whether a container has its
// cores to itself. If the successor, which may be nil, does not tell either, the container shares them: that takes none from others.
func planStray(c *engine.Container, has *engine.Details, successor *ledger.Placement) (r sched.Request, place sched.Grant) {
	r.Memory, r.MilliCPU = c.Memory, sched.Thousandths(c.NanoCPUs)
	if r.MilliCPU == 0 && successor != nil && successor.Request.Pinned() > 0 {
		r.MilliCPU = int64(len(c.Cores)) * sched.Core
	}
	place = sched.Grant{Memory: r.Memory, MilliCPU: r.MilliCPU}
	if r.Pinned() > 0 && len(c.Cores) <= r.Pinned() { // after an uninstall, it has all cores and a quota
		place.Cores, place.MilliCPU = sched.CPUs(c.Cores...), 0
	}
	place.GPUs = slices.DeleteFunc(slices.Clone(has.GPUs), engine.GPUFile.MatchString)
	r.GPUs = make([]sched.GPURequest, len(place.GPUs))
	for _, p := range has.Ports {
		r.Ports = append(r.Ports, sched.PortRequest{IP: p.IP, Host: p.Host, Container: p.Container, Proto: p.Proto})
		place.Ports = append(place.Ports, sched.Binding{IP: p.IP, Host: p.Host, Container: p.Container, Proto: p.Proto})
	}
	return r, place
}

// restoreShare gives a stray the share that it was made with in place of its whole GPU, if that GPU takes such shares.
func restoreShare(e *ledger.Enlist, bytes int64, gpus []sched.GPU) {
	at := slices.IndexFunc(gpus, func(g sched.GPU) bool { return slices.Equal(e.Place.GPUs, []string{g.UUID}) })
	if at >= 0 && bytes >= sched.MinShare && bytes <= gpus[at].Shareable() {
		e.Request.GPUs[0].Share, e.Place.Share = bytes, sched.Share{Bytes: bytes, Total: gpus[at].Memory}
	}
}

// readyStray prepares the start of a stray. It returns the placement, or nil if the stray may start without one.
func (n *Runners) readyStray(container string) (*ledger.Placement, error) {
	if err := n.ReadLedger(); err != nil {
		return nil, fmt.Errorf("find out whether the container still has its resources: %w", err)
	}
	if n.mayEnlist(container) {
		if err := n.enlist(container); err != nil {
			return nil, err
		}
	}
	if p := n.PlacementOf(container); p != nil {
		return p, nil
	}
	c, err := n.describeStray(container)
	if err != nil || c.Running {
		return nil, err
	}
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if err != nil {
		return nil, err
	}
	var refusal *ledger.Refusal
	var shared sched.CPUSet
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if refusal = l.RefuseStray(c); refusal == nil {
			shared = l.Host(n.Cfg.ID).Shared()
		}
	})
	if refusal != nil {
		return nil, refusal
	}
	if p := n.Placement(has.Alias); p != nil && p.Node == n.Cfg.ID { // the alias means the successor's GPUs
		return nil, n.refuseUnplaced(c.Name)
	}
	if has.Alias != "" {
		err = n.Creator.PointAlias(has.Alias, &c.Place)
	}
	if err == nil && c.Place.IsUnpinned() && shared.Count() > 0 {
		err = n.Creator.SetCores(container, shared.List())
	}
	return nil, err
}

// placeStray returns the placement of a container that may be a stray, or nil if it is none. A stray that cannot get a placement
// is refused.
func (n *Runners) placeStray(container string) (*ledger.Placement, error) {
	stray, err := n.isStray(n.Life, container)
	if stray && n.mayEnlist(container) {
		err = n.enlist(container)
	}
	p := n.PlacementOf(container)
	if stray && p == nil && err == nil {
		err = n.refuseUnplaced(ledger.Short(container))
	}
	return p, err
}

// refuseUnplaced refuses what a stray can only do with a placement.
func (n *Runners) refuseUnplaced(name string) error {
	return host.Busy(`the resources of container %s on host %s are not recorded yet: try again in a moment`, name, n.Cfg.Name)
}
