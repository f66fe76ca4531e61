package dataset

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sync"

	"ddocker/protocol/filestream"
)

// Hosts that fetch a version at the same time form a chain, so that each link carries the data once. A holder keeps the roster.
// A fetch joins it once, and reads only from holders and from fetches that have joined before. So there is no cycle.

// maxPredecessors is how many earlier fetches are tried before the holders.
const maxPredecessors = 2

// source is a node with a whole copy, or one fetch of a node.
type source struct {
	Node string `json:"node"`
	// Ticket tells the fetch from a later one of the same node, which is further back in the chain.
	Ticket int64 `json:"ticket,omitempty"`
}

// enlist answers with the earlier fetches, and keeps the caller on the roster until it hangs up.
func (s *Store) enlist(ctx context.Context, w io.Writer, q request) error {
	s.mu.Lock()
	earlier := slices.DeleteFunc(slices.Clone(s.rosters[q.ID]), func(other *source) bool { return other.Node == q.Source.Node })
	s.rosters[q.ID] = append(slices.Clip(earlier), &q.Source)
	s.mu.Unlock()
	err := json.NewEncoder(w).Encode(earlier)
	if err == nil {
		<-ctx.Done()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rosters[q.ID] = slices.DeleteFunc(s.rosters[q.ID], func(other *source) bool { return other == &q.Source })
	if len(s.rosters[q.ID]) == 0 {
		delete(s.rosters, q.ID)
	}
	return err
}

// joinChain puts the best sources first. The fetch stays on the roster until ctx ends. Without a roster it reads from the holders.
func (f *fetcher) joinChain(ctx context.Context) {
	s := f.store
	answer, err := s.ask(ctx, f.sources[0].Node, pathJoin, request{Version: f.copy.Version, Source: source{s.cfg.Self, f.arrival.ticket}})
	if err != nil {
		f.rotateSources(1)
		return
	}
	context.AfterFunc(ctx, func() { answer.Close() })
	var earlier []source
	if json.NewDecoder(io.LimitReader(answer, maxRequest)).Decode(&earlier) != nil {
		return
	}
	if len(earlier) < len(f.sources) { // there is a holder for each
		f.rotateSources(len(earlier))
		return
	}
	slices.Reverse(earlier)
	f.sources = slices.Concat(earlier[:min(len(earlier), maxPredecessors)], f.sources)
}

// arrival is how far a fetch has come. It has all files before path, and offset bytes of that file.
type arrival struct {
	at     slot
	ticket int64

	mu                sync.Mutex
	path              string
	offset            int64
	isWhole, hasEnded bool
	changed           chan struct{} // nil unless a reader is waiting
}

// announce offers the files of a fetch to later ones, until it ends.
func (s *Store) announce(id string, a *arrival) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arrivals[id] = a
	return func() {
		a.update(func() { a.hasEnded = true })
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.arrivals, id)
	}
}

func (s *Store) findArrival(q request) *arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.arrivals[q.ID]; a != nil && a.ticket == q.Source.Ticket {
		return a
	}
	return nil
}

func (a *arrival) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

func (a *arrival) reach(path string, offset int64) {
	a.update(func() { a.path, a.offset = path, offset })
}

// await returns how much there is of a file, once that is more than its offset.
func (a *arrival) await(ctx context.Context, e filestream.Entry, beforeWait func() error) (int64, error) {
	for {
		has, changed, err := a.look(e)
		if changed == nil {
			return has, err
		}
		if err := beforeWait(); err != nil {
			return 0, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

func (a *arrival) look(e filestream.Entry) (has int64, changed chan struct{}, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.isWhole || filestream.Compare(e.Path, a.path) < 0:
		return e.Size, nil, nil
	case e.Path == a.path && e.Offset < a.offset:
		return a.offset, nil, nil
	case a.hasEnded:
		return 0, nil, errors.New("the other host has stopped fetching the dataset")
	case a.changed == nil:
		a.changed = make(chan struct{})
	}
	return 0, a.changed, nil
}
