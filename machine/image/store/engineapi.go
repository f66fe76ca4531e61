package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"ddocker/machine/image"
)

const (
	// maxSurveys is how many results of docker save are remembered.
	maxSurveys = 32
	// maxNames is the size of the other maps that are indexed by image ID.
	maxNames = 1 << 14
	// saveStall is how long a docker save may send nothing. An engine with a storage driver
	// copies the whole image to its own disk before it sends the first byte.
	saveStall = 10 * time.Minute
	// saveIdle is how long a save is kept open for the next layer.
	saveIdle = 10 * time.Second
)

// EngineAPI reads images only through the engine's API. It serves storage drivers that Overlay2
// and Containerd cannot read, rootless engines, and engines on other machines. It returns the
// same bytes, but docker save cannot send a part of an image: the first Image and every Open may
// make the engine save the whole image.
type EngineAPI struct {
	engine     image.Engine
	containerd bool
	turn       chan struct{} // held by the caller that surveys an image

	mu      sync.Mutex // guards the fields below
	surveys map[string]*survey
	configs map[string]summary  // by the engine's ID
	chains  map[string][]string // chains of the layers, by the engine's ID
	parked  *saving
}

// NewEngineAPI returns a backend for any engine. Set containerd if the engine keeps its images in
// containerd's store. It then identifies images by other digests than those of their
// configurations.
func NewEngineAPI(engine image.Engine, containerd bool) *EngineAPI {
	return &EngineAPI{
		engine: engine, containerd: containerd, turn: make(chan struct{}, 1),
		surveys: map[string]*survey{}, configs: map[string]summary{}, chains: map[string][]string{},
	}
}

// Image implements image.Backend. The first time for an image, it reads a whole docker save and
// hashes all layers. After that it only asks the engine whether the image still exists. Callers
// must not change the result, which is shared.
func (a *EngineAPI) Image(ctx context.Context, id string) (*image.Image, error) {
	s, err := a.find(ctx, id)
	if err != nil {
		return nil, err
	}
	return s.image, nil
}

func (a *EngineAPI) find(ctx context.Context, id string) (*survey, error) {
	engineID, err := a.EngineID(ctx, id)
	if err != nil {
		return nil, err
	}
	s, err := a.survey(ctx, engineID)
	if err != nil {
		return nil, err
	}
	if s.partial {
		return nil, &partialError{id}
	}
	if s.image.ID != id {
		return nil, fmt.Errorf("docker save of image %s gives image %s", id, s.image.ID)
	}
	return s, nil
}

// ConfigID returns the digest of an image's configuration. engineID is the engine's ID of the
// image. With containerd's store, it needs one docker save for each image.
func (a *EngineAPI) ConfigID(ctx context.Context, engineID string) (string, error) {
	if !a.containerd {
		return engineID, nil
	}
	s, err := a.summarize(ctx, engineID)
	return s.configID, err
}

// summarize returns the summary of an image in containerd's store.
func (a *EngineAPI) summarize(ctx context.Context, engineID string) (summary, error) {
	a.mu.Lock()
	known, ok := a.configs[engineID]
	a.mu.Unlock()
	if ok {
		return known, nil
	}
	s, err := a.survey(ctx, engineID)
	if err != nil {
		return summary{}, err
	}
	return s.summary, nil
}

// EngineID returns the engine's ID of the image with this configuration. If there are several, a
// whole one comes first. The error wraps ErrNotFound if the engine does not have the image, or
// cannot save it.
func (a *EngineAPI) EngineID(ctx context.Context, configID string) (string, error) {
	if !a.containerd {
		id, _, _, err := a.engine.Layers(ctx, configID)
		return id, err
	}
	images, err := a.engine.List(ctx)
	if err != nil {
		return "", err
	}
	// Each new image costs a save, and many without a name are only steps of builds: they come last.
	partial := ""
	for _, engineID := range taggedFirst(images) {
		s, err := a.summarize(ctx, engineID)
		switch {
		case err != nil && ctx.Err() != nil:
			return "", context.Cause(ctx)
		case err != nil || s.configID != configID:
		case !s.partial:
			return engineID, nil
		case partial == "":
			partial = engineID
		}
	}
	if partial != "" {
		return partial, nil
	}
	return "", fmt.Errorf("%w: %s", image.ErrNotFound, configID)
}

