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
}

// knownCard is a card that a host offers to the cluster.
type knownCard struct {
	sched.Card
	seen bool // the host shows it at the moment
}

// cardsOf returns what the ledger knows about a node's cards.
func cardsOf(l *ledger.Ledger, node string) *knownCards {
	k := &knownCards{holders: map[string]*protocol.CardHolder{}, users: map[string]*protocol.CardHolder{}}
	n, h := l.Node(node), l.Host(node)
	if n == nil {
		return k
	}
	k.closed = n.Observed.Cards
	for _, card := range h.Cards {
		k.list = append(k.list, knownCard{Card: card})
	}
	for i := range n.Observed.Containers {
		o := &n.Observed.Containers[i]
		k.add(&protocol.CardHolder{ID: o.ID, Name: o.Name, Owner: l.OutsiderOwners()[o.ID]}, o.Grant.GPUs)
	}
	for _, p := range l.Placed(node) {
		k.add(&protocol.CardHolder{ID: p.Container, Name: p.Name, Owner: p.Owner}, p.Grant.GPUs)
	}
	return k
}

// add records that a container was granted the cards.
func (k *knownCards) add(user *protocol.CardHolder, cards []string) {
	if user.ID != "" {
		k.users[user.ID] = user
	}
	for _, uuid := range cards {
		k.holders[uuid] = user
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
