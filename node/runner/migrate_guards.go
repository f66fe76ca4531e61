package runner

import (
	"context"
	"fmt"
	"time"

	"ddocker/consensus/ledger"
)

// What a container's host does about the requests of users that meet a migration.

// CheckUnfrozen returns an error if a container of this engine must not be started or changed, because its files are
// travelling or may have travelled.
func (n *Runners) CheckUnfrozen(container string) error {
	if !n.Current.Load() && n.isAside(container) {
		if err := n.CatchUp(); err != nil {
			return err
		}
	}
	var refusal *ledger.Refusal
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if t, unknown := l.Resolve(container); unknown == nil && t.Placement.IsFrozen() {
			refusal = l.RefuseMigrating(t.Placement)
		}
	})
	if refusal != nil {
		return refusal
	}
	return nil
}

// removalPatience is how long a removal waits for a replica that may be behind. It also works without a leader.
const removalPatience = time.Second

// CheckUnpaused is [Runners.CheckUnfrozen] for a removal without force. It also refuses a container that a migration has
// stopped and will start again: to its engine, that one is stopped.
func (n *Runners) CheckUnpaused(container string) error {
	if !n.Current.Load() {
		ctx, cancel := context.WithTimeout(n.Life, removalPatience)
		defer cancel()
		n.Cfg.Log.Read(ctx) // after an error the replica must do
	}
	if err := n.CheckUnfrozen(container); err != nil {
		return err
	}
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) error { return l.CheckUnpaused(container) })
}

// KeepStopped sees to it that no migration starts a container that a user has just stopped on this engine. The node that was
// asked may not know of the migration.
func (n *Runners) KeepStopped(container string) error {
	p := n.resolvePlacement(container)
	if p.IsMigrating() && !p.Migration.Halted || p.IsPausedByMove() && !p.Stopped {
		_, err := n.Record(ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Quit: true, Stop: true}})
		if p = n.resolvePlacement(container); err != nil && (p.IsFrozen() || p.IsPausedByMove()) { // an earlier stage needs a leader to go on
			return fmt.Errorf("container %s is stopped on host %s, but its move may start it again, so repeat this later: %w", p.Name, n.Cfg.Name, err)
		}
	}
	if p != nil && !p.IsMigrating() && p.Node != n.Cfg.ID && !p.Rests() {
		return n.CheckUnmoved(container)
	}
	return nil
}

// CheckUnmoved returns a refusal if another container has taken the place of this one. The node that was asked is behind.
func (n *Runners) CheckUnmoved(container string) error {
	if p := n.resolvePlacement(container); p != nil && p.Had(container) {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s has moved to host %s meanwhile: repeat this", p.Name, n.HostName(p.Node))}
	}
	return nil
}

// resolvePlacement returns the placement that has a container or has had it, or nil.
func (n *Runners) resolvePlacement(container string) *ledger.Placement {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { t, _ := l.Resolve(container); return t.Placement })
}
