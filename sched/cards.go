package sched

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

// shownReasons is the largest number of reasons for closed cards in a refusal.
const shownReasons = 2

// free reports whether the card can be granted: it is neither closed nor held.
func (h *Host) free(c *Card) bool { return c.Closed.IsZero() && !h.Held.HasGPU(c.UUID) }

// ParentGPUs returns the UUIDs of the GPUs that MIG devices are cut from. uuids selects the devices
// among cards.
func ParentGPUs(cards []Card, uuids []string) (of []string) {
	for i := range cards {
		c := &cards[i]
		if c.Of != "" && slices.Contains(uuids, c.UUID) && !slices.Contains(of, c.Of) {
			of = append(of, c.Of)
		}
	}
	return of
}

// FreeGPUs returns the number of free cards of a model; "" counts all models.
func (h *Host) FreeGPUs(model string) int {
	n := 0
	for i := range h.Cards {
		if c := &h.Cards[i]; h.free(c) && SameModel(c.Model, model) {
			n++
		}
	}
	return n
}

func fitCards(h *Host, r *Request) (Lack, bool) {
	need := len(r.GPUs)
	switch {
	case r.AllGPUs:
		return fitAllGPUs(h)
	case need == 0:
		return Lack{}, true
	case r.Share() > 0:
		return fitShare(h, &r.GPUs[0])
	case need > maxWishes: // Check refuses such requests
		return Lack{Kind: TooSmall, Need: int64(need), Free: int64(min(len(h.Cards), maxWishes)), What: "GPU", Of: OfGPUs}, false
	case !slices.ContainsFunc(r.GPUs, func(w GPUWish) bool { return w != r.GPUs[0] }):
		return fitAlike(h, &r.GPUs[0], need)
	case need > len(h.Cards):
		return Lack{Kind: TooSmall, Need: int64(need), Free: int64(len(h.Cards)), What: "GPU", Of: OfGPUs}, false
	}
	var cards [16]int32
	var takers [16]wishSet
	m := matching{host: h, wishes: r.GPUs, card: cards[:min(need, len(cards))]}
	if need > len(cards) {
		m.card = make([]int32, need)
	}
	if m.takers = takers[:min(len(h.Cards), len(takers))]; len(h.Cards) > len(takers) {
		m.takers = make([]wishSet, len(h.Cards))
	}
	fillTakers(m.takers, h, r.GPUs)
	if m.fill(false) {
		return Lack{}, true
	}
	return m.lack(), false
}

func fitAllGPUs(h *Host) (Lack, bool) {
	all, free := len(h.Cards), h.FreeGPUs("")
	if all == 0 {
		return Lack{Kind: TooSmall, Need: 1, What: "GPU", Of: OfGPUs}, false
	}
	if free < all {
		lack := Lack{Kind: NoGPU, Need: int64(all), Free: int64(free)}
		lack.Why, lack.WhyNameless = h.closedReasons(func(int) bool { return true })
		return lack, false
	}
	return Lack{}, true
}

// fitAlike is the quick way for wishes that are all the same.
func fitAlike(h *Host, w *GPUWish, need int) (Lack, bool) {
	all, free := 0, 0
	for i := range h.Cards {
		c := &h.Cards[i]
		if !w.takes(c) {
			continue
		}
		all++
		if h.free(c) {
			if free++; free == need {
				return Lack{}, true
			}
		}
	}
	lack := Lack{Kind: NoGPU, Need: int64(need), Free: int64(free), What: w.words()}
	if all < need {
		lack.Kind, lack.Of, lack.Free = TooSmall, OfGPUs, int64(all)
	} else {
		lack.Why, lack.WhyNameless = h.closedReasons(func(i int) bool { return w.takes(&h.Cards[i]) })
	}
	return lack, false
}

// wishSet is a set of wishes, by their index in the request.
type wishSet [maxWishes / 64]uint64

func (s *wishSet) add(w int)      { s[w/64] |= 1 << (w % 64) }
func (s *wishSet) has(w int) bool { return s[w/64]>>(w%64)&1 == 1 }

// next returns the first wish that is in s but not in but, or -1.
func (s *wishSet) next(but *wishSet) int {
	for i := range s {
		if left := s[i] &^ but[i]; left != 0 {
			return i*64 + bits.TrailingZeros64(left)
		}
	}
	return -1
}

// fillTakers sets, for each card of the host, the wishes that the card can satisfy. It compares
// names only once for neighboring cards of the same model.
func fillTakers(list []wishSet, h *Host, wishes []GPUWish) {
	for w := range wishes {
		wish, last, matches := &wishes[w], (*Card)(nil), false
		for i := range h.Cards {
			c := &h.Cards[i]
			if !wish.matchesCard(c) {
				continue
			}
			if last == nil || c.Model != last.Model || c.Profile != last.Profile {
				last, matches = c, wish.matchesModel(c)
			}
			if matches {
				list[i].add(w)
			}
		}
	}
}

