package cluster

import (
	"fmt"
	"slices"

	"ddocker/api/plans"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// purge decides which of a user's things are deleted. It must get the containers first, because they use the rest.
type purge struct {
	isShared sharedByOptions
	down     map[string]bool // by the hosts' names
	removed  map[string]bool // by the containers' IDs
	unnamed  map[string]int  // how many of an image's names go, by its ID
}

func (p *purge) take(l *ledger.Ledger, h *holding) (effects []protocol.Effect) {
	if why := p.whyKept(l, h.thing); why != "" {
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
func (p *purge) whyKept(l *ledger.Ledger, b ledger.Belonging) string {
	var users []*ledger.Placement
	switch o := l.Object(b.Kind, b.Key); {
	case p.isShared(l, b.Kind, b.Name):
		return `"additional_options" uses it for the containers of all users`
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
