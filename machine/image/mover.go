package image

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"ddocker/internal/crash"
	"ddocker/machine/disk"
)

const (
	// loadsAtOnce is how many images may arrive at the same time. Others wait.
	loadsAtOnce = 3
	// sweepEvery is how often the journal is checked for interrupted loads.
	sweepEvery = time.Minute
	// undoTimeout limits the removal of one unwanted image.
	undoTimeout = time.Minute
	// lastUndo limits it while the agent ends. The next start does what is left.
	lastUndo = 3 * time.Second
)

// Config configures a Mover. Engine, Backend, Dir, Peer, Self, From and Remove are required.
type Config struct {
	// Engine is this host's engine. Backend reads and packs its images.
	Engine  Engine
	Backend Backend
	// Dir is the directory of the journal. It is created if it does not exist.
	Dir string
	// Peer returns the transport to another node's Handler. It ignores the host in the request's
	// URL. It returns nil if the node has no known address.
	Peer func(node string) http.RoundTripper
	// Self is this node's ID.
	Self string
	// From returns the ID of the node that sent a request to Handler, or "" if it is not known.
	// Other nodes are never redirected to an unknown one.
	From func(*http.Request) string
	// Room says whether an image fits. If it is nil, free space is not checked.
	Room *disk.Room
	// Remove removes an image by the engine's ID. It must fail if the image has a name.
	Remove func(ctx context.Context, id string) error
	// Restore is called when another node asks for an image that the engine lacks. It loads the image, or returns an error that
	// wraps ErrNotFound. It may be nil.
	Restore func(ctx context.Context, id string) error
	// OpenLayerStore fails unless the engine has containerd's store. It may be nil.
	OpenLayerStore func(context.Context) (LayerStore, error)
	// Logger defaults to slog.Default.
	Logger *slog.Logger
	// Crash lets tests end the agent at named steps. It is nil in production.
	Crash crash.Point
}

// Mover copies images from other hosts to this host's engine, and sends this host's images to
// others. It knows neither image names nor the ledger. It is safe for concurrent use.
type Mover struct {
	cfg     Config
	journal journal
	lines   lines
	recent  recentLayers
	slots   chan struct{} // holds one value for each load in progress
	serving chan struct{} // holds one value for each layer that is being sent
	rings   sync.Pool     // windows of windowSize, *[]byte
	chunks  sync.Pool     // buffers of chunkSize, *[]byte

	mu      sync.Mutex // guards the fields below
	flights map[string]*flight
	flows   map[part]*flow
	stopped bool
	calls   sync.WaitGroup // running flights; Add is called only with mu held and stopped not set
	// refusedFiles has, by image, how many files were too many. A retry then fails before it fetches them again.
	refusedFiles map[string]int64
}

// part identifies one layer of one image.
type part struct{ id, chain string }

// New returns a Mover. It starts no goroutine; see Run.
func New(cfg Config) *Mover {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	m := &Mover{
		cfg: cfg, journal: journal{dir: cfg.Dir, crash: cfg.Crash},
		slots: make(chan struct{}, loadsAtOnce), serving: make(chan struct{}, mostStreams),
		flights: map[string]*flight{}, flows: map[part]*flow{}, refusedFiles: map[string]int64{},
	}
	m.rings.New = func() any { b := make([]byte, windowSize); return &b }
	m.chunks.New = func() any { b := make([]byte, chunkSize); return &b }
	return m
}

// Run removes the remains of interrupted loads, at once and then periodically. When ctx ends, it
// cancels all transfers to this host and returns after their end.
func (m *Mover) Run(ctx context.Context) error {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		m.sweep(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
			m.stop()
			return nil
		}
	}
}

func (m *Mover) stop() {
	m.mu.Lock()
	m.stopped = true
	for _, f := range m.flights {
		f.cancel(errStopped)
	}
	m.mu.Unlock()
	m.calls.Wait()
}

