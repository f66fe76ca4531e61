package survey

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

const (
	// measureTime limits the measurement of one disk, which may read millions of directories.
	measureTime = 15 * time.Minute
	// listTime is how long the engine may take to list its containers, and how long a measurement without them is used.
	listTime = 30 * time.Second
)

// Contents measures what fills the engine's disks, and remembers that while a disk is steady. It is safe for concurrent use.
type Contents struct {
	Disks *disk.Monitor
	// MeasureScratch returns the changes in the scratch mounts below an engine's directory, by placement. It may be nil.
	MeasureScratch func(ctx context.Context, dataDir string) map[string]disk.Mark
	engine         *engine.Engine

	mu     sync.Mutex
	latest map[uint64]*measurement // by device
}

// Question asks what fills a disk.
type Question struct {
	Disk disk.Disk
	// Shortage and FullSince are set while the host is closed.
	Shortage  protocol.DiskShortage
	FullSince time.Time
	// IsOnce accepts any measurement since then, even if the disk has changed.
	IsOnce bool
	// RepeatWithin repeats the measurement of a steady disk, too, if the last one was quicker than this.
	RepeatWithin time.Duration
}

type measurement struct {
	Question
	found atomic.Pointer[Content]
	done  chan struct{}
	began time.Time
	took  time.Duration // set before done is closed
}

// NewContents returns a Contents that has measured nothing yet.
func NewContents(e *engine.Engine, disks *disk.Monitor) *Contents {
	return &Contents{Disks: disks, engine: e, latest: map[uint64]*measurement{}}
}

// Read returns what fills a disk. If ctx ends first, it returns what is known so far, and the measurement goes on for later calls.
func (s *Contents) Read(ctx context.Context, q Question) (found Content, isFinished bool) {
	m := s.start(context.WithoutCancel(ctx), q)
	select {
	case <-m.done:
		isFinished = m.isOfEpisode(q)
	case <-ctx.Done():
	}
	return m.found.Load().clone(), isFinished
}

// start returns the measurement that answers a question, and starts it if there is none.
func (s *Contents) start(ctx context.Context, q Question) *measurement {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.latest[q.Disk.Device]; old != nil && old.answers(q) {
		return old
	}
	m := &measurement{Question: q, began: time.Now(), done: make(chan struct{})}
	m.found.Store(&Content{})
	s.latest[q.Disk.Device] = m
	go func() {
		defer close(m.done)
		ctx, cancel := context.WithTimeout(ctx, measureTime)
		defer cancel()
		s.measure(ctx, q, func(found Content) { m.found.Store(new(found.clone())) })
		m.took = time.Since(m.began)
	}()
	return m
}

// answers reports whether a question can do without a new measurement. A disk is steady while it changes by less than 1 %.
func (m *measurement) answers(q Question) bool {
	select {
	case <-m.done:
	default:
		return true // one walk at a time
	}
	if !m.found.Load().EngineAnswered && time.Since(m.began) > m.took+listTime {
		return false
	}
	isNear := func(a, b, total int64) bool { return max(a, b)-min(a, b) <= total/100 }
	was, now := m.Disk, q.Disk
	isSteady := isNear(was.Free, now.Free, now.Total) && isNear(was.FreeFiles, now.FreeFiles, now.TotalFiles)
	return (isSteady || q.IsOnce) && m.isOfEpisode(q) && m.took >= q.RepeatWithin
}

func (m *measurement) isOfEpisode(q Question) bool {
	return m.Shortage == q.Shortage && m.FullSince.Equal(q.FullSince)
}

func (c Content) clone() Content {
	c.Containers, c.Volumes = slices.Clone(c.Containers), slices.Clone(c.Volumes)
	return c
}
