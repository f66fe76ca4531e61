package local

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"ddocker/api/wire"
	"ddocker/clock"
	"ddocker/gpu"
)

// PathReadings returns a node's Readings.
const PathReadings = "/ddocker/local/readings"

const (
	// samplesAMinute is how often the utilization of the cards is noted.
	samplesAMinute = 12
	// listPatience is how long the readings wait for the engine. Those of the cards are sent without it.
	listPatience = 3 * time.Second
)

// Readings is the part of the cluster's picture that only the host knows.
type Readings struct {
	Cards      []wire.CardReading
	Containers []ContainerState // nil if the engine does not answer
}

// ContainerState is a part of a row in an engine's list.
type ContainerState struct{ ID, State, Status string }

func (l *Local) readings(w http.ResponseWriter, r *http.Request) {
	all := Readings{Containers: l.containerStates(r.Context())}
	for _, c := range l.Cfg.GPUs().Cards {
		all.Cards = append(all.Cards, wire.CardReading{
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
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker"+wire.PathContainers+"?all=1", nil)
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
			*c = cardHour{minutes: append(c.minutes[1:], wire.NoReading)}
		}
		maps.DeleteFunc(h.cards, func(_ string, c *cardHour) bool { return slices.Min(c.minutes) == wire.NoReading })
	}
	h.samples++
	for _, card := range cards {
		if card.Utilization == gpu.Unread {
			continue
		}
		c := h.cards[card.UUID]
		if c == nil {
			c = &cardHour{minutes: bytes.Repeat([]byte{wire.NoReading}, 60)}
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