// survey returns what a docker save of an image contains.
func (a *EngineAPI) survey(ctx context.Context, engineID string) (*survey, error) {
	_, diffIDs, _, err := a.engine.Layers(ctx, engineID)
	if err != nil {
		return nil, err
	}
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	a.mu.Lock()
	s := a.surveys[engineID]
	a.mu.Unlock()
	if s != nil {
		return s, nil
	}
	save, err := a.save(ctx, engineID)
	if err != nil {
		return nil, err
	}
	defer save.close()
	if s, err = look(save.tar, engineID, diffIDs); err != nil {
		return nil, fmt.Errorf("read docker save of image %s: %w", engineID, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	remember(a.surveys, maxSurveys, engineID, s)
	remember(a.configs, maxNames, engineID, s.summary)
	return s, nil
}

// remember adds an entry to a map that acts as a cache. A full map is emptied first.
func remember[V any](m map[string]V, most int, key string, value V) {
	if len(m) >= most {
		clear(m)
	}
	m[key] = value
}

// Open implements image.Backend. It saves the image again and skips everything before the layer.
// If the save that the last Open read from has not reached the layer yet, it continues with that
// one.
func (a *EngineAPI) Open(ctx context.Context, id, chain string, offset int64) (io.ReadCloser, error) {
	s, err := a.find(ctx, id)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(s.image.Layers, func(l image.Layer) bool { return l.Chain == chain })
	if i < 0 {
		return nil, fmt.Errorf("%w: image %s has no layer %s", image.ErrNotFound, id, chain)
	}
	file := s.files[s.image.Layers[i].DiffID]
	save := a.unpark(s.engineID, file)
	if save == nil {
		if save, err = a.save(ctx, s.engineID); err != nil {
			return nil, err
		}
	}
	l, err := save.open(ctx, file, offset)
	if err != nil {
		save.close()
		return nil, fmt.Errorf("open layer %s at byte %d: %w", chain, offset, err)
	}
	l.park = a.park
	return l, nil
}

// save starts a docker save. It continues after ctx has ended: the reader must close it.
func (a *EngineAPI) save(ctx context.Context, engineID string) (*saving, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stall := time.AfterFunc(saveStall, cancel)
	body, err := a.engine.Save(ctx, engineID)
	if err != nil {
		stall.Stop()
		cancel()
		return nil, err
	}
	context.AfterFunc(ctx, func() { body.Close() })
	return newSaving(engineID, body, cancel, stall), nil
}

// park keeps a save whose last layer was read completely, for the next Open.
func (a *EngineAPI) park(s *saving) {
	a.mu.Lock()
	old := a.parked
	a.parked = s
	s.stall.Reset(saveIdle) // it ends after this time if no Open takes it
	a.mu.Unlock()
	if old != nil {
		old.close()
	}
}

// unpark returns the parked save if it still has this file of this image ahead.
func (a *EngineAPI) unpark(engineID, file string) *saving {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.parked
	if s == nil || s.engineID != engineID || s.passed[file] {
		return nil
	}
	a.parked = nil
	if !s.stall.Stop() {
		return nil // it has just ended
	}
	s.stall.Reset(saveStall)
	return s
}

// Missing implements image.Backend. The engine has a layer if one of its images has it. With
// containerd's store, all layers count as missing: such an engine also lists images without their
// layers.
func (a *EngineAPI) Missing(ctx context.Context, im *image.Image) ([]image.Layer, error) {
	if a.containerd {
		return im.Layers, nil
	}
	images, err := a.engine.List(ctx)
	if err != nil {
		return nil, err
	}
	held := map[string]bool{}
	for id := range images {
		chains, err := a.chainsOf(ctx, id)
		if errors.Is(err, image.ErrNotFound) {
			continue // it was removed meanwhile
		} else if err != nil {
			return nil, err
		}
		for _, c := range chains {
			held[c] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(im.Layers), func(l image.Layer) bool { return held[l.Chain] }), nil
}

func (a *EngineAPI) chainsOf(ctx context.Context, engineID string) ([]string, error) {
	a.mu.Lock()
	chains, known := a.chains[engineID]
	a.mu.Unlock()
	if known {
		return chains, nil
	}
	_, diffIDs, _, err := a.engine.Layers(ctx, engineID)
	if err != nil {
		return nil, err
	}
	for _, l := range image.LayersOf(diffIDs) {
		chains = append(chains, l.Chain)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	remember(a.chains, maxNames, engineID, chains)
	return chains, nil
}

// Pack implements image.Backend.
func (a *EngineAPI) Pack(_ context.Context, w io.Writer, im *image.Image, missing []image.Layer, body func(image.Layer, io.Writer) error) error {
	if a.containerd && len(missing) < len(im.Layers) {
		return fmt.Errorf("pack image %s: the engine needs all of its %d layers, not %d of them", im.ID, len(im.Layers), len(missing))
	}
	if a.containerd && body == nil {
		return packLayout(w, im, plainManifest(im), missing, nil)
	}
	return packDocker(w, im, missing, body)
}
