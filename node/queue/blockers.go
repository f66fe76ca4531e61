package queue

import (
	"context"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/node/host"
	"ddocker/protocol"
)

// blockersEvery is how often a host looks which of its containers are in the way, while there is a queue.
const blockersEvery = 10 * time.Second

// ReportBlockers tells the owners of this host's [ledger.Blocker]s, until ctx ends.
func ReportBlockers(ctx context.Context, n *host.Host) {
	var wasStopped map[string]bool // by placement
	for clock.Tick(ctx, blockersEvery) {
		var impacts []ledger.Impact
		isStopped := map[string]bool{}
		blockers := findBlockers(ctx, n)
		n.Cfg.Log.View(func(l *ledger.Ledger) {
			for _, h := range blockers {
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

func findBlockers(ctx context.Context, n *host.Host) []ledger.Blocker {
	mayBlock := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.HasQueue() && l.Node(n.Cfg.ID) != nil && l.Host(n.Cfg.ID).Held.Containers > 0
	})
	if !mayBlock {
		return nil
	}

	running, err := n.Cfg.Activities(ctx, n.Cfg.ID)
	if err != nil { // that proves no container stopped
		return nil
	}
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Blocker { return l.ListBlockers(n.Cfg.ID, running, time.Now()) })
}
