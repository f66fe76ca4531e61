package queue

import (
	"context"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/node/host"
	"ddocker/protocol"
)

// holdupsEvery is how often a host looks which of its containers are in the way, while there is a queue.
const holdupsEvery = 10 * time.Second

// ReportHoldups tells the owners of this host's [ledger.Holdup]s, until ctx ends.
func ReportHoldups(ctx context.Context, n *host.Host) {
	var wasStopped map[string]bool // by placement
	for clock.Tick(ctx, holdupsEvery) {
		var impacts []ledger.Impact
		isStopped := map[string]bool{}
		holdups := findHoldups(ctx, n)
		n.Cfg.Log.View(func(l *ledger.Ledger) {
			for _, h := range holdups {
				// A container that restarts looks stopped for a moment.
				id := h.Holder.ID
				isStopped[id] = h.Reason == ledger.ReasonStopped
				if !isStopped[id] || wasStopped[id] {
					impacts = append(impacts, l.DraftReport(h.Holder, protocol.ChangeInTheWay, "", string(h.Reason), time.Now())...)
				}
			}
		})
		wasStopped = isStopped
		n.Notify(impacts)
	}
}

func findHoldups(ctx context.Context, n *host.Host) []ledger.Holdup {
	mayHoldUp := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.HasQueue() && l.Node(n.Cfg.ID) != nil && l.Host(n.Cfg.ID).Held.Containers > 0
	})
	if !mayHoldUp {
		return nil
	}

	running, err := n.Cfg.Activities(ctx, n.Cfg.ID)
	if err != nil { // that proves no container stopped
		return nil
	}
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Holdup { return l.ListHoldups(n.Cfg.ID, running, time.Now()) })
}
