package usage

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"ddocker/machine/gpu"
	"ddocker/protocol"
)

const (
	// maxAbsence is how long a card may be missing from the readings and still count as idle for the whole
	// time. It is long enough to replace a reader that hangs.
	maxAbsence = 30 * time.Second
	// looksAMinute is how many samples make a minute of a card's last hour.
	looksAMinute = int(time.Minute / lookEvery)
)

// cardWatch is what the readings of the cards have shown over time.
type cardWatch struct {
	cards map[string]*cardPast // by UUID
	hours map[string]*cardHour // by UUID
	looks int                  // that the hours have. They are counted because the clock may jump
}

type cardPast struct {
	seen   time.Time
	bursts int
	// awake is when a kernel ran last, or when that was last unknown.
	awake time.Time
	// unattributed is the same, without the kernels of which the driver has named the process.
	unattributed time.Time
	// idle is since when no process has used it and no kernel has run; zero while it is in use.
	idle time.Time
	// missed says that the latest reading lacks the card.
	missed bool
}

// note takes a reading. It may be the same as the last.
func (w *cardWatch) note(cards []gpu.Card, now time.Time) {
	maps.DeleteFunc(w.cards, func(_ string, past *cardPast) bool { return now.Sub(past.seen) > maxAbsence })
	for uuid, past := range w.cards {
		past.missed = past.missed || !slices.ContainsFunc(cards, func(c gpu.Card) bool { return c.UUID == uuid })
	}
	for _, c := range cards {
		past := w.cards[c.UUID]
		if past == nil {
			past = &cardPast{missed: true, bursts: c.Bursts}
			w.cards[c.UUID] = past
		}
		if c.Utilization != 0 || c.Bursts != past.bursts || past.missed {
			if past.awake = now; !c.ByProcess || past.missed {
				past.unattributed = now
			}
		}
		if isInUse(&c) || c.Bursts > past.bursts {
			past.idle = time.Time{}
		} else if past.idle.IsZero() {
			past.idle = now
		}
		past.seen, past.bursts, past.missed = now, c.Bursts, false
	}
}

func isInUse(c *gpu.Card) bool {
	return c.Utilization > 0 || slices.ContainsFunc(c.Processes, func(p gpu.Process) bool { return !p.Bystander() })
}

// lastAwake returns when one of the holder's cards last ran a kernel, or may have. For a share, the kernels of known
// processes are left out. Now is the time of the latest reading.
func (w *cardWatch) lastAwake(h *holder, now time.Time) (last time.Time) {
	for _, uuid := range h.cards {
		past := w.cards[uuid]
		if past == nil || past.missed {
			return now
		}
		if h.shares {
			return past.unattributed
		}
		last = later(last, past.awake)
	}
	return last
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

type cardHour struct {
	minutes []byte // see [protocol.CardReading]
	sum, n  int    // of the samples of the present minute
}

// sample adds a reading to the last hour. It is called looksAMinute times a minute.
func (w *cardWatch) sample(cards []gpu.Card) {
	if w.looks%looksAMinute == 0 {
		for _, h := range w.hours {
			*h = cardHour{minutes: append(h.minutes[1:], protocol.NoReading)}
		}
		maps.DeleteFunc(w.hours, func(_ string, h *cardHour) bool { return slices.Min(h.minutes) == protocol.NoReading })
	}
	w.looks++
	for _, c := range cards {
		if c.Utilization == gpu.Unread {
			continue
		}
		h := w.hours[c.UUID]
		if h == nil {
			h = &cardHour{minutes: bytes.Repeat([]byte{protocol.NoReading}, 60)}
			w.hours[c.UUID] = h
		}
		h.sum, h.n = h.sum+min(c.Utilization, 100), h.n+1
		h.minutes[len(h.minutes)-1] = byte(h.sum / h.n)
	}
}
