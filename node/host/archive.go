package host

import (
	"context"
	"slices"
	"strings"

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
	aside := n.Cfg.Archive.FindByName(isAsideName)
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		placed = append(placed, n.findInterrupted(l, placed, list, aside)...)
		placed, wanted = n.findAwake(l, placed, members)
	})
	for _, c := range list {
		wanted = slices.DeleteFunc(wanted, func(id string) bool { return id == c.ID })
	}

	// A damaged member must not fail the whole comparison, and must not count as removed.
	isDamaged := map[string]bool{}
	for _, id := range wanted {
		isDamaged[id] = n.Cfg.Archive.IsDamaged(id)
	}
	wanted = slices.DeleteFunc(wanted, func(id string) bool { return isDamaged[id] })
	placed = slices.DeleteFunc(placed, func(p *ledger.Placement) bool { return isDamaged[p.Container] })

	const perRequest = 100
	inEngine := len(list)
	for ids := range slices.Chunk(wanted, perRequest) {
		more, err := n.Cfg.Engine.ContainersByID(ctx, ids...)
		if err != nil {
			return nil, nil, err
		}
		list = append(list, more...)
	}

	// Members are adopted in parts, and the ledger decodes each job that a part touches.
	slices.SortFunc(list[inEngine:], func(a, b engine.Container) int { return strings.Compare(a.Name, b.Name) })
	return placed, list, nil
}

// findInterrupted returns the dormant placements that a crash in a move or a resize has left with a second container in the
// engine, or with a member that is set aside.
func (n *Host) findInterrupted(l *ledger.Ledger, live []*ledger.Placement, list []engine.Container, aside []string) (found []*ledger.Placement) {
	isKnown := map[string]bool{}
	for _, p := range live {
		isKnown[p.ID] = true
	}

	for _, c := range list {
		if isKnown[c.Placement] {
			continue
		}
		if p := l.Placement(c.Placement); p.IsDormant() && p.Node == n.Cfg.ID && p.Container != c.ID {
			found, isKnown[p.ID] = append(found, p), true
		}
	}
	for _, id := range aside {
		if p := l.PlacementOf(id); p.IsDormant() && p.Node == n.Cfg.ID && !isKnown[p.ID] {
			found, isKnown[p.ID] = append(found, p), true
		}
	}
	return found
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

	// Usually all other members are dormant. Their number shows that much sooner than a search for each.
	dormant := len(members)
	for _, id := range members {
		if !isExpected[id] {
			continue
		}
		if ids = append(ids, id); !l.IsDormant(id) {
			dormant--
		}
	}
	if slices.Sort(ids); dormant == l.CountDormant(n.Cfg.ID) {
		return live, ids
	}

	slices.Sort(members)
	unknown := slices.DeleteFunc(slices.Clone(members), func(id string) bool { return isExpected[id] || l.IsDormant(id) })
	ids = append(ids, unknown[:min(len(unknown), maxUnknownMembers)]...)
	if dormant-len(unknown) == l.CountDormant(n.Cfg.ID) {
		return live, ids
	}

	// The archive is asked again for these, because the ledger is newer than the list of members.
	for _, p := range l.Placed(n.Cfg.ID) {
		if _, has := slices.BinarySearch(members, p.Container); p.IsDormant() && !has && !isExpected[p.Container] {
			live, ids = append(live, p), append(ids, p.Container)
		}
	}
	return live, ids
}

// LacksArchive reports whether more members are missing after [Host.AddArchived] than interrupted removals can explain. The
// archive may then be on a disk that is not mounted.
func LacksArchive(placed []*ledger.Placement, list []engine.Container) bool {
	const mostRemovalsAtOnce = 100
	missing := map[string]bool{}
	for _, p := range placed {
		if p.IsDormant() {
			missing[p.Container] = true
		}
	}
	for _, c := range list {
		delete(missing, c.ID)
	}
	return len(missing) > mostRemovalsAtOnce
}
