package datasets

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func (a *Datasets) remove(w http.ResponseWriter, c *fleet.Call) error {
	command := ledger.RemoveDataset{By: c.Caller.Name}
	var result protocol.DatasetRemoval
	only := c.URL.Query()["id"]
	for _, d := range c.Datasets {
		if len(only) > 0 && !slices.Contains(only, d.ID) {
			continue
		}
		// A purge or the page plans from a list of one user's things, and shows no warning.
		if c.Expects.IsSet() && a.isMountedByOthers(d) {
			return wire.Refusef(http.StatusConflict, `dataset %s is kept, because containers of other users mount it: an administrator can give it away with "ddocker chown USER dataset %s"`, d.Ref(), d.Name)
		}
		command.IDs = append(command.IDs, d.ID)
		result.Removed = append(result.Removed, d.Ref().String())
		if names := a.nameMounting(c, d); len(names) > 0 {
			result.Warnings = append(result.Warnings, fmt.Sprintf(
				"these stopped containers mount %s, so they cannot start again: %s", d.Ref(), joinFew(names, ", ")))
		}
	}
	a.freeEnded(c.Context(), command.IDs)
	if _, err := a.Decide(c.Context(), ledger.Command{ID: objects.NewID(), RemoveDataset: &command}); err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, result)
	return nil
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
			for _, p := range l.Mounting(id) {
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

// nameMounting returns the containers that mount a version, as far as the caller may know them.
func (a *Datasets) nameMounting(c *fleet.Call, d *ledger.Dataset) (names []string) {
	sees := a.Visibility(c)
	for _, p := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Mounting(d.ID) }) {
		if sees(p.Owner) {
			names = append(names, p.Name)
		} else {
			names = append(names, ledger.HiddenContainer)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
