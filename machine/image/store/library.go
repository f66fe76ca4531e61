package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"ddocker/machine/image"
)

const (
	// trust is how long a library relies on what it knows of its engine.
	trust = time.Minute
	// trialTimeout limits Name, which has no context.
	trialTimeout = 30 * time.Second
	// goneTimeout limits the question whether the engine still has an image.
	goneTimeout = 10 * time.Second
	// apiName is the name of the backend that always works.
	apiName = "engine API"
)

// Root says where and how an engine keeps its images, as reported by docker info.
type Root struct {
	// Dir is DockerRootDir. It is empty if the directory is not on this machine.
	Dir string
	// Driver is the storage driver.
	Driver string
	// Containerd is set if the images are in containerd's store, which means that the driver-type
	// in docker info's DriverStatus is a snapshotter.
	Containerd bool
}

// LibraryConfig configures a Library. Engine and Root are required.
type LibraryConfig struct {
	Engine image.Engine
	// Root asks the engine where its images are.
	Root func(context.Context) (Root, error)
	// Logger reports when images must be read in a slower way. It may be nil.
	Logger *slog.Logger
}

// Library is the image.Backend for any engine. It reads images directly from the engine's store
// if a trial succeeds: layers that it reads there must have the right hash. Otherwise it uses the
// engine's API.
//
// The trial runs before the first use, when the engine has changed its store, and when a layer
// was damaged. After a failure it is repeated, at growing intervals.
type Library struct {
	cfg  LibraryConfig
	turn chan struct{} // held by the caller that examines the engine
	// completing is held by the caller that completes an image.
	completing chan struct{}

	mu      sync.Mutex // guards the fields below
	store   store
	checked time.Time
	checks  map[string]bool // whether each layer had the right hash when it was last read completely, by chain
}

// store is what a Library knows of its engine's store.
type store struct {
	root   Root
	name   string
	api    *EngineAPI
	direct image.Backend // nil: use api
	failed int           // failed trials in a row
	again  time.Time
}

// NewLibrary returns the library of one engine. It does not contact the engine yet.
func NewLibrary(cfg LibraryConfig) *Library {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Library{cfg: cfg, turn: make(chan struct{}, 1), completing: make(chan struct{}, 1), checks: map[string]bool{}}
}

// Name returns how images are read: "overlay2", "containerd", or "engine API: " and the reason
// why not directly. It may take some seconds for a trial.
func (l *Library) Name() string {
	ctx, cancel := context.WithTimeout(context.Background(), trialTimeout)
	defer cancel()
	s, err := l.find(ctx)
	if err != nil {
		return apiName + ": " + err.Error()
	}
	return s.name
}

// find returns the store, and examines the engine again when that is due.
func (l *Library) find(ctx context.Context) (store, error) {
	if s, fresh := l.known(); fresh {
		return s, nil
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return store{}, context.Cause(ctx)
	}
	old, fresh := l.known()
	if fresh { // another call has done it
		return old, nil
	}
	root, err := l.cfg.Root(ctx)
	if err != nil {
		return store{}, fmt.Errorf("ask the engine where its images are: %w", err)
	}
	s := old
	if s.api == nil || s.root != root {
		s = store{root: root, api: NewEngineAPI(l.cfg.Engine, root.Containerd)}
	}
	if s.direct == nil && !time.Now().Before(s.again) {
		s.try(ctx, l.cfg.Engine)
		if ctx.Err() != nil {
			return store{}, context.Cause(ctx)
		}
	}
	if s.name != old.name {
		l.cfg.Logger.Info("reading images", "by", s.name)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.store, l.checked = s, time.Now()
	if s.root.Containerd && s.direct == nil && !time.Now().Before(s.again) {
		l.checked = time.Time{} // there was no image to try: without a trial the first ones would each cost a save
	}
	return s, nil
}

// Recheck makes the next call ask the engine for its store again. The engine may have another one
// after each restart.
func (l *Library) Recheck() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checked = time.Time{}
}

func (l *Library) known() (s store, fresh bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.store, l.store.api != nil && time.Since(l.checked) < trust
}

