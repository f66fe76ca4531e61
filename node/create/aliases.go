package create

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/sched"
)

// Where the engine can do it, a container gets its GPUs by an alias, which is its placement's ID: see
// package cdi. It can then have other GPUs at its next start without being recreated.

// needsAlias reports whether the alias of a placement must mean something now. That of a job does so only while it has a
// place: a host has thousands that wait or have ended, and the engine reads all aliases again after each change.
func needsAlias(p *ledger.Placement) bool { return p.Job == nil || !p.Rests() }

// HasOthersAlias reports whether an enlisted container still has the alias of its successor, which may come to this host.
func HasOthersAlias(has engine.Details, p *ledger.Placement) bool {
	return has.Alias != "" && has.Alias != p.ID
}

// makeAlias gives the GPUs of a new container an alias, and reports whether it did. Body is that of the
// create.
func (n *Creator) makeAlias(p *ledger.Placement, body []byte) bool {
	var said struct {
		HostConfig struct {
			Runtime       string
			RestartPolicy struct{ Name string }
		}
	}
	way, _ := n.GPUs.Access(0)
	switch h := &said.HostConfig; {
	case json.Unmarshal(body, &said) != nil, n.GPUs.AliasFault() != "":
		return false
	case n.Cfg.Engine.GivesVisibleGPUs(h.Runtime):
		return false // the runtime would add the GPUs a second time
	case n.isLimitable(p): // only an alias has a limit
	case way.ReadsCDI(): // an alias is checked against the driver, also when the engine starts the container by itself
	case p.QueueEntry == nil && !ledger.See(n.Cfg.Log, (*ledger.Ledger).Rests):
		return false // it keeps its GPUs
	case h.RestartPolicy.Name != "" && h.RestartPolicy.Name != "no":
		return false // after a reboot, the engine starts it before the agent has written any alias
	}
	if !needsAlias(p) {
		supply := n.GPUs.SupplyOf(p.Grant.GPUs)
		return supply.Described && supply.Untrusted == "" && n.Cfg.Engine.HasAliases(n.Life)
	}
	err := n.Cfg.Engine.SetAlias(n.Life, p.ID, n.aliasOf(p.Grant.GPUs, p.Request.Share()), n.GPUs.Driver())
	if err != nil && !errors.Is(err, engine.ErrNoAliases) {
		n.Log.Debug("container gets its GPUs without an alias", "container", p.Name, "why", err)
	}
	return err == nil
}

// aliasOf returns the alias of these GPUs for a share of this many bytes, which is 0 for whole GPUs.
func (n *Creator) aliasOf(uuids []string, share int64) cdi.Alias {
	limit, _ := n.GPUs.LimitOf(uuids, share)
	return cdi.Alias{GPUs: uuids, Limit: limit}
}

// PointAlias makes the alias of a container that is about to start mean the GPUs and the share of this grant.
func (n *Creator) PointAlias(alias string, g *sched.Grant) (err error) {
	if fault := n.GPUs.AliasFault(); fault != "" {
		err = errors.New(fault)
	} else if err = n.Cfg.Engine.SetAlias(n.Life, alias, n.aliasOf(g.GPUs, g.Share.Bytes), n.GPUs.Driver()); err == nil {
		return nil
	}
	return fmt.Errorf("give the container its GPUs on host %s: %w", n.Cfg.Name, err)
}

// SettleAliases drops the aliases of removed containers, and writes those that a reboot has taken. All of
// them follow a new specification of NVIDIA's toolkit, as after an upgrade of the driver.
func (n *Creator) SettleAliases(ctx context.Context, list []engine.Container) (written bool) {
	driver := n.GPUs.Driver()
	if len(driver.GPUs) == 0 {
		return false // nothing could be checked yet
	}
	_, err := n.Cfg.Engine.ChangeAliases(ctx, driver, func(all cdi.Aliases) {
		n.Cfg.Log.View(func(l *ledger.Ledger) { n.agreeOnAliases(all, l.Live(n.Cfg.ID), list) })
	})
	if err != nil {
		if !errors.Is(err, engine.ErrNoAliases) {
			n.Log.Warn("aliases of GPUs not written", "err", err)
		}
		return false
	}
	return true
}

// agreeOnAliases leaves exactly the aliases that the containers need, including those that are being made. Their
// limits follow the last trial, because the engine may start a container by itself.
func (n *Creator) agreeOnAliases(all cdi.Aliases, placed []*ledger.Placement, list []engine.Container) {
	needed := map[string]bool{engine.TrialAlias: true}
	byID := map[string]*ledger.Placement{}
	for _, p := range placed {
		needed[p.ID], byID[p.ID] = needsAlias(p), p
	}
	for _, c := range list {
		p := byID[c.Alias]
		if c.Alias == "" || p != nil && !needsAlias(p) && !c.Running {
			continue
		}
		if needed[c.Alias] = true; all[c.Alias].GPUs != nil {
			continue
		}
		if all[c.Alias] = (cdi.Alias{GPUs: c.GPUs}); p != nil {
			all[c.Alias] = cdi.Alias{GPUs: p.Place().GPUs}
		}
	}
	for alias, means := range all {
		if p := byID[alias]; p != nil {
			if limit, known := n.GPUs.LimitOf(means.GPUs, p.Request.Share()); known {
				all[alias] = cdi.Alias{GPUs: means.GPUs, Limit: limit}
			}
		}
	}
	maps.DeleteFunc(all, func(alias string, _ cdi.Alias) bool { return !needed[alias] })
}
