package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// Containers on other hosts may mount a volume through placeholders. The engine of its home knows nothing of them.

// isNeededAway reports whether a volume is moving, or is mounted on other hosts than its home.
func isNeededAway(l *ledger.Ledger, o *ledger.Object) bool {
	return o.Transfer != nil || countUsersAway(l, o) > 0 || hasAbsentUser(l, o)
}

// hasAbsentUser reports whether a displaced container may have a placeholder for a volume, on a host that is not back yet. That
// host may never return, so the container does not keep a volume that has given up its name.
func hasAbsentUser(l *ledger.Ledger, o *ledger.Object) bool {
	mounts := func(r ledger.Record) bool { return slices.Contains(r.Past.Volumes, o.Name) }
	return o.Kind == ledger.Volume && o.Filled && !o.IsLeft() && slices.ContainsFunc(l.Records(ledger.Stranded), mounts)
}

// countUsersAway returns how many placements have a placeholder for a volume.
func countUsersAway(l *ledger.Ledger, o *ledger.Object) int {
	if !o.Filled {
		return 0
	}
	return l.CountUsersAway(o)
}

// findNeededAway returns the names of those of the volumes that are in use although their homes' engines may not see that.
func (a *Objects) findNeededAway(ctx context.Context, volumes ...*ledger.Object) map[string]bool {
	needed, placeholders := map[string]bool{}, map[ledger.Instance]bool{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range volumes {
			if isNeededAway(l, o) {
				needed[o.Name] = true
				continue
			}
			for _, i := range o.On {
				if o.IsAwayFrom(i.Node) && !i.Found {
					placeholders[ledger.Instance{Node: i.Node, ID: o.Name}] = true
				}
			}
		}
	})
	if len(placeholders) == 0 {
		return needed
	}
	// A container that was made outside the cluster has no placement.
	for _, one := range a.Hosts.Each(ctx, "/volumes", url.Values{"filters": {wire.Filters{"dangling": {"false"}}.String()}}) {
		var used struct{ Volumes []struct{ Name string } }
		json.Unmarshal(one.Body, &used) // a host that does not answer keeps no volume
		for _, v := range used.Volumes {
			if placeholders[ledger.Instance{Node: one.ID, ID: v.Name}] {
				needed[v.Name] = true
			}
		}
	}
	return needed
}

// checkUnneededAway refuses to remove a volume that is moving, or that a container on another host than its home mounts.
func (a *Objects) checkUnneededAway(ctx context.Context, o *ledger.Object) error {
	switch {
	case o == nil || !o.Filled:
		return nil
	case o.Transfer != nil:
		return a.RefuseMovingVolume(o)
	case a.findNeededAway(ctx, o)[o.Name]: // clients know the engines' status and first words
		return &ledger.Refusal{Code: ledger.Conflict, Message: "remove " + o.Name + `: volume is in use - see "ddocker ps -a --filter volume=` + o.Name + `"`}
	}
	return nil
}

// correctDangling returns the rows that the filter "dangling" of a list should have given, if it has that filter.
func (a *Objects) correctDangling(c *fleet.Call, rows []wire.Row) []wire.Row {
	query := c.URL.Query()
	f, _ := wire.ParseFilters(query.Get("filters")) // the engines have accepted them
	if len(f["dangling"]) != 1 {
		return rows
	}
	needed := a.findNeededAway(c.Context(), ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.Objects(ledger.Volume) })...)
	isNeeded := func(r wire.Row) bool {
		o := a.RowObject(ledger.Volume, r)
		return o != nil && needed[o.Name]
	}
	if wire.ParseBool(f["dangling"][0]) {
		return slices.DeleteFunc(rows, isNeeded)
	}
	if len(needed) == 0 {
		return rows
	}
	f["dangling"] = []string{"true"}
	query.Set("filters", f.String())
	unused, _, _ := a.askVolumes(c.WithQuery(query)) // as above
	return append(rows, slices.DeleteFunc(unused, func(r wire.Row) bool { return !isNeeded(r) })...)
}

// DescribeVolumes adds to the rows of volumes what only the cluster knows: the caller's names, hosts, owners and moves,
// and in a disk usage the containers on other hosts.
func (a *Objects) DescribeVolumes(c *fleet.Call, rows []wire.Row) {
	volumes := make([]*ledger.Object, len(rows))
	for i, r := range rows {
		volumes[i] = a.RowObject(ledger.Volume, r)
	}
	names := a.CallVolumes(c)
	moves := a.DescribeTransfers(c.Context(), volumes, names)
	for i, o := range volumes {
		if o == nil {
			continue
		}
		names.InVolume(rows[i])
		about := a.factsOf(o)
		move, isMoving := moves[o.Name]
		if isMoving {
			about.Move = &move
		}
		rows[i]["Ddocker"] = wire.Raw(about)
		var usage *struct{ RefCount, Size int64 }
		if json.Unmarshal(rows[i]["UsageData"], &usage); usage == nil || !o.Filled {
			continue
		}
		usage.RefCount += int64(ledger.See(a.Cfg.Log, func(l *ledger.Ledger) int { return countUsersAway(l, o) }))
		if isMoving { // its engine sees a placeholder
			usage.RefCount, usage.Size = max(usage.RefCount, 1), cmp.Or(move.Bytes, -1)
		}
		rows[i]["UsageData"] = wire.Raw(usage)
	}
}
