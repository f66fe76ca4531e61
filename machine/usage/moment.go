package usage

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// Moment is what one look at a host shows.
type Moment struct {
	Cards   []Card
	Waiters []Waiter
}

// Card is a card that the host offers to the cluster.
type Card struct {
	UUID, Index, Model string
	// User holds it, in Container. User is empty if it is not held.
	User, Container string
	// Free says that a new container could get it. A card that is lost or on a drained host may be
	// neither held nor free.
	Free    bool
	Reading *gpu.Card // nil if the driver does not show it

	id     string        // of Container, if it is the cluster's
	runs   bool          // that container runs
	asleep time.Duration // and has done no work for so long
}

// Waiter is a container in line. It is counted by the host that has it meanwhile.
type Waiter struct{ User, Model string }

// join puts together what the ledger and the driver say about a node.
func join(l *ledger.Ledger, node string, state gpu.State) (m Moment) {
	n, h := l.Node(node), l.Host(node)
	if n == nil {
		return m
	}
	for _, c := range h.Cards {
		card := Card{UUID: c.UUID, Index: c.Index, Model: modelName(c.Model), Free: c.Closed.IsZero() && h.Closed == ""}
		if c.Closed.Fault == sched.CardBusy {
			card.User = Outside
		}
		if at := slices.IndexFunc(state.Cards, func(r gpu.Card) bool { return r.UUID == c.UUID }); at >= 0 {
			card.Reading = &state.Cards[at]
		}
		m.Cards = append(m.Cards, card)
	}
	for _, o := range n.Observed.Containers {
		m.hold(o.Grant.GPUs, cmp.Or(l.OutsiderOwners()[o.ID], Outside), o.Name, "")
	}
	for _, p := range l.Placed(node) {
		user := cmp.Or(p.Owner, Outside)
		m.hold(p.Grant.GPUs, user, p.Name, p.Container)
		if p.Waits() {
			m.Waiters = append(m.Waiters, Waiter{user, awaited(&p.Request, h.Cards)})
		}
	}
	return m
}

func (m *Moment) hold(uuids []string, user, container, id string) {
	for i := range m.Cards {
		if c := &m.Cards[i]; slices.Contains(uuids, c.UUID) {
			c.User, c.Container, c.id, c.Free = user, container, id, false
		}
	}
}

// awaited returns the model that a request asks for, as the driver spells it.
func awaited(r *sched.Request, cards []sched.Card) string {
	if !r.AllGPUs && len(r.GPUs) == 0 {
		return NoModel
	}
	for _, w := range r.GPUs {
		for _, c := range cards {
			if w.UUID == c.UUID || w.Profile != "" && strings.EqualFold(w.Profile, c.Profile) ||
				w.Profile == "" && w.Model != "" && sched.SameModel(c.Model, w.Model) {
				return modelName(c.Model)
			}
		}
	}
	return AnyModel
}

// modelName leaves out the vendor, which only newer drivers name.
func modelName(model string) string { return strings.TrimPrefix(model, "NVIDIA ") }

// Utilization returns in how many percent of the latest sample a kernel ran, if that is known.
func (c *Card) Utilization() (percent int, known bool) {
	if c.Reading == nil || c.Reading.Utilization == gpu.Unread {
		return 0, false
	}
	return min(c.Reading.Utilization, 100), true
}
