package containers

import (
	"context"
	"errors"
	"net/http"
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

// goneOutside reports whether the name belonged to a container that was made outside the cluster
// and is free again. The container's host has removed it a moment ago and has not reported that
// yet, so goneOutside makes it do so.
func (a *Containers) goneOutside(ctx context.Context, name string) bool {
	node, id := "", ""
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			for _, o := range n.Observed.Containers {
				if o.Name == name {
					node, id = n.Node, o.ID
				}
			}
		}
	})
	if node == "" {
		return false
	}
	_, err := a.Hosts.Get(ctx, node, "/containers/"+id+"/json", nil)
	var refused *wire.StatusError
	if !errors.As(err, &refused) || refused.Status != http.StatusNotFound {
		return false
	}
	// The request to remove a missing container makes its host report that it is gone. IDs are
	// never used again.
	answer, err := a.Request(ctx, wire.Del, node, "/containers/"+id, nil, nil)
	return err == nil && answer.Status == http.StatusNotFound
}
