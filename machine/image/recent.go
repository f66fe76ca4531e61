package image

import (
	"slices"
	"sync"
	"time"
)

const (
	// linger is how long after the transfer of a layer a node may still join its chain. Each node of
	// a chain is a little behind the one before it, often by more than a small layer takes.
	linger = 5 * time.Second
	// maxRecent is the most bytes of recent layers that are kept.
	maxRecent = 2 * windowSize
)

// recentLayers keeps layers that are smaller than a window for linger after their arrival, to forward
// them. The engine cannot give them out before the whole image is loaded.
type recentLayers struct {
	mu     sync.Mutex    // guards the fields below
	layers []recentLayer // oldest first
	size   int           // of all layers, in bytes
}

type recentLayer struct {
	part    part
	content []byte
	until   time.Time
}

// add keeps a layer. Its content must not change anymore.
func (r *recentLayers) add(p part, content []byte) {
	r.mu.Lock()
	r.layers = append(r.layers, recentLayer{p, content, time.Now().Add(linger)})
	r.size += len(content)
	r.mu.Unlock()
	r.trim()
	time.AfterFunc(linger, r.trim)
}

// trim drops the layers whose time is over, and the oldest ones beyond maxRecent.
func (r *recentLayers) trim() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.layers) > 0 && (r.size > maxRecent || !time.Now().Before(r.layers[0].until)) {
		r.size -= len(r.layers[0].content)
		r.layers = slices.Delete(r.layers, 0, 1)
	}
}

// find returns the content of a layer, or nil.
func (r *recentLayers) find(p part) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range slices.Backward(r.layers) {
		if l.part == p {
			return l.content
		}
	}
	return nil
}
