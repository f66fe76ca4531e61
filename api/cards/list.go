package cards

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/sched"
)

// Cards answers requests about GPUs.
type Cards struct{ *fleet.Fleet }

// cardRow is a card with the closure from which its State and Reason were made.
type cardRow struct {
	protocol.Card
	closed sched.Closure
}

// List answers with the cards of all hosts: what the hosts report about them, and which
// container the ledger says was granted each. For a host that does not answer, it lists the cards
// that the ledger knows.
func (a *Cards) List(w http.ResponseWriter, c *fleet.Call) error {
	rows := []cardRow{}
	for _, one := range a.Hosts.Each(c.Context(), local.PathGPUs, nil) {
		rows = append(rows, a.hostCards(one)...)
	}
	a.hideOthers(c, rows)
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// hostCards returns the cards of one host: those that it shows, then those that only the ledger
// knows.
func (a *Cards) hostCards(one fleet.Answer) (rows []cardRow) {
	var state gpu.State
	if one.Err == nil {
		one.Err = json.Unmarshal(one.Body, &state)
	}
	var refused *wire.StatusError
	switch {
	case errors.As(one.Err, &refused):
		state = gpu.State{Reason: "host " + one.Name + " cannot report its GPUs: " + refused.Message}
	case one.Err != nil:
		state = gpu.State{Reason: "host " + one.Name + " does not answer"}
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		known := cardsOf(l, one.ID)
		for i := range state.Cards {
			rows = append(rows, known.shown(one.Name, &state, &state.Cards[i]))
		}
		for i := range known.list {
			if !known.list[i].seen {
				rows = append(rows, known.missing(one.Name, &state, &known.list[i]))
			}
		}
	})
	return rows
}

// shown returns the row of a card that its host shows.
func (k *knownCards) shown(host string, state *gpu.State, c *gpu.Card) cardRow {
	r := cardRow{Card: protocol.Card{
		Host: host, Index: c.Index, UUID: c.UUID, Model: c.Model, Profile: c.Profile,
		Memory: c.Memory, Used: read64(c.Used), Utilization: reading(c.Utilization), Temperature: reading(c.Temperature),
		Power: reading(c.Power), Bus: c.Bus, NUMA: reading(c.NUMA), Driver: state.Driver, CUDA: state.CUDA,
		Container: k.holders[c.UUID], Processes: []protocol.CardProcess{},
	}}
	if !c.Idle.IsZero() {
		r.Idle = &c.Idle
	}
	for _, p := range c.Processes {
		row := protocol.CardProcess{PID: p.PID, User: p.User, Command: p.Command, Memory: read64(p.Memory), Container: p.Container}
		if user := k.users[p.Container]; user != nil {
			row.Name, row.Owner = user.Name, user.Owner
		}
		r.Processes = append(r.Processes, row)
	}
	r.Shares = k.shares[c.UUID]
	for i := range r.Shares {
		if used, known := c.MemoryOf(r.Shares[i].ID); known && r.Used != nil {
			r.Shares[i].Used = &used
		}
	}
	if card := k.find(c.UUID); card != nil {
		card.seen, r.FreeForShares = true, card.free
		r.setState(card.Closed)
	} else if at := slices.IndexFunc(k.closed, func(closed ledger.ClosedCard) bool { return closed.UUID == c.UUID }); at >= 0 {
		r.setState(k.closed[at].Closure())
	} else {
		r.State, r.Reason = protocol.CardUnknown, "not offered to the cluster yet"
	}
	return r
}

// missing returns the row of a card that the ledger knows but its host does not show.
func (k *knownCards) missing(host string, state *gpu.State, card *knownCard) cardRow {
	r := cardRow{Card: protocol.Card{
		Host: host, Index: card.Index, UUID: card.UUID, Model: card.Model, Profile: card.Profile, Memory: card.Memory,
		Container: k.holders[card.UUID], Processes: []protocol.CardProcess{}, State: protocol.CardUnknown, Reason: state.Reason,
	}}
	if r.Shares = k.shares[card.UUID]; state.Known {
		r.State, r.Reason = protocol.CardLost, cmp.Or(state.Reason, "host "+host+" no longer shows it")
	}
	return r
}

func (r *cardRow) setState(closed sched.Closure) {
	r.closed = closed
	r.State, r.Reason = StateOf(closed, r.Container != nil)
}

// StateOf returns a card's state and reason, from why the ledger does not grant it and whether a container holds it.
func StateOf(closed sched.Closure, held bool) (state, reason string) {
	if reason = closed.Reason(); closed.Fault == sched.CardWithheld { // no state says that
		reason = closed.String()
	}
	switch {
	case closed.Fault == sched.CardLost:
		return protocol.CardLost, reason
	case closed.Fault == sched.CardUnknown:
		return protocol.CardUnknown, reason
	case held:
		return protocol.CardHeld, reason
	case closed.Fault == sched.CardBusy:
		return protocol.CardBusy, reason
	case !closed.IsZero():
		return protocol.CardUnknown, reason
	}
	return protocol.CardFree, reason
}

// reading returns a pointer to n, or nil if the driver did not provide the value.
func reading(n int) *int {
	if n == gpu.Unread {
		return nil
	}
	return &n
}

// read64 is reading for 64-bit values.
func read64(n int64) *int64 {
	if n == gpu.Unread {
		return nil
	}
	return &n
}

// hideOthers removes from the rows what the caller may not see: the containers and processes of
// others, and why a card is busy.
func (a *Cards) hideOthers(c *fleet.Call, rows []cardRow) {
	if !a.OnlyOwn(c) {
		return
	}
	sees := a.Sight(c)
	for i := range rows {
		r := &rows[i]
		if r.Shares = HideShares(r.Shares, sees); len(r.Shares) > 0 {
			r.Container = &r.Shares[0].CardHolder
		} else if r.Container != nil && !sees(r.Container.Owner) {
			r.Container = &protocol.CardHolder{}
		}
		r.Processes = slices.DeleteFunc(r.Processes, func(p protocol.CardProcess) bool { return !sees(p.Owner) })
		if r.closed.By != "" {
			r.setState(r.closed.Nameless())
		}
		if r.State == protocol.CardBusy {
			r.Reason = ""
		}
	}
}
