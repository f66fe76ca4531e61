package create

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// KeepGPUs makes sure that a container that runs keeps its GPUs when the engine updates it: see
// [engine.Engine.ListDevices]. It must precede every update, also one of the restart policy.
func (n *Creator) KeepGPUs(ctx context.Context, container string) error {
	uuids := n.gpusOf(container)
	if len(uuids) == 0 {
		return nil
	}
	known := n.Cfg.Machine.GPUs().Known
	err := n.Cfg.Engine.ListDevices(ctx, container, n.NumbersOf(uuids))
	if err == nil || engine.IsNotFound(err) || known && errors.Is(err, engine.ErrGPUsUnlisted) { // this driver tells no numbers
		return nil
	}
	return fmt.Errorf("make sure that the container keeps its GPUs on host %s: %w", n.Cfg.Name, err)
}

// gpusOf returns the GPUs that a container of this host was given, by the cluster or outside it.
func (n *Creator) gpusOf(container string) (uuids []string) {
	if p := n.PlacementOf(container); p != nil {
		return p.Place().GPUs
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			if at := slices.IndexFunc(m.Observed.Containers, func(o ledger.UnmanagedContainer) bool { return o.ID == container }); at >= 0 {
				uuids = m.Observed.Containers[at].Grant.GPUs
			}
		}
	})
	return uuids
}

// SetCores pins a container that may be running.
func (n *Creator) SetCores(container string, cores []int) error {
	if err := n.KeepGPUs(n.Life, container); err != nil {
		return err
	}
	return n.Cfg.Engine.SetCores(n.Life, container, cores)
}

// SettleDevices protects the running containers of the cluster from a reload of systemd. Those need it that
// the engine has started after a boot, before the agent, and those that an older ddocker has made.
// That is done once for each run, and again if the GPUs' numbers change or the engine's events were interrupted.
func (n *Creator) SettleDevices(ctx context.Context, placed []*ledger.Placement, list []engine.Container) {
	for _, p := range placed {
		if len(p.Grant.GPUs) == 0 || !slices.ContainsFunc(list, func(c engine.Container) bool { return c.ID == p.Container && c.Running }) {
			continue
		}
		mark := fmt.Sprint(*n.WatchID.Load(), n.NumbersOf(p.Grant.GPUs))
		if n.markListed(p.Container, mark) == mark {
			continue
		}
		if err := n.KeepGPUs(ctx, p.Container); err != nil {
			n.markListed(p.Container, "")
			n.Log.Debug("container may lose its GPUs when systemd reloads", "container", p.Name, "err", err)
		}
	}
}

// markListed replaces the mark of SettleDevices for a container, and returns the previous one.
func (n *Creator) markListed(container, mark string) (was string) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	was, n.listed[container] = n.listed[container], mark
	return was
}

// ForgetDevices makes [Creator.SettleDevices] look at a container again, because its run is over.
func (n *Creator) ForgetDevices(container string) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	delete(n.listed, container)
}
