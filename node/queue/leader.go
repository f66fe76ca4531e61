package queue

import (
	"context"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/node/images"
)

// Leader proposes the decisions about the queue while this node leads the cluster.
type Leader struct {
	*host.Host
	Images *images.Images

	requests    requests
	seen        atomic.Pointer[Activities] // the latest answers
	plannedBusy time.Time                  // only DispatchNext uses it
}

// DispatchNext proposes what the leader has decided about the queue, and reports whether the ledger has accepted it all.
func (n *Leader) DispatchNext(ctx context.Context) (accepted bool) {
	facts := n.facts()
	var fetches []Fetch
	var commands []ledger.Command
	n.Cfg.Log.View(func(l *ledger.Ledger) { fetches, commands = n.listFetches(l, facts), Plan(l, time.Now(), facts) })
	for _, f := range fetches {
		n.requestFetch(f)
	}
	accepted = true
	for _, c := range commands {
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
