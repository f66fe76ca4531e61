package ledger

import (
	"slices"

	"ddocker/sched"
)

// cardClaims maps the UUID of each GPU or MIG device to the nodes that claim it, in ascending
// order. A node claims the cards that it has registered and those that a container on it holds. A
// card can only be in one machine: while two nodes claim it, neither grants it.
type cardClaims map[string][]string

// updateClaims updates the claims of the node. It also closes or opens the cards of all nodes that
// share a claim with it, or did before.
func (l *Ledger) updateClaims(n *Node) {
	was := n.claims
	n.claims = claimedCards(n)
	disputed := map[string]bool{}
	dispute := func(uuid string) {
		for _, id := range l.cards[uuid] {
			if id != n.Node {
				disputed[id] = true
			}
		}
	}
	for _, uuid := range was {
		if _, still := slices.BinarySearch(n.claims, uuid); !still {
			l.cards.remove(uuid, n.Node)
			dispute(uuid)
		}
	}
	for _, uuid := range n.claims {
		l.cards.add(uuid, n.Node)
		dispute(uuid)
	}
	l.closeCards(n)
	for id := range disputed { // any order will do: each node has cards of its own
		l.closeCards(l.nodes[id])
	}
}

// claimedCards returns the cards that the node has registered, those that containers on it hold, and
// the GPUs that any of them are parts of, in ascending order.
func claimedCards(n *Node) []string {
	var list []string
	for i := range n.Capacity.Cards {
		c := &n.Capacity.Cards[i]
		if list = append(list, c.UUID); c.Of != "" {
			list = append(list, c.Of)
		}
	}
	for _, p := range n.held {
		list = append(append(list, p.Grant.GPUs...), p.Grant.Of...)
	}
	for _, p := range n.guests {
		g := &p.Migration.Other.Place
		list = append(append(list, g.GPUs...), g.Of...)
	}
	for i := range n.Observed.Containers {
		g := &n.Observed.Containers[i].Grant
		list = append(append(list, g.GPUs...), g.Of...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (s cardClaims) add(uuid, node string) {
	if at, ok := slices.BinarySearch(s[uuid], node); !ok {
		s[uuid] = slices.Insert(s[uuid], at, node)
	}
}

func (s cardClaims) remove(uuid, node string) {
	at, ok := slices.BinarySearch(s[uuid], node)
	if ok {
		s[uuid] = slices.Delete(s[uuid], at, at+1)
	}
	if len(s[uuid]) == 0 {
		delete(s, uuid)
	}
}

// closeCards updates the cards of the node's host: those that must not be granted are closed, with
// the reason. The registered cards are copied, because snapshots may use them.
func (l *Ledger) closeCards(n *Node) { n.host.Cards = l.cardsWithout(n, "", noPlacement) }

// cardsWithout returns the cards of the node's host as they look to the placement but, or to its replacement. The
// placement's own GPU is neither reserved against it, nor closed for its excess or that of a container that is gone.
func (l *Ledger) cardsWithout(n *Node, but string, gone func(*Placement) bool) []sched.Card {
	cards := n.Capacity.Cards
	copied := false
	h, above := holdersOn(n), n.findAboveShare(but, gone)
	for i := range cards {
		why, reserved := l.closedReason(n, h, i), l.findLeastShare(cards[i].UUID)
		if own := n.held[but]; own != nil && slices.Contains(own.Grant.GPUs, cards[i].UUID) {
			reserved = 0
		}
		if p := above[cards[i].UUID]; p != nil && why.IsZero() {
			why = blocked("", p.Name, " uses more than its share")
		}
		if why.IsZero() && reserved == 0 {
			continue
		}
		if !copied {
			cards, copied = slices.Clone(cards), true
		}
		cards[i].Closed, cards[i].Reserved = why, reserved
	}
	return cards
}

// closedReason returns the reason why the i-th card of the node must not be granted, which is zero if it
// may. A GPU is either used as a whole or split into MIG devices. While one of its MIG devices is
// held or registered, the GPU is closed. While the GPU is held, its MIG devices are closed.
func (l *Ledger) closedReason(n *Node, h *holders, i int) sched.Closure {
	c := &n.Capacity.Cards[i]
	for _, uuid := range [...]string{c.UUID, c.Of} {
		for _, id := range l.cards[uuid] {
			if id != n.Node && uuid != "" {
				return l.claimReason(l.nodes[id], uuid)
			}
		}
	}
	for _, s := range n.Observed.Cards {
		if s.UUID == c.UUID {
			return s.Closure()
		}
	}
	if by, held := h.cards[c.Of]; held && c.Of != "" {
		return blocked("held by ", by.name, " as a whole")
	}
	if by, held := h.parts[c.UUID]; held {
		return blocked("parts of it are held by ", by.name, "")
	}
	for j := range n.Capacity.Cards {
		switch d := &n.Capacity.Cards[j]; {
		case d.Of == c.UUID && c.UUID != "":
			return blocked("its MIG devices are registered", "", "")
		case d.UUID == c.UUID && i != j:
			return blocked("another GPU of the host has the same UUID", "", "")
		}
	}
	return sched.Closure{}
}

func blocked(why, by, where string) sched.Closure {
	return sched.Closure{Fault: sched.CardBlocked, Why: why, By: by, Where: where}
}

// holder is a container that holds a card. Its placement is empty if the cluster did not create
// the container.
type holder struct{ placement, name string }

// holders are the containers that hold the cards of a node: cards by the UUID of the card, parts
// by the UUID of the GPU that the card is a part of. If there are several, it is the placement
// with the lowest ID.
type holders struct{ cards, parts map[string]holder }

func holdersOn(n *Node) *holders {
	h := &holders{map[string]holder{}, map[string]holder{}}
	for _, p := range n.held {
		h.add(&p.Grant, holder{p.ID, p.Name})
	}
	for _, p := range n.guests {
		h.add(&p.Migration.Other.Place, holder{p.ID, p.Name})
	}
	for i := range n.Observed.Containers {
		o := &n.Observed.Containers[i]
		h.add(&o.Grant, holder{"", o.Name})
	}
	return h
}

// add records the cards of a grant. All placements must be added, in any order, before other
// containers.
func (h *holders) add(g *sched.Grant, by holder) {
	note := func(list map[string]holder, uuids []string) {
		for _, uuid := range uuids {
			if was, held := list[uuid]; !held || by.placement != "" && by.placement < was.placement {
				list[uuid] = by
			}
		}
	}
	note(h.cards, g.GPUs)
	note(h.parts, g.Of)
}

// claimReason says why node n claims the card or a part of it.
func (l *Ledger) claimReason(n *Node, uuid string) sched.Closure {
	h := holdersOn(n)
	if by, held := h.cards[uuid]; held {
		return blocked("held by ", by.name, " on host "+n.Name)
	}
	if by, held := h.parts[uuid]; held {
		return blocked("parts of it are held by ", by.name, " on host "+n.Name)
	}
	return blocked("also registered by host "+n.Name+", but a GPU can only be in one machine", "", "")
}
