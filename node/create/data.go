package create

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// DataLinksOf returns the links that a placement's container should mount, by their paths in the container.
func DataLinksOf(p *ledger.Placement) map[string]engine.DataLink {
	links := map[string]engine.DataLink{}
	for _, m := range p.Data {
		link := engine.DataLink{Placement: p.ID, Version: m.ID}
		if m.Scratch {
			link.Layer = engine.LayerAt(m.Target)
		}
		links[m.Target] = link
	}
	return links
}

// DataBinds returns the [engine.Details.Data] that a placement's container should have on this host.
func (n *Creator) DataBinds(p *ledger.Placement) (map[string]string, error) {
	if len(p.Data) == 0 {
		return nil, nil
	}
	dir, err := n.Cfg.Datasets.LinkDir(n.Life)
	if err != nil {
		return nil, fmt.Errorf("host %s cannot mount datasets: %w", n.Cfg.Name, err)
	}
	sources := map[string]string{}
	for target, link := range DataLinksOf(p) {
		sources[target] = filepath.Join(dir, link.Name())
	}
	return sources, nil
}

// writeData adds a placement's datasets to the body of its create. They go into Mounts: for a missing source in Binds, an engine
// would make an empty directory.
func (n *Creator) writeData(body []byte, p *ledger.Placement) ([]byte, error) {
	sources, err := n.DataBinds(p)
	if err != nil {
		return nil, err
	}
	var top, h host.Object
	var mounts []host.Object
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, err
	}
	if err := top.Get("HostConfig", &h); err != nil {
		return nil, err
	}
	if err := h.Get("Mounts", &mounts); err != nil {
		return nil, err
	}
	links := DataLinksOf(p)
	for _, m := range p.Data {
		bind := host.Object{}
		bind.Set("Type", "bind")
		bind.Set("Source", sources[m.Target])
		bind.Set("Target", m.Target)
		bind.Set("ReadOnly", !links[m.Target].IsScratch())
		mounts = append(mounts, bind)
	}
	h.Set("Mounts", mounts)
	top.Set("HostConfig", h)
	return json.Marshal(top)
}

// LendData makes the datasets that this host lacks, and the scratch mounts without a layer, empty directories until done is first
// called, and returns their paths in the container. Without that, the engine neither creates the container nor copies any of its files.
func (n *Creator) LendData(ctx context.Context, links map[string]engine.DataLink) (empty []string, done func(), err error) {
	var ends []func()
	done = sync.OnceFunc(func() {
		for _, end := range ends {
			end()
		}
	})
	for target, link := range links {
		if link.IsScratch() {
			if end, err := n.DataLinks.Hold(ctx, link); err == nil { // Lend fails for the same reasons
				ends = append(ends, end)
			}
		}

		end, err := n.DataLinks.Lend(ctx, link)
		if errors.Is(err, syscall.ENOSPC) { // a full disk evicts datasets, and users must still get their results
			n.Cfg.Files.MakeRoom(ctx)
			end, err = n.DataLinks.Lend(ctx, link)
		}
		if err != nil {
			done()
			return nil, nil, fmt.Errorf("prepare the dataset at %s on host %s: %w", target, n.Cfg.Name, err)
		}
		if end != nil {
			empty, ends = append(empty, target), append(ends, end)
		}

		if link.FormerDir == "" {
			continue
		}
		if end, err = n.DataLinks.Forward(ctx, link); err != nil {
			done()
			return nil, nil, fmt.Errorf("link the dataset at %s into Docker's former directory on host %s: %w", target, n.Cfg.Name, err)
		}
		ends = append(ends, end)
	}
	return empty, done, nil
}

// linkPatience is how long an archived member keeps the links that a copy of its files has made again.
const linkPatience = 10 * time.Minute

// SweepDataLinks removes the links of containers that are gone or archived. List is the engine's, with the placements of the labels.
func (n *Creator) SweepDataLinks(ctx context.Context, placed []*ledger.Placement, list []engine.Container) {
	if !n.DataLinks.Exist() && !slices.ContainsFunc(placed, func(p *ledger.Placement) bool { return len(p.Data) > 0 }) {
		return
	}
	listed := map[string]bool{}
	for _, c := range list {
		listed[c.Placement] = true
	}
	err := n.DataLinks.Sweep(ctx, func(id string, lent time.Time) bool {
		p := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.PlacementOrLost(id) })
		mayBeUsed := !p.IsDormant() || time.Since(lent) < linkPatience
		return listed[id] || p != nil && p.Node == n.Cfg.ID && mayBeUsed
	})
	if err != nil {
		n.Log.Debug("links to datasets not cleaned up yet", "err", err)
	}
}
