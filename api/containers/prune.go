package containers

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// ownPrune returns how to prune the caller's own stopped containers.
func (a *Containers) ownPrune() fleet.OwnPrune {
	spared := map[string]bool{} // by placement
	return fleet.OwnPrune{
		Deleted: fleet.ContainersDeleted, Filters: []string{"label", "label!", "until"},
		List: func(c *fleet.Call) (own []fleet.OwnThing) {
			for _, one := range a.Hosts.Each(c.Context(), wire.PathContainers, url.Values{"all": {"1"}}) {
				var list []struct {
					ID, State string
					Created   int64
					Labels    map[string]string
				}
				if one.Err != nil || json.Unmarshal(one.Body, &list) != nil {
					continue
				}
				known := a.holdings(one.ID, nil)
				for _, r := range list {
					owner := known.ownerOf(r.ID)
					if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return mayBeRecreated(l.Placement(r.Labels[engine.LabelPlacement])) }) {
						continue // also its new container, which the ledger may not know yet
					}
					if stopped := slices.Contains([]string{"created", "exited", "dead"}, r.State); stopped && (owner == a.Who(c).Name || a.Who(c).Admin()) {
						labels := wire.WithAccount(wire.WithOwner(r.Labels, owner), known.Placed[r.ID].AccountName())
						own = append(own, fleet.OwnThing{Host: one.Host, Ref: r.ID, Labels: labels, Created: time.Unix(r.Created, 0)})
					}
				}
			}
			for _, p := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Unfinished) {
				spared[p.ID] = true
			}
			return own
		},
		Remove: func(ctx context.Context, one *fleet.OwnThing) (int64, error) {
			if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
				p := l.PlacementOf(one.Ref) // it may have joined the line since the list was made
				return p.HasTurn() || p.IsMigrating() || p != nil && spared[p.ID] || l.IsDisplaced(one.Ref)
			}) {
				return 0, errors.New("it is moving, queued or preempted, its job has not ended or is awaited, or a restore has left it behind")
			}
			query := url.Values{"all": {"1"}, "size": {"1"}, "filters": {wire.Filters{"id": {one.Ref}}.String()}}
			var now []struct{ SizeRw int64 }
			if body, err := a.Hosts.Do(ctx, wire.Get, one.ID, wire.PathContainers, query); err == nil {
				json.Unmarshal(body, &now) // an unknown size counts as 0
			}
			_, err := a.Hosts.Do(ctx, wire.Del, one.ID, "/containers/"+one.Ref, nil)
			if err != nil || len(now) == 0 {
				return 0, err
			}
			return now[0].SizeRw, nil
		},
	}
}

// mayBeRecreated reports whether a placement, which may be nil, can have a second container: for a move, or for a member's next attempt.
func mayBeRecreated(p *ledger.Placement) bool {
	return p.IsMigrating() || p != nil && p.Job != nil && p.State() != ledger.StateResting
}

// pruneContainers removes the stopped containers of all hosts that answer. For a user who is not
// an administrator, it removes only that user's own. Those that move, stand in line or have made way stay,
// and so do displaced ones, and the jobs that others wait for.
func (a *Containers) pruneContainers(w http.ResponseWriter, c *fleet.Call) {
	// An engine takes a container that waits for a stopped one.
	a.ReadSoon(c.Context())
	spares := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.Unfinished())+len(l.DisplacedIDs()) > 0 })
	if spares || a.PrunesByOwner(c) {
		a.PruneOwn(w, c, a.ownPrune())
		return
	}
	// The hosts report the removals to the ledger.
	a.PruneEach(w, c, fleet.ContainersDeleted, nil, func(string, string) bool { return true })
}