// Image implements image.Backend. It completes a partial image first.
func (l *Library) Image(ctx context.Context, id string) (*image.Image, error) {
	im, err := l.describe(ctx, id)
	if _, partial := errors.AsType[*partialError](err); !partial {
		return im, err
	}
	if _, err := l.Complete(ctx, id); err != nil {
		return nil, err
	}
	return l.describe(ctx, id)
}

func (l *Library) describe(ctx context.Context, id string) (*image.Image, error) {
	s, err := l.find(ctx)
	if err != nil {
		return nil, err
	}
	if s.direct != nil {
		im, err := s.direct.Image(ctx, id)
		err = l.unlessGone(ctx, id, err)
		if err == nil || !l.fallsBack(ctx, err, id) {
			return im, err
		}
	}
	return s.api.Image(ctx, id)
}

// fallsBack reports whether to try the API after an error in the store, and logs that.
func (l *Library) fallsBack(ctx context.Context, err error, id string) bool {
	if errors.Is(err, image.ErrNotFound) || ctx.Err() != nil {
		return false
	}
	l.cfg.Logger.Warn("cannot read an image from the engine's store; using the engine's API", "image", id, "err", err)
	return true
}

// Open implements image.Backend. It reads a layer that was damaged in the store from the API.
func (l *Library) Open(ctx context.Context, id, chain string, offset int64) (io.ReadCloser, error) {
	s, err := l.find(ctx)
	if err != nil {
		return nil, err
	}
	if right, read := l.lastCheck(chain); s.direct == nil || read && !right {
		return s.api.Open(ctx, id, chain, offset)
	}
	r, err := l.open(ctx, s.direct, id, chain, offset)
	err = l.unlessGone(ctx, id, err)
	if err == nil || !l.fallsBack(ctx, err, id) {
		return r, err
	}
	return s.api.Open(ctx, id, chain, offset)
}

// OpenGzip implements image.GzipBackend.
func (l *Library) OpenGzip(ctx context.Context, id, chain string) (io.ReadCloser, int64, error) {
	s, err := l.find(ctx)
	direct, hasGzip := s.direct.(image.GzipBackend)
	if right, read := l.lastCheck(chain); !hasGzip || read && !right {
		return nil, 0, err
	}
	return direct.OpenGzip(ctx, id, chain)
}

// Measure implements image.GzipBackend.
func (l *Library) Measure(ctx context.Context, id string) error {
	s, err := l.find(ctx)
	if direct, hasGzip := s.direct.(image.GzipBackend); hasGzip {
		return direct.Measure(ctx, id)
	}
	return err
}

// lastCheck returns whether a layer was right, and whether it has been read completely at all.
func (l *Library) lastCheck(chain string) (right, read bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	right, read = l.checks[chain]
	return right, read
}

// open opens a layer in the store. A layer that is read from its first to its last byte is
// verified on the way, until it was right once. That is enough, because the receiver verifies
// every layer, too.
func (l *Library) open(ctx context.Context, direct image.Backend, id, chain string, offset int64) (io.ReadCloser, error) {
	im, err := direct.Image(ctx, id)
	if err != nil {
		return nil, err
	}
	for _, layer := range im.Layers {
		if layer.Chain != chain {
			continue
		}
		r, err := direct.Open(ctx, id, chain, offset)
		if right, _ := l.lastCheck(chain); err != nil || offset != 0 || right {
			return r, err
		}
		return newChecked(r, layer, func(err error) {
			switch {
			case err == nil:
				l.note(chain, true)
			case !errors.Is(l.unlessGone(ctx, id, err), image.ErrNotFound):
				l.distrust(chain, err)
			}
		}), nil
	}
	return nil, fmt.Errorf("%w: image %s has no layer %s", image.ErrNotFound, id, chain)
}

