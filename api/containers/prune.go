package containers

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// pruneContainers removes the stopped containers of all hosts that answer. Those that move, are queued or were preempted
// stay, and so do displaced ones, and the members of jobs.
func (a *Containers) pruneContainers() fleet.Pruner {
	return a.PruneUnused(fleet.UnusedPruner{Deleted: fleet.ContainersDeleted, Filters: []string{"label", "label!", "until"}, List: a.listStopped})
}

func (a *Containers) listStopped(c *fleet.Call, s *fleet.PruneScope) (unused []fleet.Unused) {
	answers, unfinished := a.Hosts.Each(c.Context(), wire.PathContainers, url.Values{"all": {"1"}}), map[string]bool{}
	a.ReadSoon(c.Context()) // a container that this replica does not know yet would seem to have no owner
	for _, p := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Unfinished) {
		unfinished[p.ID] = true
	}
	askRun := a.AskRuns(c.Context())
	for _, one := range answers {
		var list []struct {
			ID, State string
			Names     []string
			Created   int64
			Labels    map[string]string
		}
		if !s.Read(one, &list) {
			continue
		}
		known := a.holdings(one.ID, nil, nil)
		for _, r := range list {
			p, owner := known.find(r.ID), known.ownerOf(r.ID)
			isNeeded := func(l *ledger.Ledger) bool {
				now, labelled := l.PlacementOf(r.ID), l.Placement(r.Labels[engine.LabelPlacement])
				isBeingMade := mayBeRecreated(labelled) || labelled != nil && !labelled.IsMade()
				isAwaited := now.HasQueueEntry() || now.IsMigrating() || now != nil && unfinished[now.ID]
				return isBeingMade || isAwaited || l.IsDisplaced(r.ID)
			}
			isStopped := slices.Contains([]string{"created", "exited", "dead"}, r.State)
			if !isStopped || engine.IsTrial(r.Labels, r.Names, r.State) || ledger.See(a.Cfg.Log, isNeeded) {
				continue
			}

			thing := protocol.Effect{Kind: protocol.ItemContainer, ID: r.ID, Name: ledger.Short(r.ID), Owner: owner, Hosts: plans.On(one.Name), State: r.ID}
			key := r.ID
			if p != nil {
				thing.Name, key = p.Name, p.ID
			} else if len(r.Names) > 0 {
				thing.Name = strings.TrimPrefix(r.Names[0], "/")
			}
			if p != nil && p.Job != nil {
				thing.Job = p.Job.Name
			} else if s.Reaches(owner) {
				thing.State += " " + askRun(one.ID, r.ID)
			}

			unused = append(unused, fleet.Unused{
				Thing: thing, Node: one.ID, Reported: r.ID, Created: time.Unix(r.Created, 0),
				Labels: wire.WithAccount(r.Labels, p.AccountName()), Account: p.AccountName(), Backup: p.BackupRecord(),
				Remove: func(ctx context.Context) (int64, error) {
					if ledger.See(a.Cfg.Log, isNeeded) {
						return 0, &ledger.Refusal{Code: ledger.Conflict, Message: "container " + thing.Name + " is queued or moving by now"}
					}
					return a.pruneContainer(ctx, c, one.ID, r.ID, key)
				},
			})
		}
	}
	return unused
}

// pruneContainer removes a container unless it runs, and returns its size. Key is that of [ledger.Belonging].
func (a *Containers) pruneContainer(ctx context.Context, c *fleet.Call, node, id, key string) (int64, error) {
	query := url.Values{"all": {"1"}, "size": {"1"}, "filters": {wire.Filters{"id": {id}}.String()}}
	var now [1]struct{ SizeRw int64 }
	if body, err := a.Hosts.Do(ctx, wire.Get, node, wire.PathContainers, query); err == nil {
		json.Unmarshal(body, &now) // an unknown size counts as 0
	}
	withdraw, err := a.AnnounceRemoval(c, ledger.KindContainer, key)
	if err != nil {
		return 0, err
	}
	if _, err = a.Hosts.Do(ctx, wire.Del, node, "/containers/"+id, nil); fleet.IsDeclined(err) {
		withdraw()
	}
	return now[0].SizeRw, err
}

// mayBeRecreated reports whether a placement, which may be nil, can have a second container: for a move, or for a member's next attempt.
func mayBeRecreated(p *ledger.Placement) bool {
	return p.IsMigrating() || p != nil && p.Job != nil && p.State() != ledger.StateResting
}