// sweep cleans up the loads that no current flight is responsible for.
func (m *Mover) sweep(ctx context.Context) {
	records, err := m.journal.all()
	if err = errors.Join(err, m.journal.tidy()); err != nil {
		m.cfg.Logger.Warn("cannot read the image journal", "err", err)
	}
	for _, r := range records {
		if r.Loading && ctx.Err() == nil {
			m.settle(ctx, r.ID)
		}
	}
}

// occupy returns a flight that no caller can join, so a Bring of the image waits until it has landed. It returns nil if the
// image has a flight.
func (m *Mover) occupy(id string) *flight {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopped || m.flights[id] != nil {
		return nil
	}

	f := newFlight(id)
	f.sealed = true
	m.flights[id] = f
	return f
}

// settle removes the remains of an interrupted load.
func (m *Mover) settle(ctx context.Context, id string) {
	f := m.occupy(id)
	if f == nil {
		return
	}
	defer m.land(f)
	if r, found := m.journal.find(id); !found || !r.Loading {
		return // a flight that has just ended cleaned up already
	}
	if err := m.scrap(ctx, id, true); err != nil {
		m.cfg.Logger.Warn("cannot clean up after an interrupted image load; will retry", "image", id, "err", err)
	}
}

// scrap removes an image that arrived and is not wanted, and forgets it. An image that has a name
// stays, as a copy of the cluster's. If late is set and the image is not there, the engine may
// still finish its load, so the journal keeps the record for a while. scrap works even if ctx has
// ended.
func (m *Mover) scrap(ctx context.Context, id string, late bool) error {
	ctx, cancel := undoContext(ctx)
	defer cancel()
	images, err := m.cfg.Engine.List(ctx)
	if err != nil {
		return fmt.Errorf("list images: %w", err)
	}
	named, there := false, false
	for engineID, names := range images {
		switch same, err := m.same(ctx, engineID, id); {
		case err != nil:
			return fmt.Errorf("identify image %s: %w", short(engineID), err)
		case !same:
		case len(names) > 0:
			named = true
		default:
			there = true
			m.cfg.Crash.At(crash.ImageFailed)
			if err := m.cfg.Remove(ctx, engineID); err != nil && !errors.Is(err, ErrNotFound) {
				return fmt.Errorf("remove image %s: %w", short(engineID), err)
			}
			m.cfg.Crash.At(crash.ImageScrapped)
		}
	}
	if named {
		return m.journal.write(record{ID: id, Used: time.Now()})
	}
	if late && !there {
		return m.journal.miss(id, time.Now())
	}
	return m.journal.forget(id)
}

// undoContext returns the context for a cleanup, which works even if ctx has ended.
func undoContext(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := undoTimeout
	if ctx.Err() != nil {
		limit = lastUndo
	}
	return context.WithTimeout(context.WithoutCancel(ctx), limit)
}

// same reports whether the engine's image engineID is the image id, or would have become it.
func (m *Mover) same(ctx context.Context, engineID, id string) (bool, error) {
	t, ok := m.cfg.Backend.(IDTranslator)
	if !ok {
		return engineID == id, nil
	}
	found, err := t.ConfigID(ctx, engineID)
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	return err == nil && found == id, nil // never remove an image that cannot be read
}

// engineID returns the ID that the engine uses for an image that it has completely.
func (m *Mover) engineID(ctx context.Context, id string) (string, error) {
	if c, ok := m.cfg.Backend.(Completer); ok {
		return c.Complete(ctx, id)
	}
	if n, ok := m.cfg.Backend.(IDTranslator); ok {
		return n.EngineID(ctx, id)
	}
	return id, nil
}

// diffIDs returns the layers that the engine reports for an image. The error wraps ErrNotFound if
// the engine does not have the image.
func (m *Mover) diffIDs(ctx context.Context, id string) ([]string, error) {
	engineID, err := m.engineID(ctx, id)
	if err != nil {
		return nil, err
	}
	_, layers, _, err := m.cfg.Engine.Layers(ctx, engineID)
	return layers, err
}
