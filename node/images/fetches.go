package images

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// failureLife is how long a failed copy is shown. The leader asks again before that.
const failureLife = 10 * time.Minute

// fetches has the progress of the images that come to this host. The zero value is empty.
type fetches struct {
	mu   sync.Mutex
	byID map[string]*fetch
}

type fetch struct {
	protocol.Fetch
	callers int
	layers  map[string]image.Progress // the highest figures of each layer
	ended   time.Time
}

// begin records that a caller waits for an image of which some bytes are missing. Callers share one transfer.
func (all *fetches) begin(id string, missing int64) *fetch {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = map[string]*fetch{}
	}
	all.expire()
	if f := all.byID[id]; f == nil || f.callers == 0 {
		all.byID[id] = &fetch{Fetch: protocol.Fetch{ID: id, Total: missing}, layers: map[string]image.Progress{}}
	}
	all.byID[id].callers++
	return all.byID[id]
}

func (all *fetches) advance(f *fetch, p image.Progress) {
	all.mu.Lock()
	defer all.mu.Unlock()
	last := f.layers[p.Layer]
	if p.Status == image.StatusDownloaded {
		p.Current = last.Total
	}
	f.layers[p.Layer] = image.Progress{Current: max(last.Current, p.Current), Total: max(last.Total, p.Total)}
	f.Done, f.Total = 0, 0 // the ledger's size was an estimate
	for _, layer := range f.layers {
		f.Done, f.Total = f.Done+layer.Current, f.Total+layer.Total
	}
}

// end records the result for one caller. A caller that has left knows of no failure, and a refusal concerns only the caller's
// name for the image, which may be private.
func (all *fetches) end(ctx context.Context, f *fetch, err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	switch f.callers--; {
	case f.callers > 0:
	case err == nil, ctx.Err() != nil, ledger.RefusalIn(err) != nil:
		delete(all.byID, f.ID)
	default:
		f.Failure, f.NoSpace, f.ended = err.Error(), image.IsNoSpace(err), time.Now()
	}
}

func (all *fetches) expire() {
	maps.DeleteFunc(all.byID, func(_ string, f *fetch) bool { return f.callers == 0 && time.Since(f.ended) > failureLife })
}

// Fetches returns the images that are arriving here, and those whose last copy has failed, sorted by ID.
func (n *Images) Fetches() (list []protocol.Fetch) {
	n.fetches.mu.Lock()
	defer n.fetches.mu.Unlock()
	n.fetches.expire()
	for _, f := range n.fetches.byID {
		f.Host = n.Cfg.Name
		list = append(list, f.Fetch)
	}
	slices.SortFunc(list, func(a, b protocol.Fetch) int { return cmp.Compare(a.ID, b.ID) })
	return list
}
