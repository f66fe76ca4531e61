package local

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"ddocker/api/types"
	"ddocker/api/wire"
	"ddocker/clock"
	"ddocker/consensus/ledger"
	"ddocker/gpu"
)

// PathReadings returns a node's Readings.
const PathReadings = "/ddocker/local/readings"

const (
	// samplesAMinute is how often the utilization of the cards is noted.
	samplesAMinute = 12
	// listPatience is how long the readings wait for the engine. Those of the cards are sent without it.
	listPatience = 3 * time.Second
	// maxListedIDs keeps a filter well below the size that an engine allows for a request's head.
	maxListedIDs = 5000
)

// Readings is the part of the cluster's picture that only the host knows.
type Readings struct {
	Cards []types.CardReading
	// Containers is nil if the engine does not answer. It may lack members of jobs that wait or have ended.
	Containers []ContainerState
	// Activities is the answer of [PathActivities].
	Activities map[string]types.Activity `json:",omitempty"`
}

// ContainerState is a part of a row in an engine's list.
type ContainerState struct{ ID, State, Status string }

func (l *Local) readings(w http.ResponseWriter, r *http.Request) {
	all := Readings{Containers: l.containerStates(r.Context())}
	for _, c := range l.Cfg.GPUs().Cards {
		all.Cards = append(all.Cards, types.CardReading{
			UUID: c.UUID, Index: c.Index, Model: c.Model, Profile: c.Profile, Memory: c.Memory,
			Used: ifRead(c.Used), Utilization: ifRead(c.Utilization), Temperature: ifRead(c.Temperature), Power: ifRead(c.Power),
			Idle: c.Idle, Hour: l.lastHour.of(c.UUID),
		})
	}
	wire.Reply(w, http.StatusOK, all)
}

func ifRead[N int | int64](n N) *N {
	if n == gpu.Unread {
		return nil
	}
	return &n
}

// containerStates returns nil if the engine does not answer.
func (l *Local) containerStates(ctx context.Context) (list []ContainerState) {
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker"+wire.PathContainers+"?"+l.chooseContainers().Encode(), nil)
	if err != nil {
		return nil
	}
	answer, err := l.Open(r, wire.OwnVersion)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	if json.NewDecoder(io.LimitReader(answer.Body, wire.MaxAnswer)).Decode(&list) != nil {
		return nil
	}
	return list
}

// chooseContainers returns the query for the engine's list. It leaves out the members of jobs that rest, if they
// are the majority: an engine takes seconds to list thousands.
func (l *Local) chooseContainers() url.Values {
	ids, resting := map[string]bool{}, 0
	l.Cfg.Log.View(func(state *ledger.Ledger) {
		n := state.Node(l.Cfg.Self)
		if n == nil {
			return
		}
		for _, o := range n.Observed.Containers {
			ids[o.ID] = true
		}
		for _, p := range state.Placed(n.Node) {
			if p.Job != nil && p.Rests() {
				resting++
			} else if p.Container != "" {
				ids[p.Container] = true
			}
		}
	})
	switch {
	case resting <= len(ids) || len(ids) > maxListedIDs:
		return url.Values{"all": {"1"}}
	case len(ids) == 0: // an empty filter would match all
		return nil
	}
	return url.Values{"all": {"1"}, "filters": {string(wire.Raw(map[string]any{"id": ids}))}}
}

// KeepLastHour notes the utilization of this host's cards until ctx ends.
func (l *Local) KeepLastHour(ctx context.Context) {
	for clock.Tick(ctx, time.Minute/samplesAMinute) {
		l.lastHour.note(l.Cfg.GPUs().Cards)
	}
}

// lastHour is the utilization of the cards by the minute, in memory. It counts samples instead of
// reading the clock, which may jump.
type lastHour struct {
	mu      sync.Mutex // guards the fields below
	samples int
	cards   map[string]*cardHour // by UUID
}

type cardHour struct {
	minutes []byte // see wire.CardReading.Hour
	sum, n  int    // of the samples of the present minute
}

func (h *lastHour) note(cards []gpu.Card) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.cards == nil {
		h.cards = map[string]*cardHour{}
	}
	if h.samples%samplesAMinute == 0 {
		for _, c := range h.cards {
			*c = cardHour{minutes: append(c.minutes[1:], types.NoReading)}
		}
		maps.DeleteFunc(h.cards, func(_ string, c *cardHour) bool { return slices.Min(c.minutes) == types.NoReading })
	}
	h.samples++
	for _, card := range cards {
		if card.Utilization == gpu.Unread {
			continue
		}
		c := h.cards[card.UUID]
		if c == nil {
			c = &cardHour{minutes: bytes.Repeat([]byte{types.NoReading}, 60)}
			h.cards[card.UUID] = c
		}
		c.sum, c.n = c.sum+min(card.Utilization, 100), c.n+1
		c.minutes[len(c.minutes)-1] = byte(c.sum / c.n)
	}
}

func (h *lastHour) of(uuid string) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	if c := h.cards[uuid]; c != nil {
		return slices.Clone(c.minutes)
	}
	return nil
}
