package host

import (
	"context"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// CopyHosts returns which hosts serve, count and accept copies now. The result is valid as long as the ledger is.
func (n *Host) CopyHosts(l *ledger.Ledger) copyplan.Hosts {
	hosts := copyplan.Hosts{Ledger: l, Alive: n.Cfg.Peers.Alive, Now: time.Now()}
	if since := n.silentSince.Load(); since != nil {
		hosts.SilentSince = *since
	}
	return hosts
}

// WatchSilence notes since when hosts are silent, until ctx ends. A restarted agent counts from zero.
func (n *Host) WatchSilence(ctx context.Context) {
	for clock.Tick(ctx, SampleEvery) {
		n.Cfg.Log.View(func(l *ledger.Ledger) { n.silentSince.Store(new(n.CopyHosts(l).FindSilent())) })
	}
}
