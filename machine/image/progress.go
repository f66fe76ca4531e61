package image

import (
	"sync"
	"time"
)

// The values of Progress.Status are Docker's words for pulls.
const (
	StatusExists      = "Already exists"
	StatusPending     = "Pulling fs layer"
	StatusDownloading = "Downloading"
	StatusDownloaded  = "Download complete"
	StatusPulled      = "Pull complete"
)

// reportEvery limits how often the number of received bytes is reported.
const reportEvery = 100 * time.Millisecond

// Progress is a change in the transfer of one layer.
type Progress struct {
	// Layer is the layer's DiffID.
	Layer string
	// Status is one of the constants above.
	Status string
	// Current and Total are numbers of bytes. They are set while Status is StatusDownloading.
	Current, Total int64
}

// board publishes the progress of a flight. Callers read it at their own pace: they get every
// change of a status, but only the latest number of bytes.
type board struct {
	mu      sync.Mutex
	steps   []Progress
	last    map[string]string // status by layer
	coming  Progress
	shown   time.Time // when coming last changed
	waiters chan struct{}
}

// step publishes a change of a layer's status.
func (b *board) step(layer, status string, total int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.last == nil {
		b.last = map[string]string{}
	}
	if b.last[layer] == status {
		return
	}
	b.last[layer] = status
	b.steps = append(b.steps, Progress{Layer: layer, Status: status, Total: total})
	b.coming = Progress{}
	b.wake()
}

// move publishes how many bytes of the current layer have arrived.
func (b *board) move(layer string, current, total int64) {
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.shown) < reportEvery {
		return
	}
	b.shown = now
	b.coming = Progress{Layer: layer, Status: StatusDownloading, Current: current, Total: total}
	b.wake()
}

// wake wakes all readers. b.mu must be held.
func (b *board) wake() {
	if b.waiters != nil {
		close(b.waiters)
		b.waiters = nil
	}
}

// reader reads a board for one caller.
type reader struct {
	*board
	seen   int
	coming Progress
}

// news returns the changes since the last call, and a channel that is closed at the next change.
func (r *reader) news() ([]Progress, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	news := r.steps[r.seen:len(r.steps):len(r.steps)]
	r.seen = len(r.steps)
	if r.coming != r.board.coming {
		r.coming = r.board.coming
		if r.coming.Layer != "" {
			news = append(news, r.coming)
		}
	}
	if r.waiters == nil {
		r.waiters = make(chan struct{})
	}
	return news, r.waiters
}
