package archive

import (
	"context"
	"hash/maphash"
	"slices"
	"strconv"

	"github.com/docker/docker/api/types/container"
)

// index has enough of each member to find it without reading the others.
type index struct {
	// members has nil for a record that is unread. The agent's start reads none.
	members   map[string]*entry
	isPartial bool
	// uses counts the members that need a volume, an image or code.
	uses map[term]int
}

func newIndex() index { return index{members: map[string]*entry{}, uses: map[term]int{}} }

// entry is never modified.
type entry struct {
	name    string
	created int64
	isStub  bool // see [member.isStub]
	// terms are what the filters of a list can ask for. The first of them, up to needs, are counted in [index.uses].
	terms []term
	needs int
}

// term is the hash of a filter and a value that the member matches.
type term uint64

// The kinds of terms that no filter of Docker has.
const (
	termCode  = "code"
	termImage = "image"
)

var termSeed = maphash.MakeSeed()

func termOf(kind, value string) term {
	return term(maphash.Comparable(termSeed, [2]string{kind, value}))
}

func (e *entry) has(kind, value string) bool { return slices.Contains(e.terms, termOf(kind, value)) }

func (m *member) entry() (*entry, error) {
	row, err := m.summary()
	if err != nil {
		return nil, err
	}

	var terms []term
	add := func(kind string, values ...string) {
		for _, value := range values {
			if t := termOf(kind, value); value != "" && !slices.Contains(terms, t) {
				terms = append(terms, t)
			}
		}
	}

	add(termCode, m.Image.Code)
	if m.Image.Code == "" {
		add(termImage, row.ImageID)
	}
	for _, mount := range row.Mounts {
		add("volume", mount.Name)
	}
	needs := len(terms)

	for _, mount := range row.Mounts {
		add("volume", mount.Destination)
		if mount.Name == "" {
			add("volume", mount.Source)
		}
	}
	for key, value := range row.Labels {
		add("label", key, key+"="+value)
	}
	if row.NetworkSettings != nil {
		for name, endpoint := range row.NetworkSettings.Networks {
			add("network", name, endpoint.NetworkID)
		}
	}
	add("ancestor", row.Image, row.ImageID)
	add("status", m.State)
	if m.State == container.StateExited {
		add("exited", strconv.Itoa(m.ExitCode))
	}
	return &entry{name: m.Name, created: row.Created, isStub: m.isStub, terms: slices.Clone(terms), needs: needs}, nil
}

func (x *index) set(id string, e *entry) {
	x.drop(id)
	x.members[id] = e
	x.isPartial = x.isPartial || e.isStub
	for _, t := range e.terms[:e.needs] {
		x.uses[t]++
	}
}

func (x *index) addUnread(id string) {
	x.members[id], x.isPartial = nil, true
}

func (x *index) drop(id string) {
	if e := x.members[id]; e != nil {
		for _, t := range e.terms[:e.needs] {
			if x.uses[t]--; x.uses[t] == 0 {
				delete(x.uses, t)
			}
		}
	}
	delete(x.members, id)
}

// completeIndex reads the records that are unread, or were unreadable.
func (a *Archive) completeIndex(ctx context.Context) error {
	if err := a.open(ctx); err != nil {
		return err
	}
	done, err := a.turns.Lock(ctx, turnOfIndex)
	if err != nil {
		return err
	}
	defer done()

	for _, id := range a.listUnread() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := a.readEntry(id); err != nil {
			a.cfg.Logger.Debug("an archived member is left out of a list", "err", err)
		}
	}
	return nil
}

func (a *Archive) listUnread() (ids []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.index.isPartial {
		return nil
	}

	for id, e := range a.index.members {
		if e == nil || e.isStub {
			ids = append(ids, id)
		}
	}
	a.index.isPartial = len(ids) > 0
	return ids
}

func (a *Archive) readEntry(id string) error {
	m, err := a.readOrRecall(id)
	if err != nil {
		return err
	}
	e, err := m.entry()
	if err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if known, has := a.index.members[id]; has && (known == nil || known.isStub) { // otherwise the member was changed or removed meanwhile
		a.index.set(id, e)
	}
	return nil
}

// save stores a changed record. The caller must have the member's turn.
func (a *Archive) save(m *member) error {
	e, err := m.entry()
	if err == nil {
		err = m.write()
	}
	if err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.index.set(m.id, e)
	return nil
}

// countUses returns how many members need a volume, an image or code. The index must be complete.
func (a *Archive) countUses(kind, value string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.index.uses[termOf(kind, value)]
}

// UsesCode reports whether a member may need this code.
func (a *Archive) UsesCode(code string) bool {
	return a.mayUse(termCode, code) || a.mayUse(termCode, anyCode)
}

// mayUse is also true while a record is unread.
func (a *Archive) mayUse(kind, value string) bool {
	unread := a.listUnread()
	a.mu.Lock()
	defer a.mu.Unlock()
	isUnknown := slices.ContainsFunc(unread, func(id string) bool { return a.index.members[id] == nil })
	return a.dir == "" || isUnknown || a.index.uses[termOf(kind, value)] > 0
}
