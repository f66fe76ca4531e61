package networks

import (
	"context"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// Examine returns the host's survey as it is now, and what keeps its devices and names from agreeing with the ledger.
// It does not wait for the next reconciliation, so that a remedy shows at once. What is not known when ctx ends is nil.
func (n *Networks) Examine(ctx context.Context) (now *ledger.Survey, failure error) {
	if n.Cfg.Mesh == nil {
		return nil, nil
	}
	synced := make(chan error, 1)
	n.stale.Store(true)
	n.Go(func() { synced <- n.Sync(n.Life) })
	now, known, err := n.takeSurvey(ctx)
	if err == nil && !host.Equal(known, now) {
		n.Kick()
	}
	select {
	case failure = <-synced:
	case <-ctx.Done():
	}
	return now, failure
}