// matching assigns cards of a host to wishes, one card to each wish. The sets of cards that can be
// assigned together are the independent sets of a matroid. So any order of assignment ends with the
// largest possible number of satisfied wishes.
type matching struct {
	host   *Host
	wishes []GPUWish
	takers []wishSet // by card: the wishes that it can satisfy
	card   []int32   // by wish: the card assigned to it; -1: none
	seen   wishSet   // the wishes already tried in the current join
}

// join assigns the card to a wish. For that it may move cards that are already assigned to other
// wishes. It returns false if that is impossible.
func (m *matching) join(card int) bool {
	m.seen = wishSet{}
	return m.place(int32(card))
}

func (m *matching) place(card int32) bool {
	for w := m.takers[card].next(&m.seen); w >= 0; w = m.takers[card].next(&m.seen) {
		m.seen.add(w)
		if m.card[w] < 0 || m.place(m.card[w]) {
			m.card[w] = card
			return true
		}
	}
	return false
}

// fill starts a new assignment, with the free cards or with all cards. It reports whether every
// wish got a card.
func (m *matching) fill(all bool) bool {
	for w := range m.card {
		m.card[w] = -1
	}
	met := 0
	for i := range m.host.Cards {
		if met == len(m.wishes) {
			break
		}
		if (all || m.host.free(&m.host.Cards[i])) && m.join(i) {
			met++
		}
	}
	return met == len(m.wishes)
}

// lack explains why not all wishes can be satisfied: it finds a group of cards for which too many
// wishes compete.
func (m *matching) lack() Lack {
	kind := NoGPU
	if !m.fill(true) {
		kind = TooSmall
	} else {
		m.fill(false)
	}
	// Start with a wish without a card. Add the cards that it accepts, then the wishes that hold
	// these cards, and so on. The result has at least one wish more than cards.
	rivals := []int{slices.Index(m.card, -1)}
	var cards []int32
	for i := 0; i < len(rivals); i++ {
		for j := range m.host.Cards {
			c := &m.host.Cards[j]
			if !m.takers[j].has(rivals[i]) || slices.Contains(cards, int32(j)) || !(kind == TooSmall || m.host.free(c)) {
				continue
			}
			cards = append(cards, int32(j))
			if by := slices.Index(m.card, int32(j)); !slices.Contains(rivals, by) {
				rivals = append(rivals, by)
			}
		}
	}
	lack := Lack{Kind: kind, Need: int64(len(rivals)), Free: int64(len(cards)), What: m.rivalry(rivals, cards)}
	if kind == NoGPU {
		lack.Why, lack.WhyNameless = m.host.closedReasons(func(i int) bool { return slices.ContainsFunc(rivals, m.takers[i].has) })
	} else {
		lack.Of = OfGPUs
	}
	return lack
}

// rivalry describes the cards that the wishes compete for. If one wish accepts all these cards, and
// is not for a single card, its description is enough. Otherwise it lists the descriptions of all
// wishes.
func (m *matching) rivalry(rivals []int, cards []int32) string {
	var words []string
	for _, i := range rivals {
		w := &m.wishes[i]
		if !w.single() && !slices.ContainsFunc(cards, func(c int32) bool { return !m.takers[c].has(i) }) {
			return w.words()
		}
		if said := w.words(); !slices.Contains(words, said) {
			words = append(words, said)
		}
	}
	if more := len(words) - shownGPUs; more > 0 {
		words = append(words[:shownGPUs], fmt.Sprintf("one of %d others", more))
	}
	return strings.Join(words, " or ")
}

// closedReasons returns how many cards that would otherwise do are closed, and why: with and without
// who has them. It returns "" if there are none.
func (h *Host) closedReasons(wouldDo func(card int) bool) (why, nameless string) {
	n := 0
	var closures []Closure
	for i := range h.Cards {
		c := &h.Cards[i]
		isHeldWhole := h.Held.HasGPU(c.UUID) && h.Held.Shared(c.UUID) == 0
		if c.Closed.IsZero() || isHeldWhole || !wouldDo(i) {
			continue
		}
		if n++; !slices.Contains(closures, c.Closed) {
			closures = append(closures, c.Closed)
		}
	}
	if n == 0 {
		return "", ""
	}
	why = fmt.Sprint(n, " unavailable")
	nameless = why
	for i, c := range closures[:min(len(closures), shownReasons)] {
		comma := "; "
		if i == 0 {
			comma = ": "
		}
		why, nameless = why+comma+c.brief(), nameless+comma+c.Nameless().brief()
	}
	if more := len(closures) - shownReasons; more > 0 {
		rest := fmt.Sprintf("; and %d more", more)
		return why + rest, nameless + rest
	}
	return why, nameless
}
