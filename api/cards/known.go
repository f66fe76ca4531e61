package cards

import (
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// knownCards is what the ledger knows about the cards of one host.
type knownCards struct {
	list    []knownCard
	closed  []ledger.ClosedCard             // reported by the host, offered to the cluster or not
	holders map[string]*protocol.CardHolder // containers by the UUIDs of their cards
	users   map[string]*protocol.CardHolder // containers by their IDs
	shares  map[string][]protocol.CardShare // by the UUIDs of their cards, sorted by name
}

// knownCard is a card that a host offers to the cluster.
type knownCard struct {
	sched.Card
	seen bool  // the host shows it at the moment
	free int64 // for shares, in bytes
}

// cardsOf returns what the ledger knows about a node's cards.
func cardsOf(l *ledger.Ledger, node string) *knownCards {
	k := &knownCards{holders: map[string]*protocol.CardHolder{}, users: map[string]*protocol.CardHolder{}, shares: map[string][]protocol.CardShare{}}
	n, h := l.Node(node), l.Host(node)
	if n == nil {
		return k
	}
	k.closed = n.Observed.Cards
	for _, card := range h.Cards {
		k.list = append(k.list, knownCard{Card: card, free: h.FreeForShares(&card)})
	}
	for i := range n.Observed.Containers {
		o := &n.Observed.Containers[i]
		k.add(&protocol.CardHolder{ID: o.ID, Name: o.Name, Owner: l.OutsiderOwners()[o.ID]}, &o.Grant)
	}
	for _, p := range l.Placed(node) {
		k.add(&protocol.CardHolder{ID: p.Container, Name: p.Name, Owner: p.Owner, Account: p.Account}, &p.Grant)
	}
	for uuid, shares := range k.shares {
		SortShares(shares)
		k.holders[uuid] = new(shares[0].CardHolder) // older clients know no other field
	}
	return k
}

// add records the cards of a container's grant.
func (k *knownCards) add(user *protocol.CardHolder, g *sched.Grant) {
	if user.ID != "" {
		k.users[user.ID] = user
	}
	for _, uuid := range g.GPUs {
		if k.holders[uuid] = user; !g.Share.IsZero() {
			k.shares[uuid] = append(k.shares[uuid], protocol.CardShare{CardHolder: *user, Bytes: g.Share.Bytes})
		}
	}
}

// find returns the card with the UUID, or nil if the host does not offer it.
func (k *knownCards) find(uuid string) *knownCard {
	for i := range k.list {
		if k.list[i].UUID == uuid {
			return &k.list[i]
		}
	}
	return nil
}
