package dataset

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
)

// maxReread is how many of the remembered copies [Store.Recall] reads again.
const maxReread = 200

// catalog remembers what was last read of each copy, because a host may have thousands. It is only a hint: a caller that relies on
// a copy checks it.
type catalog struct {
	mu     sync.Mutex
	root   string // of the last complete list
	copies map[slot]Copy
}

func (g *catalog) put(c Copy) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.copies[c.at] = c
}

func (g *catalog) forget(at slot) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.copies, at)
}

// List reads the copies on this host, and returns them by ID.
func (s *Store) List(ctx context.Context) ([]Copy, error) { return s.list(ctx, true) }

// Recall is List, but reads only the copies that are new and some others. So it may be late to see changes from outside the agent
// to a copy's record.
func (s *Store) Recall(ctx context.Context) ([]Copy, error) { return s.list(ctx, false) }

func (s *Store) list(ctx context.Context, readsAll bool) (copies []Copy, err error) {
	s.catalog.mu.Lock()
	known := maps.Clone(s.catalog.copies)
	s.catalog.mu.Unlock()

	slots, err := s.listSlots(ctx, dirVersions)
	if err != nil {
		return nil, err
	}
	turn, turns := int(s.lists.Add(1)), len(slots)/maxReread+1
	for i, at := range slots {
		c, isKnown := known[at]
		delete(known, at)

		var err error
		if readsAll || !isKnown || i%turns == turn%turns {
			c, err = s.readCopy(at)
		}
		if err == nil {
			copies = append(copies, c)
		} else if exists(string(at)) {
			return nil, err
		}
	}

	for gone := range known {
		s.catalog.forget(gone)
	}
	if len(slots) > 0 {
		s.catalog.mu.Lock()
		defer s.catalog.mu.Unlock()
		s.catalog.root = slots[0].root()
	}
	return copies, nil
}

// recallNamed returns the remembered copies of one dataset, the latest arrival first.
func (s *Store) recallNamed(ctx context.Context, root, name string) (copies []Copy, err error) {
	s.catalog.mu.Lock()
	isLoaded := s.catalog.root == root
	s.catalog.mu.Unlock()
	if !isLoaded {
		if _, err := s.Recall(ctx); err != nil {
			return nil, err
		}
	}

	s.catalog.mu.Lock()
	defer s.catalog.mu.Unlock()
	for _, c := range s.catalog.copies {
		if c.Name == name {
			copies = append(copies, c)
		}
	}
	slices.SortFunc(copies, byLatestArrival)
	return copies, nil
}

func byLatestArrival(a, b Copy) int {
	return cmp.Or(b.Arrived.Compare(a.Arrived), cmp.Compare(b.ID, a.ID))
}
