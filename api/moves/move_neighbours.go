package moves

import (
	"context"
	"slices"
	"sync"

	"github.com/docker/docker/api/types/container"
)

// Neighbours remembers what plans of moves learn about the containers of one host. Without it, the plans for all of
// them would each list and inspect all others. The zero value is ready for use.
type Neighbours struct {
	companions sync.Map // by ID; a container's never change
}

// neighbourView is what the plans with one context share. If it is nil, they share nothing.
type neighbourView struct {
	*Neighbours
	listing chan struct{} // a lock that may be held during a request; it guards listed
	listed  []container.Summary
}

type neighboursKey struct{}

// Share returns a context for [Moves.PlanMove], with which the host's containers are listed only once.
func (n *Neighbours) Share(ctx context.Context) context.Context {
	return context.WithValue(ctx, neighboursKey{}, &neighbourView{Neighbours: n, listing: make(chan struct{}, 1)})
}

func neighboursIn(ctx context.Context) *neighbourView {
	v, _ := ctx.Value(neighboursKey{}).(*neighbourView)
	return v
}

// list returns a list that the caller may change.
func (v *neighbourView) list(read func() ([]container.Summary, error)) ([]container.Summary, error) {
	if v == nil {
		return read()
	}
	v.listing <- struct{}{}
	defer func() { <-v.listing }()
	if v.listed == nil {
		all, err := read()
		if err != nil {
			return nil, err
		}
		v.listed = all
	}
	return slices.Clone(v.listed), nil
}

func (v *neighbourView) listCompanions(id string, read func() ([]string, error)) ([]string, error) {
	if v == nil {
		return read()
	}
	if known, ok := v.companions.Load(id); ok {
		return known.([]string), nil
	}
	companions, err := read()
	if err == nil {
		v.companions.Store(id, companions)
	}
	return companions, err
}
