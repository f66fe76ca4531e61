package datasets

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/objects"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func (a *Datasets) remove(w http.ResponseWriter, c *fleet.Call) error {
	plan, err := a.planRemoval(c)
	if err != nil {
		return err
	}
	return a.removePlanned(w, c, plan)
}

func (a *Datasets) removePlanned(w http.ResponseWriter, c *fleet.Call, plan protocol.Plan) error {
	command := ledger.RemoveDataset{By: c.Caller.Name}
	shown := plans.Redact(plan, a.Visibility(c))
	result := protocol.DatasetRemoval{Warnings: shown.Cautions()}
	for _, e := range plan.Effects {
		if e.Change == protocol.ChangeRemoved {
			command.IDs, result.Removed = append(command.IDs, e.ID), append(result.Removed, e.Name)
		}
	}

	impacts := plans.Impacts(c.Caller.Name, plan.Effects...)
	if _, err := a.Decide(c.Context(), ledger.Command{ID: objects.NewID(), RemoveDataset: &command, Impacts: impacts}); err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, result)
	return nil
}

// planRemoval is of all versions that the call means, or of those among them with an ID in the query.
func (a *Datasets) planRemoval(c *fleet.Call) (plan protocol.Plan, err error) {
	var versions []*ledger.Dataset
	var ids []string
	only := c.URL.Query()["id"]
	for _, d := range c.Datasets {
		if len(only) > 0 && !slices.Contains(only, d.ID) {
			continue
		}
		// A purge or the page works through a list of one user's things, and spares what others need.
		if c.Expects.IsSet() && a.isMountedByOthers(d) {
			return plan, wire.Refusef(http.StatusConflict, `dataset %s is kept, because containers of other users mount it: an administrator can give it away with "ddocker chown USER dataset %s"`, d.Ref(), d.Key())
		}
		versions, ids = append(versions, d), append(ids, d.ID)
		plan.Add(removalOf(d))
	}

	a.freeEnded(c.Context(), ids)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if refusal := l.RefuseDatasetsInUse(ids); refusal != nil {
			err = refusal
		}
		plan.Add(plans.WithoutDataset(l, versions)...)
	})
	return plan, err
}

func removalOf(d *ledger.Dataset) protocol.Effect {
	return protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemDataset, ID: d.ID, Name: d.Ref().String(), Owner: d.Owner, Version: d.Number}
}

func (a *Datasets) isMountedByOthers(d *ledger.Dataset) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return slices.ContainsFunc(l.Mounting(d.ID), func(p *ledger.Placement) bool { return p.Owner != d.Owner })
	})
}

// freeEnded lets the hosts report containers that have just ended. For some seconds, those would count as using the versions.
func (a *Datasets) freeEnded(ctx context.Context, ids []string) {
	nodes := map[string]bool{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, id := range ids {
			for _, p := range l.LiveMounting(id) {
				if p.NeedsData() {
					nodes[p.Node] = true
				}
			}
		}
	})
	ctx, cancel := context.WithTimeout(ctx, fleet.PingLateness)
	defer cancel()
	var asking sync.WaitGroup
	for node := range nodes {
		asking.Go(func() { a.Hosts.Do(ctx, wire.Post, node, local.PathFree, nil) }) // after an error the ledger refuses
	}
	asking.Wait()
}
