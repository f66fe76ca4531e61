package cards

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// Indexes maps the UUIDs of a host's cards to their indexes.
func Indexes(cards []sched.Card) map[string]string {
	if len(cards) == 0 {
		return nil
	}
	index := make(map[string]string, len(cards))
	for i := range cards {
		index[cards[i].UUID] = cards[i].Index
	}
	return index
}

// GrantedCards returns a container's cards for a list of containers. Index maps the UUIDs of the
// host's cards to their indexes. Busy maps them to their utilization in percent; it may be nil.
func GrantedCards(uuids []string, index map[string]string, busy map[string]int) []protocol.GrantedCard {
	var list []protocol.GrantedCard
	for _, uuid := range uuids {
		card := protocol.GrantedCard{UUID: uuid, Index: index[uuid]}
		if percent, known := busy[uuid]; known {
			card.Utilization = &percent
		}
		list = append(list, card)
	}
	return list
}

// SetCountHeader sets protocol.HeaderGPUs in the answer to a list of containers.
func (a *Cards) SetCountHeader(h http.Header) {
	n := 0
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, host := range l.Hosts() {
			n += len(host.Cards)
		}
	})
	if n > 0 {
		h.Set(protocol.HeaderGPUs, strconv.Itoa(n))
	}
}

// SortShares sorts the shares of a GPU by name.
func SortShares(shares []protocol.CardShare) {
	slices.SortStableFunc(shares, func(a, b protocol.CardShare) int { return strings.Compare(a.Name, b.Name) })
}

// HideShares returns the shares that a reader may see, and then only the sizes of the others.
func HideShares(shares []protocol.CardShare, sees func(owner string) bool) (seen []protocol.CardShare) {
	var hidden []protocol.CardShare
	for _, s := range shares {
		if sees(s.Owner) {
			seen = append(seen, s)
		} else {
			hidden = append(hidden, protocol.CardShare{Bytes: s.Bytes})
		}
	}
	return append(seen, hidden...)
}
