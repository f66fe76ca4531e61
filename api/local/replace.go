package local

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
)

// Alone prevents that a container and the one that it replaces run at the same time: both hold the
// same resources. It waits while the other one is being started, and refuses the start if the other
// one runs. The caller calls done when the engine has answered.
func (l *Local) Alone(ctx context.Context, container string) (done func(), err error) {
	var p, other *ledger.Placement
	look := func(lg *ledger.Ledger) {
		p, other = nil, nil
		for _, one := range lg.Live(l.Cfg.Self) {
			if one.Container == container {
				p, other = one, cmp.Or(lg.Placement(one.Replaces), lg.Successor(one))
			}
		}
		if other != nil && !p.Exclusive(other) {
			other = nil
		}
	}
	if l.Cfg.Log.View(look); other == nil {
		return func() {}, nil
	}
	select {
	case l.taking <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	done = func() { <-l.taking }
	if l.Cfg.Log.Read(ctx) == nil { // an older state may have a container that was removed
		l.Cfg.Log.View(look)
	}
	if other == nil {
		return done, nil
	}
	var in struct{ State struct{ Status string } }
	if other.Container != "" && l.Inspect(ctx, other.Container, &in) == nil && slices.Contains([]string{"", "created", "exited", "dead"}, in.State.Status) {
		return done, nil
	}
	done()
	old, successor := other.Name, p.Name
	if other.Replaces == p.ID {
		old, successor = successor, old
	}
	return nil, &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s takes over the resources of container %s on host %s: remove one of them first", successor, old, l.Cfg.Name)}
}
