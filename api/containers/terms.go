package containers

import (
	"context"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// RevertingTerms returns a verb that takes back what [Containers.TakeTerms] has recorded if the request is refused. The terms
// must come first, because they decide whether the container gets a place.
func (a *Containers) RevertingTerms(verb fleet.Verb) fleet.Verb {
	return func(w http.ResponseWriter, c *fleet.Call) error {
		was, query := c.Container.Placement, c.URL.Query()
		refusal := verb(w, c)
		hasTerms := query.Has(protocol.LabelTime) || query.Has(protocol.LabelSpare)
		if refusal == nil || was == nil || !hasTerms {
			return refusal
		}

		// A container that has joined the queue or begun a run or a move did so on these terms.
		now := a.Refresh(c.Container.Target).Placement
		hasGoneOn := now.Run != was.Run || now.State() != was.State() || now.IsMigrating() != was.IsMigrating()
		if hasGoneOn || now.Time == was.Time && now.Spare == was.Spare {
			return refusal
		}

		ctx, cancel := context.WithTimeout(c.Context(), leaveTimeout)
		defer cancel()
		if _, err := a.Decide(ctx, ledger.Command{Terms: &ledger.Terms{Placement: was.ID, Time: was.Time, Spare: was.Spare}}); err != nil {
			a.Log.Warn("a container keeps the terms of a refused request", "container", was.Name, "err", err)
		}
		return refusal
	}
}
