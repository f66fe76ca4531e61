package gossip

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Member is a node as gossip knows it.
type Member struct {
	ID      string
	Name    string // empty if the member's metadata cannot be read, as that of a newer program
	Addr    string // its ip:port; the last known one if the member is dead
	Version string // version of its program
	Alive   bool   // false once it failed or left; a suspected member is still alive
}

// maxMembers is how many members are remembered. When there are more, those that died first are
// forgotten.
const maxMembers = 4096

// Members returns all members, sorted by ID, including this node and dead members.
func (g *Gossip) Members() []Member { return g.roster.all() }

// Member returns the member with this ID, and whether it is known.
func (g *Gossip) Member(id string) (Member, bool) { return g.roster.get(id) }

// Changed returns a channel that is closed at the next change of any member. To miss no change,
// call Changed before Members, and call it again after the channel was closed. Any number of
// goroutines may wait.
func (g *Gossip) Changed() <-chan struct{} { return g.roster.nextChange() }

// Forget removes a dead member, so that this node stops trying to reach it. The member is known
// again if it comes back.
func (g *Gossip) Forget(id string) { g.roster.drop(id) }

// report logs members that come and go. It also logs, once each, that two members advertise the
// same address, and that there are more members than the socket's receive buffer has space for
// packets (capacity; 0 if unknown), should all of them send at once.
func (g *Gossip) report(ctx context.Context, capacity int) {
	known, reported := map[string]Member{}, map[[2]string]bool{}
	for {
		changed := g.Changed()
		at := map[string]Member{} // live members, by address
		for _, m := range g.Members() {
			if other, taken := at[m.Addr]; taken && m.Alive && !reported[[2]string{other.ID, m.ID}] {
				reported[[2]string{other.ID, m.ID}] = true
				g.log.Error("two hosts advertise the same address, so only one of them can be reached: start the other host with --advertise and its own address",
					"addr", m.Addr, "hosts", other.Name+", "+m.Name)
			}
			if m.Alive {
				at[m.Addr] = m
			}
			if previous, ok := known[m.ID]; (ok || m.Alive) && previous != m {
				g.log.Info("member changed", "id", m.ID, "name", m.Name, "addr", m.Addr, "alive", m.Alive)
			}
			known[m.ID] = m
		}
		if capacity > 0 && len(at) > capacity {
			g.log.Warn("the UDP receive buffer is too small for this many hosts, and gossip may be late: raise net.core.rmem_max",
				"packets", capacity, "hosts", len(at))
			capacity = 0
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// roster holds the members.
type roster struct {
	mu      sync.Mutex
	members map[string]rosterEntry
	living  int
	changed chan struct{} // closed and replaced at each change
}

// rosterEntry is a member and the time of its death, which is zero while it is alive.
type rosterEntry struct {
	Member
	died time.Time
}

func newRoster(self Member) *roster {
	r := &roster{members: map[string]rosterEntry{}, changed: make(chan struct{})}
	r.put(self)
	return r
}

func (r *roster) put(m Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old, known := r.members[m.ID]
	if known && old.Member == m {
		return
	}
	if !known && len(r.members) >= maxMembers {
		r.forget()
	}
	s := rosterEntry{Member: m}
	if !m.Alive {
		s.died = time.Now()
	}
	r.members[m.ID] = s
	r.living += count(m.Alive) - count(old.Alive)
	close(r.changed)
	r.changed = make(chan struct{})
}

// forget removes the member that died first, if any is dead. The caller holds mu.
func (r *roster) forget() {
	var first rosterEntry
	for _, s := range r.members {
		if !s.Alive && (first.ID == "" || s.died.Before(first.died)) {
			first = s
		}
	}
	delete(r.members, first.ID)
}

// drop removes a member if it is dead.
func (r *roster) drop(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s, known := r.members[id]; !known || s.Alive {
		return
	}
	delete(r.members, id)
	close(r.changed)
	r.changed = make(chan struct{})
}

func count(alive bool) int {
	if alive {
		return 1
	}
	return 0
}

func (r *roster) get(id string) (Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, ok := r.members[id]
	return s.Member, ok
}

func (r *roster) all() []Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]Member, 0, len(r.members))
	for _, id := range slices.Sorted(maps.Keys(r.members)) {
		all = append(all, r.members[id].Member)
	}
	return all
}

func (r *roster) alive() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.living
}

func (r *roster) nextChange() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// metaVersion is the first byte of a member's metadata. The member's name and version follow, each
// after a byte with its length. Later versions may append fields.
const metaVersion = 1

var errMeta = errors.New("decode member: unknown version or truncated")

func encodeMeta(m Member) []byte {
	b := append([]byte{metaVersion, byte(len(m.Name))}, m.Name...)
	return append(append(b, byte(len(m.Version))), m.Version...)
}

func decodeMeta(b []byte) (name, version string, err error) {
	if len(b) == 0 || b[0] != metaVersion {
		return "", "", errMeta
	}
	name, b, ok := cutText(b[1:])
	version, _, ok2 := cutText(b)
	if !ok || !ok2 {
		return "", "", errMeta
	}
	return strings.ToValidUTF8(name, "?"), strings.ToValidUTF8(version, "?"), nil
}

// cutText splits a text off b: a byte with its length, then the text.
func cutText(b []byte) (text string, rest []byte, ok bool) {
	if len(b) == 0 || len(b) < 1+int(b[0]) {
		return "", nil, false
	}
	n := 1 + int(b[0])
	return string(b[1:n]), b[n:], true
}
