package host

import (
	"context"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// maxUnknownMembers is how many archived members of an earlier cluster are reported as unmanaged containers. The others are
// listed all the same, and their whole IDs find them.
const maxUnknownMembers = 500

// AddArchived takes this host's live placements and its engine's containers, read in that order. It adds what a comparison of
// the two needs from the archive: the members that are not dormant, and the dormant placements that have no member.
func (n *Host) AddArchived(ctx context.Context, placed []*ledger.Placement, list []engine.Container) ([]*ledger.Placement, []engine.Container, error) {
	for _, c := range list {
		if !n.Cfg.Archive.Has(c.ID) {
			continue
		}
		if err := n.Cfg.Archive.FinishPut(ctx, c.ID); err != nil {
			n.Log.Warn("the container of an archived member is not removed", "container", c.Name, "err", err)
		}
	}
	members, err := n.Cfg.Archive.IDs(ctx)
	if err != nil {
		return nil, nil, err
	}

	var wanted []string
	n.Cfg.Log.View(func(l *ledger.Ledger) { placed, wanted = n.findAwake(l, placed, members) })
	for _, c := range list {
		wanted = slices.DeleteFunc(wanted, func(id string) bool { return id == c.ID })
	}

	const perRequest = 100
	for ids := range slices.Chunk(wanted, perRequest) {
		more, err := n.Cfg.Engine.ContainersByID(ctx, ids...)
		if err != nil {
			return nil, nil, err
		}
		list = append(list, more...)
	}
	return placed, list, nil
}

// findAwake returns the placements for [Host.AddArchived], and the IDs of the containers to add.
func (n *Host) findAwake(l *ledger.Ledger, live []*ledger.Placement, members []string) (placed []*ledger.Placement, ids []string) {
	isExpected := map[string]bool{}
	for _, p := range live { // it may be dormant by now
		isExpected[p.Container] = true
	}
	for _, lost := range l.RememberedPlacements() {
		isExpected[lost.Placement.Container] = true
	}

	var unknown []string
	dormant := 0
	for _, id := range members {
		isDormant := l.IsDormant(id)
		if isDormant {
			dormant++
		}
		if isExpected[id] {
			ids = append(ids, id)
		} else if !isDormant {
			unknown = append(unknown, id)
		}
	}
	slices.Sort(ids)
	slices.Sort(unknown)
	ids = append(ids, unknown[:min(len(unknown), maxUnknownMembers)]...)
	if dormant == l.CountDormant(n.Cfg.ID) {
		return live, ids
	}

	// The archive is asked again for these, because the ledger is newer than the list of members.
	slices.Sort(members)
	for _, p := range l.Placed(n.Cfg.ID) {
		if _, has := slices.BinarySearch(members, p.Container); p.IsDormant() && !has && !isExpected[p.Container] {
			live, ids = append(live, p), append(ids, p.Container)
		}
	}
	return live, ids
}
