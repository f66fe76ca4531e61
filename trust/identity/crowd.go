package identity

import (
	"cmp"
	"sync"
	"time"
)

// Limiter limits how many guests, such as connections, there are at once. When it is full, a new
// guest takes the place of another: of the source with the most guests, the one that has been idle
// for longest is evicted. So a source that connects often loses its own connections, not those of
// others. Its methods may be called from any goroutine.
//
//	c := NewCrowd(256, 64, time.Second)
//	g := c.Acquire("10.0.0.7", func() { conn.Close() })
//	if g == nil { … } // no guest can be evicted: all are busy, or 64 of 10.0.0.7 are
//	defer g.Release()
type Limiter struct {
	total, perSource int
	fresh            time.Duration

	mu     sync.Mutex // guards the fields below and those of all places
	turn   uint64     // counts the changes of all guests
	guests map[*Slot]bool
	count  map[string]int // number of guests, by source
}

// Slot is the place of one guest in a Crowd.
type Slot struct {
	crowd  *Limiter
	source string
	evict  func()
	since  uint64 // the turn in which the guest entered or last called Busy
	came   time.Time
	busy   bool
}

// NewCrowd returns an empty crowd with limits on the number of guests, in total and of one source.
// When a source reaches its limit, its new guest can only evict one that entered at least fresh
// earlier: a younger one may be about to become busy.
func NewCrowd(total, perSource int, fresh time.Duration) *Limiter {
	return &Limiter{total: total, perSource: perSource, fresh: fresh, guests: map[*Slot]bool{}, count: map[string]int{}}
}

// Acquire adds a guest, which is idle at first. It returns nil if there is no space and no guest can
// be evicted. If this guest is evicted later, evict is called once, in the goroutine that needs the
// space: it must not block.
func (c *Limiter) Acquire(source string, evict func()) *Slot {
	g := &Slot{crowd: c, source: source, evict: evict, came: time.Now()}
	evicted, ok := c.admit(g)
	if evicted != nil {
		evicted.evict()
	}
	if !ok {
		return nil
	}
	return g
}

func (c *Limiter) admit(g *Slot) (evicted *Slot, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	full := c.count[g.source] >= c.perSource
	if full || len(c.guests) >= c.total {
		if evicted = c.longestIdle(g, full); evicted == nil {
			return nil, false
		}
		c.remove(evicted)
	}
	c.turn++
	g.since = c.turn
	c.guests[g] = true
	c.count[g.source]++
	return evicted, true
}

// longestIdle returns the guest to evict for another one, or nil. With sameSource it is a guest of
// the same source, otherwise one of the source with the most guests.
func (c *Limiter) longestIdle(other *Slot, sameSource bool) (found *Slot) {
	for g := range c.guests {
		if g.busy || sameSource && (g.source != other.source || other.came.Sub(g.came) < c.fresh) {
			continue
		}
		if found == nil || cmp.Or(cmp.Compare(c.count[found.source], c.count[g.source]), cmp.Compare(g.since, found.since)) < 0 {
			found = g
		}
	}
	return found
}

func (c *Limiter) remove(g *Slot) {
	if !c.guests[g] {
		return
	}
	delete(c.guests, g)
	if c.count[g.source]--; c.count[g.source] == 0 {
		delete(c.count, g.source)
	}
}

// SetBusy sets whether the guest is busy. A busy guest is not evicted. Busy returns false if the guest
// was evicted already.
func (g *Slot) SetBusy(busy bool) bool {
	g.crowd.mu.Lock()
	defer g.crowd.mu.Unlock()
	g.busy = busy
	g.crowd.turn++
	g.since = g.crowd.turn
	return g.crowd.guests[g]
}

// Release removes the guest. Further calls do nothing.
func (g *Slot) Release() {
	g.crowd.mu.Lock()
	defer g.crowd.mu.Unlock()
	g.crowd.remove(g)
}