// unlessGone returns err, which is an error from reading an image's files. If a file is missing
// because the engine has removed the image meanwhile, the result wraps ErrNotFound.
func (l *Library) unlessGone(ctx context.Context, id string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), goneTimeout)
	defer cancel()
	if _, _, _, gone := l.cfg.Engine.Layers(ctx, id); errors.Is(gone, image.ErrNotFound) {
		return fmt.Errorf("%w: %w", gone, err)
	}
	return err
}

func (l *Library) note(chain string, right bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	remember(l.checks, maxNames, chain, right)
}

// distrust makes the next call repeat the trial. From now on, the damaged layer is read from the
// API.
func (l *Library) distrust(chain string, err error) {
	l.cfg.Logger.Error("a layer in the engine's store is damaged: pull or build its images again", "layer", chain, "err", err)
	l.note(chain, false)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.store.direct, l.store.again, l.checked = nil, time.Time{}, time.Time{}
}

// Missing implements image.Backend. Every load begins with it, so it checks the engine's store: an
// archive for another store would fail, or lack layers.
func (l *Library) Missing(ctx context.Context, im *image.Image) ([]image.Layer, error) {
	l.Recheck()
	b, err := l.backend(ctx)
	if err != nil {
		return nil, err
	}
	return b.Missing(ctx, im)
}

// Pack implements image.Backend.
func (l *Library) Pack(ctx context.Context, w io.Writer, im *image.Image, missing []image.Layer, body func(image.Layer, io.Writer) error) error {
	b, err := l.backend(ctx)
	if err != nil {
		return err
	}
	return b.Pack(ctx, w, im, missing, body)
}

func (l *Library) backend(ctx context.Context) (image.Backend, error) {
	s, err := l.find(ctx)
	if err != nil {
		return nil, err
	}
	if s.direct != nil {
		return s.direct, nil
	}
	return s.api, nil
}

// OwnIDs reports whether the engine may use other image IDs than the cluster. It does not contact
// the engine, so it says yes until the engine's store is known.
func (l *Library) OwnIDs() bool {
	s, _ := l.known()
	return s.api == nil || s.root.Containerd
}

// IsDirect reports whether images were last read from the engine's store. ConfigID then needs no docker save.
func (l *Library) IsDirect() bool {
	s, _ := l.known()
	return s.direct != nil
}

// ConfigID returns the digest of an image's configuration, which is the image's ID in the
// cluster. engineID is the engine's ID of the image. Engines with a storage driver use the same
// ID.
func (l *Library) ConfigID(ctx context.Context, engineID string) (string, error) {
	n, err := l.translator(ctx)
	if err != nil {
		return "", err
	}
	return n.ConfigID(ctx, engineID)
}

// EngineID is the inverse of ConfigID. The image may be partial. The error wraps ErrNotFound if the
// engine does not have it.
func (l *Library) EngineID(ctx context.Context, configID string) (string, error) {
	n, err := l.translator(ctx)
	if err != nil {
		return "", err
	}
	return n.EngineID(ctx, configID)
}

func (l *Library) translator(ctx context.Context) (manifestStore, error) {
	s, err := l.find(ctx)
	if err != nil {
		return nil, err
	}
	if n, ok := s.direct.(manifestStore); ok {
		return n, nil
	}
	return s.api, nil
}

// Outline returns an image's layers and their sizes without a docker save. If only a docker save
// could give the sizes, the top layer has the size of the whole image and the others have none.
func (l *Library) Outline(ctx context.Context, id string) ([]image.Layer, error) {
	s, err := l.find(ctx)
	if err != nil {
		return nil, err
	}
	switch direct := s.direct.(type) {
	case *Containerd:
		return direct.Outline(ctx, id)
	case *Overlay2:
		if im, err := direct.Image(ctx, id); err == nil {
			return im.Layers, nil
		}
	}
	engineID, err := s.api.EngineID(ctx, id)
	if err != nil {
		return nil, err
	}
	_, diffIDs, size, err := l.cfg.Engine.Layers(ctx, engineID)
	if err != nil {
		return nil, err
	}
	layers := image.LayersOf(diffIDs)
	if len(layers) > 0 {
		layers[len(layers)-1].Size = size
	}
	return layers, nil
}
