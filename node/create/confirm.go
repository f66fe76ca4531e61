package create

import (
	"context"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// maxConfirms is how many confirmations one entry of the log carries.
const maxConfirms = 256

// confirmations are proposed in one entry. They came while the entry before was under way.
type confirmations struct {
	list ledger.Confirms // guarded by Host.Mu, like sent
	sent bool
	done chan struct{}
	err  error // may be read once done is closed
}

// proposeConfirm has the effect of proposing c, but simultaneous creates share entries of the log.
func (n *Creator) proposeConfirm(ctx context.Context, c ledger.Confirm) error {
	all := n.joinConfirmations(c)
	select {
	case <-all.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	if ledger.RefusalIn(all.err) == nil || len(all.list) == 1 {
		return all.err
	}

	// The refusal may be that of another confirmation in the entry.
	_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Confirm: &c})
	return err
}

func (n *Creator) joinConfirmations(c ledger.Confirm) *confirmations {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if before := n.confirming; before == nil || before.sent || len(before.list) == maxConfirms {
		n.confirming = &confirmations{done: make(chan struct{})}
		go n.sendConfirmations(n.confirming, before)
	}
	n.confirming.list = append(n.confirming.list, c)
	return n.confirming
}

func (n *Creator) sendConfirmations(all, before *confirmations) {
	defer close(all.done)
	if before != nil {
		<-before.done
	}
	n.Mu.Lock()
	all.sent = true
	n.Mu.Unlock()
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	c := ledger.Command{Confirms: &all.list}
	if len(all.list) == 1 {
		c = ledger.Command{Confirm: &all.list[0]}
	}
	_, _, all.err = n.Cfg.Log.Propose(ctx, c)
}
