package containers

import (
	"context"
	"slices"
	"sync"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// LacksCapacity reports whether a create was refused for capacity that other containers hold.
func LacksCapacity(err error) bool {
	refusal := ledger.RefusalIn(err)
	return refusal != nil && refusal.Code == ledger.Full && refusal.Prospect == ledger.Later
}

// FreePlaces asks the hosts that could hold a container to free the places of those that have ended a moment ago.
func (a *Containers) FreePlaces(ctx context.Context, r *ledger.Reserve) {
	var nodes []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range l.Hosts() {
			if _, may := r.Request.Admits(h); may && l.CouldHold(h.ID, r) && slices.ContainsFunc(l.Live(h.ID), l.MayRest) {
				nodes = append(nodes, h.ID)
			}
		}
	})
	a.freeOn(ctx, nodes)
}

// freeOn asks nodes to free the places of their containers that have ended.
func (a *Containers) freeOn(ctx context.Context, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a holder gives up after one
	defer cancel()
	var asking sync.WaitGroup
	for _, node := range slices.DeleteFunc(nodes, func(node string) bool { return !a.Hosts.Answers(node) }) {
		asking.Go(func() {
			defer a.Hosts.AwaitConnecting(ctx, node)()
			_, _ = a.Hosts.Do(ctx, wire.Post, node, local.PathFree, nil) // a host that fails frees them some seconds later
		})
	}
	asking.Wait()
}
