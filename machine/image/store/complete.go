package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"ddocker/machine/image"
)

// manifestStore is a way to read an engine that may have several manifests of one image.
type manifestStore interface {
	image.IDTranslator
	// isPartial reports whether the image's manifest names a blob that the engine lacks.
	isPartial(ctx context.Context, engineID string) bool
	// packWhole writes an archive with a manifest of the same configuration that names only blobs
	// which the engine or the archive has.
	packWhole(ctx context.Context, w io.Writer, engineID string) error
}

// partialError means that the layers of an image cannot be read before it is completed.
type partialError struct{ id string }

func (e *partialError) Error() string { return "the engine lacks a blob of image " + e.id }
func (e *partialError) Unwrap() error { return image.ErrNotFound }

// IsPartial reports whether the engine lacks a blob that the manifest of one of its images names. It
// returns false if that is not known.
func (l *Library) IsPartial(ctx context.Context, engineID string) bool {
	if !l.OwnIDs() {
		return false
	}
	s, err := l.translator(ctx)
	return err == nil && s.isPartial(ctx, engineID)
}

// Complete implements image.Completer. For a partial image it loads a second manifest, without a name,
// which names the blobs under which the engine holds the same layers. Both manifests have the same
// configuration, so they are one image for the cluster. The new one keeps its blobs when the images
// that brought them are removed. A further platform of an index gets a manifest of its own likewise.
func (l *Library) Complete(ctx context.Context, configID string) (engineID string, err error) {
	s, err := l.translator(ctx)
	if err != nil {
		return "", err
	}
	engineID, err = s.EngineID(ctx, configID)
	if c, direct := s.(*Containerd); direct && errors.Is(err, image.ErrNotFound) {
		if its, ok := c.findVariant(configID); ok {
			return c.separate(ctx, its)
		}
	}
	if err != nil || !s.isPartial(ctx, engineID) {
		return engineID, err
	}
	select {
	case l.completing <- struct{}{}:
		defer func() { <-l.completing }()
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
	for loaded := false; ; loaded = true { // the first look finds what another call has loaded
		if engineID, err = s.EngineID(ctx, configID); err != nil || !s.isPartial(ctx, engineID) {
			return engineID, err
		}
		if loaded {
			return "", image.ErrIncomplete
		}
		if err := l.loadWhole(ctx, s, engineID); err != nil {
			return "", err
		}
	}
}

func (l *Library) loadWhole(ctx context.Context, s manifestStore, engineID string) error {
	archive, w := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		err := s.packWhole(ctx, w, engineID)
		w.CloseWithError(err)
		packed <- err
	}()
	// The engine is asked when there is something to load: the search for layers may take long, or fail.
	first := make([]byte, 1)
	_, err := io.ReadFull(archive, first)
	if err == nil {
		err = l.cfg.Engine.Load(ctx, io.MultiReader(bytes.NewReader(first), archive))
	}
	archive.Close()
	<-packed // its error has come through the pipe
	if err != nil && !errors.Is(err, image.ErrIncomplete) {
		return fmt.Errorf("complete image %s: %w", engineID, err)
	}
	return err
}

func (a *EngineAPI) isPartial(ctx context.Context, engineID string) bool {
	if !a.containerd {
		return false
	}
	s, err := a.summarize(ctx, engineID)
	return err == nil && s.partial
}

// packWhole takes each layer's blob from a whole image that has the layer, if there is one. The API
// does not say which blobs are missing, so the result may be partial, too.
func (a *EngineAPI) packWhole(ctx context.Context, w io.Writer, engineID string) error {
	partial, err := a.summarize(ctx, engineID)
	if err != nil {
		return err
	}
	images, err := a.engine.List(ctx)
	if err != nil {
		return err
	}
	held := map[string]descriptor{}
	for _, id := range taggedFirst(images) {
		if s, err := a.summarize(ctx, id); err == nil && !s.partial {
			for i, d := range s.manifest.Layers {
				held[s.diffIDs[i]] = d
			}
		}
	}
	m := manifest{SchemaVersion: 2, MediaType: typeManifest, Config: &descriptor{
		MediaType: typeConfig, Digest: partial.configID, Size: partial.manifest.Config.Size,
	}}
	changed := false
	for i, d := range partial.manifest.Layers {
		if other, ok := held[partial.diffIDs[i]]; ok && other.Digest != d.Digest {
			d, changed = other, true
		}
		m.Layers = append(m.Layers, descriptor{MediaType: toOCILayer(d.MediaType), Digest: d.Digest, Size: d.Size})
	}
	if !changed {
		return image.ErrIncomplete
	}
	return packLayout(w, &image.Image{ID: partial.configID}, m, nil, nil)
}

// toOCILayer returns OCI's media type for a layer that may have Docker's.
func toOCILayer(mediaType string) string {
	for _, compression := range []string{"gzip", "zstd"} {
		if strings.HasSuffix(mediaType, compression) {
			return typeLayer + "+" + compression
		}
	}
	return typeLayer
}
