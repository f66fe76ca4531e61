package runner

import (
	"cmp"
	"errors"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/sched"
)

// A resting container may run before the ledger knows it: its host heard no leader, or it was started with
// plain docker. The ledger may give its GPUs away meanwhile, so the host itself keeps others off them.

// wakeAlone permits a start while there is no leader, if the GPUs that the container was made with, and
// enough cores, are free as far as this host knows: nothing can be made on this host without it. It
// returns err if not. The runner tells the ledger later.
func (n *Runners) wakeAlone(r *runner, p *ledger.Placement, err error) error {
	var grant *sched.Grant
	var free bool
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		grant, _, free = l.Regain(p)
		free = free && l.CheckHardLimit(p, p.Node, grant) == nil
	})
	if !free || p.Waits() {
		return err
	}
	has, unknown := n.Cfg.Engine.Details(n.Life, p.Container)
	if unknown != nil || !hasGPUs(has, grant) || create.HasOthersAlias(has, p) {
		return err
	}
	if !has.Running {
		if hasOtherData, unknown := n.hasOtherData(p, &has); hasOtherData || unknown != nil {
			return err // it would read the versions from before an update
		}
		granted := *p
		granted.Grant = *grant
		if again, refusal := n.Creator.CheckSupply(&granted, has); again || refusal != nil || engine.RulesOutdated(has.Rules, n.Creator.NumbersOf(grant.GPUs)) {
			return cmp.Or(refusal, err) // no container is recreated without the ledger
		}
	}
	list, unknown := n.Cfg.Engine.Containers(n.Life)
	if unknown != nil || n.isUsed(list, grant, p.Container) || !n.takeAlone(r, list, grant) {
		return err
	}
	if has.Alias != "" {
		if err := n.Creator.PointAlias(has.Alias, grant); err != nil {
			return err
		}
	}
	if !grant.IsUnpinned() {
		if err := n.Creator.SetCores(p.Container, grant.Cores.List()); err != nil {
			return err
		}
	}
	if err := n.returnPolicy(p); err != nil {
		return err
	}
	n.Log.Warn("container starts without an answer of the cluster", "container", p.Name, "err", err)
	return nil
}

// isUsed reports whether another running container than this one has any of the grant's GPUs or cores, or may
// have. This replica may be too old to know that container.
func (n *Runners) isUsed(list []engine.Container, g *sched.Grant, but string) bool {
	return slices.ContainsFunc(list, func(c engine.Container) bool {
		return c.Running && c.ID != but && collides(&c, n.PlacementOf(c.ID), g)
	})
}

// collides reports whether a container has GPUs or cores of the grant for itself. P is its placement, if known.
func collides(c *engine.Container, p *ledger.Placement, g *sched.Grant) bool {
	hasGPU := overlap(c.GPUs, g.GPUs) && (p == nil || !areNeighbours(p.Place(), g))
	return hasGPU || (p == nil || !p.Place().IsUnpinned()) && sched.CPUs(c.Cores...).Intersects(g.Cores)
}

// areNeighbours reports whether two grants are shares of one GPU.
func areNeighbours(a, b *sched.Grant) bool {
	return !a.Share.IsZero() && !b.Share.IsZero() && overlap(a.GPUs, b.GPUs)
}

// overbooks reports whether a placement's share lacks capacity because of shares that run without the ledger, or are about
// to. List has at least the running containers. The caller must hold mu.
func (n *Runners) overbooks(placement string, list []engine.Container, g *sched.Grant) bool {
	var held sched.Held
	hasUngranted := false
	for _, p := range n.listShares() {
		runs := slices.ContainsFunc(list, func(c engine.Container) bool { return c.Running && c.ID == p.Container })
		if p.ID == placement || !areNeighbours(p.Place(), g) {
			continue
		}
		if !p.Rests() || runs || n.find(p.ID).memory.Alone != nil {
			held.Add(p.Place())
			hasUngranted = hasUngranted || p.Rests()
		}
	}
	return hasUngranted && !held.Admits(g.GPUs[0], g.Share)
}

// takeAlone notes what a container gets without the ledger. It returns false if another one has got some of
// it in the same way.
func (n *Runners) takeAlone(r *runner, list []engine.Container, g *sched.Grant) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, other := range n.all {
		taken := other.memory.Alone
		if other != r && taken != nil && (taken.Cores.Intersects(g.Cores) || overlap(taken.GPUs, g.GPUs) && !areNeighbours(taken, g)) {
			return false
		}
	}
	if n.overbooks(r.key, list, g) {
		return false
	}
	r.memory.Alone = g
	return true
}

// listAlone returns the placements whose containers run without the ledger, or are about to.
func (n *Runners) listAlone() (ids []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key, r := range n.all {
		if r.memory.Alone != nil {
			ids = append(ids, key)
		}
	}
	return ids
}

// adopt gives a resting container that runs its place in the ledger, if that can be the GPUs that it uses.
func (n *Runners) adopt(r *runner, p *ledger.Placement, has *engine.Details) error {
	taken := errors.New("its GPUs belong to another container")
	var grant *sched.Grant
	n.Cfg.Log.View(func(l *ledger.Ledger) { grant, _, _ = l.Regain(p) })
	if grant != nil && !hasGPUs(*has, grant) {
		return taken
	}
	now, err := n.regain(p, true)
	if err != nil {
		return err
	}
	if !hasGPUs(*has, &now.Grant) {
		return errors.Join(taken, n.giveBack(now, p.Restart, nil))
	}
	if _, err := n.equip(r, now); err != nil { // it may have other cores
		return err
	}
	return n.Creator.MoveBeforeStart(n.Life, now.Container)
}

// checkUnused refuses a start if another container of the cluster runs on one of the placement's GPUs or cores,
// or is about to.
func (n *Runners) checkUnused(p *ledger.Placement) error {
	if len(p.Grant.GPUs) == 0 && p.Grant.IsUnpinned() {
		return nil
	}
	others := map[string]*ledger.Placement{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, other := range l.Live(n.Cfg.ID) {
			if other.ID != p.ID && (other.Rests() || !other.Woke.IsZero()) { // all others run on what they were granted
				others[other.Container] = other
			}
		}
	})
	if len(others) == 0 {
		return nil
	}
	alone := n.listAlone()
	read := n.Cfg.Engine.Running
	if len(alone) > 0 {
		read = n.Cfg.Engine.Containers
	}
	list, err := read(n.Life)
	n.Cfg.Log.View(func(l *ledger.Ledger) { host.Relabel(l, list) })
	n.mu.Lock()
	isInUse := n.overbooks(p.ID, list, &p.Grant)
	n.mu.Unlock()
	for _, c := range list {
		runs := c.Running || slices.Contains(alone, c.Placement)
		if other := others[c.ID]; other != nil && runs && collides(&c, other, &p.Grant) {
			isInUse = true
		}
	}
	if isInUse {
		n.Kick() // adopts it as soon as there is a place
		return host.Busy("a GPU or core of container %s on host %s is in use by a container that was started without the cluster: see \"ddocker ps\", and try again", p.Name, n.Cfg.Name)
	}
	return err
}

// overlap reports whether two lists have a GPU in common.
func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(uuid string) bool { return slices.Contains(b, uuid) })
}
