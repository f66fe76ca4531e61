package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// keptForAll is the one reason to keep a thing that is no failure of a purge.
const keptForAll = `"additional_options" uses it for the containers of all users`

// purge decides which of a user's things are deleted. It must get the containers first, because they use the rest.
type purge struct {
	isShared sharedByOptions
	down     map[string]bool // by the hosts' names
	removed  map[string]bool // by the containers' IDs
	unnamed  map[string]int  // how many of an image's names go, by its ID
	approved fleet.Approval
}

func (a *Cluster) newPurge(user string) *purge {
	p := &purge{isShared: a.findShared(user), down: map[string]bool{}, removed: map[string]bool{}, unnamed: map[string]int{}}
	for _, host := range a.Hosts.All() {
		p.down[host.Name] = a.Gone(host.ID)
	}
	return p
}

// askRuns tells the runs of a user's containers apart, by their IDs. The members of jobs need no answer: see identifyHolding.
func (a *Cluster) askRuns(ctx context.Context, user string) map[string]string {
	var containers []ledger.Target
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, b := range l.Belongings(user) {
			if p := l.Placement(b.Key); b.Kind != ledger.KindContainer || b.Lost || p != nil && p.Job != nil {
				continue
			}
			if t, refusal := l.Resolve(b.Container); refusal == nil {
				containers = append(containers, t)
			}
		}
	})

	runs, ask := map[string]string{}, a.AskRuns(ctx)
	for _, t := range containers {
		runs[t.Container] = ask(t.Node, t.Container)
	}
	return runs
}

// listHoldings returns all that a user has, in the order in which a purge deletes it. Runs is from askRuns.
func listHoldings(l *ledger.Ledger, user string, runs map[string]string) []holding {
	holdings := append(describeHoldings(l, l.Belongings(user)), listRemovedVolumes(l, func(owner string) bool { return owner == user })...)
	for i := range holdings {
		holdings[i].subject.State = identifyHolding(l, &holdings[i]) + runs[holdings[i].thing.Container]
	}
	return holdings
}

// identifyHolding returns the [protocol.Effect.State] of a holding.
func identifyHolding(l *ledger.Ledger, h *holding) string {
	b := h.thing
	switch p, o := l.Placement(b.Key), l.Object(b.Kind, b.Key); {
	case o != nil:
		return plans.IdentifyUse(o)
	case b.Kind == ledger.KindImage:
		return l.Image(b.Key).ID
	case b.Kind == ledger.KindDataset:
		return strings.Join(listVersionIDs(l, b.Key), " ")
	case b.Kind != ledger.KindContainer || p == nil:
		return h.subject.ID
	default: // the cluster starts members all the time, and a purge takes them running
		return p.ID
	}
}

func listVersionIDs(l *ledger.Ledger, dataset string) (ids []string) {
	for _, d := range l.Versions(dataset) {
		ids = append(ids, d.ID)
	}
	return ids
}

func (p *purge) take(l *ledger.Ledger, h *holding) (effects []protocol.Effect) {
	if why := p.whyKept(l, h); why != "" {
		for _, part := range h.parts() {
			effects = append(effects, part.As(protocol.ChangeKept, why))
		}
		return append(effects, leaveBehind(l, h, false)...)
	}

	for _, part := range h.parts() {
		effects = append(effects, part.As(protocol.ChangeRemoved, ""))
	}
	switch h.thing.Kind {
	case ledger.KindContainer:
		p.removed[h.subject.ID] = true
		if !h.isRemoved {
			effects[0].Detail = "even if running, and with anonymous volumes"
		}
	case ledger.KindImage:
		p.unnamed[l.Image(h.thing.Key).ID]++
	case ledger.KindDataset:
		blocked := plans.WithoutDataset(l, l.Versions(h.thing.Key))
		effects = append(effects, slices.DeleteFunc(blocked, func(e protocol.Effect) bool { return p.removed[e.ID] })...)
	}
	return effects
}

// whyKept returns "" for a thing that goes.
func (p *purge) whyKept(l *ledger.Ledger, h *holding) string {
	b := h.thing
	var users []*ledger.Placement
	switch o := l.Object(b.Kind, b.Key); {
	case p.isShared(l, b.Kind, b.Name):
		return keptForAll
	case p.down[b.Host]:
		return fmt.Sprintf("host %s is down", b.Host)
	case o != nil:
		users = l.UsersOf(o)
	case b.Kind == ledger.KindDataset:
		for _, d := range l.Versions(b.Key) {
			users = append(users, l.Mounting(d.ID)...)
		}
	case b.Kind == ledger.KindImage:
		id := l.Image(b.Key).ID
		isLastName := len(l.ImageNames(id)) == p.unnamed[id]+1
		if isLastName && p.isImageNeeded(l, id) {
			return "a container or backup that stays uses it"
		}
	}

	for _, user := range users {
		if !p.removed[plans.Container(l, user).ID] {
			return fmt.Sprintf("container %s of %s uses it", user.Name, user.Owner)
		}
	}

	// This comes last, because what the plan has kept for a reason above is not approved either.
	if parts := h.parts(); len(parts) > 0 && !p.approved.Covers(parts[0]) {
		return "it was made, started or changed meanwhile"
	}
	return ""
}

// isImageNeeded differs from [ledger.Ledger.IsImageUsed] in that a removed container's backup goes, too.
func (p *purge) isImageNeeded(l *ledger.Ledger, id string) bool {
	needs := func(user *ledger.Placement) bool { return user != nil && !p.removed[plans.Container(l, user).ID] }
	for _, n := range l.Nodes() {
		users := l.SelectOn(n.Node, func(user *ledger.Placement) bool { return user.UsesImage(id) })
		isUsedOutside := slices.ContainsFunc(n.Observed.Containers, func(c ledger.UnmanagedContainer) bool { return c.ImageID == id && !p.removed[c.ID] })
		if isUsedOutside || l.ArchiveNeeds(n.Node, id, p.removed) || slices.ContainsFunc(users, needs) || needs(l.CopyOnImage(n.Node, id)) {
			return true
		}
	}
	return slices.ContainsFunc(l.ArchivedWithCode(id), needs)
}
