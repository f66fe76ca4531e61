package containers

import (
	"context"
	"slices"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// age is one value of the filters before and since: the list shows only containers made before, or
// after, another one. Only the host of that other container knows when it was made.
type age struct {
	limit time.Time
	older bool
}

// takeAges removes the filters before and since from f and returns them. An engine could judge
// them only by its own containers.
func (a *Containers) takeAges(ctx context.Context, f wire.Filters) (ages []age, err error) {
	for _, key := range []string{"before", "since"} {
		for _, ref := range f[key] {
			t, refusal := a.Resolve(ctx, ref)
			if refusal != nil {
				return nil, &wire.StatusError{Status: wire.StatusOf(refusal), Message: "No such container: " + ref}
			}
			ages = append(ages, age{a.madeAt(ctx, t.Node, t.Container, t.Placement), key == "before"})
		}
		delete(f, key)
	}
	return ages, nil
}

// madeAt returns when a container was made. It asks the container's engine and, if that does not
// answer, takes the time from the placement. The zero time means that it is not known.
func (a *Containers) madeAt(ctx context.Context, node, id string, p *ledger.Placement) time.Time {
	var in struct{ Created time.Time }
	if a.Inspect(ctx, node, id, &in) == nil {
		return in.Created
	}
	if p != nil {
		return p.Created
	}
	return time.Time{}
}

// ofAges returns the rows of a host that all ages let pass. Rows have only whole seconds, so the
// engine is asked about a container that was made in the same second as the limit.
func (a *Containers) ofAges(ctx context.Context, node string, rows []containerRow, ages []age) []containerRow {
	return slices.DeleteFunc(rows, func(r containerRow) bool {
		for _, one := range ages {
			made := time.Unix(r.created, 0)
			if r.created == one.limit.Unix() {
				made = a.madeAt(ctx, node, r.id, nil)
			}
			if one.older && !made.Before(one.limit) || !one.older && !made.After(one.limit) {
				return true
			}
		}
		return false
	})
}
