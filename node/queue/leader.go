package queue

import (
	"context"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/node/images"
)

// Leader proposes the decisions about the queue while this node leads the cluster.
type Leader struct {
	*host.Host
	Images *images.Images
}

// DispatchNext proposes what the leader has decided about the queue, and reports whether the ledger has accepted it all.
func (n *Leader) DispatchNext(ctx context.Context) (accepted bool) {
	facts := n.facts()
	accepted = true
	for _, c := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Command { return Plan(l, time.Now(), facts) }) {
		soon, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
		_, _, err := n.Cfg.Log.Propose(soon, c)
		cancel()
		if err != nil {
			n.Log.Debug("the queue has changed meanwhile", "err", err)
			accepted = false
		}
	}
	return accepted
}
