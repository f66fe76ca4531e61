package runner

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/engine"
	"ddocker/node/create"
)

// The layer of a scratch mount lasts from a start by the cluster until the container no longer runs, which includes the restarts by
// its policy. Layers are made and dropped only in the turn of their placement's runner, so no drop comes between a layer and its start.

// renewLayers gives the scratch mounts of a container fresh layers, unless the container runs. The caller must have the turn.
func (n *Runners) renewLayers(p *ledger.Placement, container string) error {
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if has.Running || engine.IsNotFound(err) {
		return nil // the engine answers the start
	} else if err != nil {
		return err
	}
	uid, isKnown, err := n.Cfg.Engine.FindHostUser(n.Life, container)
	if err != nil {
		return err
	}
	user := dataset.LayerUser{IsRoot: isKnown && uid == 0, UID: uid, MountLabel: has.MountLabel}

	links := create.DataLinksOf(p)
	for _, m := range p.Data {
		if !m.Scratch {
			continue
		}
		if err := n.Creator.DataLinks.RenewLayer(n.Life, links[m.Target], user); err != nil {
			return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
				`container %s cannot start, because host %s cannot make the scratch layer of dataset %s: %v`, p.Name, n.Cfg.Name, m.Ref(), err)}
		}
	}
	return nil
}

// SweepLayers begins to delete the layers on which no container runs. It does not wait.
func (n *Runners) SweepLayers() { n.sweepLayers("") }

// sweepLayers is SweepLayers after the end of a placement's container, which may be running again.
func (n *Runners) sweepLayers(ended string) {
	if !n.Creator.DataLinks.MayHaveLayers() {
		return
	}

	n.Go(func() {
		idle, err := n.Creator.DataLinks.ListIdle(n.Life, n.Cfg.Engine, ended)
		for _, link := range idle {
			n.Go(func() { n.finishSweep(n.dropLayer(link)) }) // a turn may be taken for long
		}
		n.finishSweep(err)
	})
}

// finishSweep deletes the dropped layers. After an error, the next reconciliation sweeps again.
func (n *Runners) finishSweep(earlier error) {
	if err := errors.Join(earlier, n.Creator.DataLinks.DeleteDropped(n.Life)); err != nil {
		n.Log.Debug("scratch layers not deleted yet", "err", err)
	}
}

// dropLayer drops a layer that was listed as idle, unless its container has started since.
func (n *Runners) dropLayer(link engine.DataLink) error {
	r := n.use(link.Placement)
	defer n.leave(r)
	if err := r.turn.Acquire(n.Life); err != nil {
		return err
	}
	defer r.turn.Release()

	// An inspection, because an engine's list may lag. A container that has lost its placement is started only under a new one.
	if p := n.Placement(link.Placement); p.IsMade() && p.Node == n.Cfg.ID {
		has, err := n.Cfg.Engine.Details(n.Life, p.Container)
		if has.Running || err != nil && !engine.IsNotFound(err) {
			return err
		}
	}
	return n.Creator.DataLinks.DropLayer(n.Life, link)
}

// lacksLayer reports whether a scratch mount of a container has no layer. If the container runs, plain docker has started it while
// the mount was an empty directory. P may be nil.
func lacksLayer(p *ledger.Placement, has *engine.Details) bool {
	return p.HasScratch() && slices.ContainsFunc(slices.Collect(maps.Values(has.Data)), dataset.LacksLayer)
}

// hasFailedWithoutLayer reports whether the engine could not start a container for want of a layer, as after a reboot. Engines word
// that differently, but all name the source. P may be nil.
func hasFailedWithoutLayer(p *ledger.Placement, has *engine.Details) bool {
	if !p.HasScratch() || p.Stopped {
		return false
	}
	for _, source := range has.Data {
		if link, _ := engine.ParseDataLink(source); link.IsScratch() && strings.Contains(has.Failure, link.Name()) {
			return true
		}
	}
	return false
}
