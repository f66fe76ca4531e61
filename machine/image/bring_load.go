package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"ddocker/internal/crash"
)

// transfer is one load of an image into this host's engine.
type transfer struct {
	*Mover
	flight *flight
	roster *roster
	image  *Image
	author string // the node that described the image

	// The following fields are used by one goroutine at a time: the packer's, or the one that
	// fills its flow.
	senders  []string        // nodes that sent bytes of the current layer
	verified map[string]bool // by DiffID
	err      error           // why a layer could not be fetched
}

// attempt asks a node to describe the image and loads its missing layers. After an error it
// removes what it loaded. The author is the node that gave the description.
func (m *Mover) attempt(f *flight, r *roster) (author string, err error) {
	author, im, err := m.describe(f.ctx, r)
	if err != nil {
		return author, err
	}
	endLoading, err := m.awaitSharedLayers(f, im)
	if err != nil {
		return author, err
	}
	defer endLoading()

	missing, space, err := m.allowMissing(f.ctx, im, f.purpose)
	if err != nil {
		return author, err
	}
	defer space.release()
	for _, l := range im.Layers {
		if slices.Contains(missing, l) {
			f.news.step(l.DiffID, StatusPending, l.Size)
		} else {
			f.news.step(l.DiffID, StatusExists, 0)
		}
	}
	if err := m.journal.write(record{ID: im.ID, Loading: true, Used: time.Now()}); err != nil {
		return author, fmt.Errorf("record the load of image %s: %w", short(im.ID), err)
	}
	m.cfg.Crash.At(crash.ImageNoted)
	t := &transfer{Mover: m, flight: f, roster: r, image: im, author: author, verified: map[string]bool{}}
	err = t.load(missing, space)
	if err == nil {
		err = m.check(f.ctx, im)
	}
	if err != nil {
		if left := m.scrap(f.ctx, im.ID, f.ctx.Err() != nil); left != nil {
			m.cfg.Logger.Warn("cannot clean up after a failed image load; will retry", "image", im.ID, "err", left)
		}
		return author, err
	}
	m.cfg.Crash.At(crash.ImageLoaded)
	for _, l := range missing {
		f.news.step(l.DiffID, StatusPulled, 0)
	}
	return author, nil
}

// load streams the missing layers into the engine. If a layer cannot be fetched, the archive
// breaks off, and the engine discards all of it.
func (t *transfer) load(missing []Layer, space *allowance) (err error) {
	ctx, cancel := context.WithCancel(t.flight.ctx)
	defer cancel()

	body := func(l Layer, w io.Writer) error { return t.layer(ctx, l, w) }
	if direct := t.beginDirectLoad(ctx, missing, space); direct != nil {
		defer func() { direct.end(t.flight.ctx, t.image, err == nil) }()
		if err := direct.addAll(ctx, t.image, missing, body); err != nil {
			return t.outcome(missing, err, nil)
		}
		body = nil
	}

	archive, w := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		err := t.cfg.Backend.Pack(ctx, w, t.image, missing, body)
		w.CloseWithError(err)
		packed <- err
	}()
	loadErr := space.load(ctx, archive)
	archive.CloseWithError(errArchiveClosed)
	cancel() // the engine has read enough, or failed: fetch no more layers
	packErr := <-packed
	return t.outcome(missing, loadErr, packErr)
}

// outcome returns the error that caused the others.
func (t *transfer) outcome(missing []Layer, loadErr, packErr error) error {
	closed := errors.Is(packErr, errArchiveClosed) || errors.Is(packErr, context.Canceled)
	switch {
	case t.flight.ctx.Err() != nil:
		return context.Cause(t.flight.ctx)
	case t.err != nil && !errors.Is(t.err, errArchiveClosed) && !errors.Is(t.err, context.Canceled):
		return t.err
	case packErr != nil && !closed:
		return fmt.Errorf("pack image %s for the engine: %w", short(t.image.ID), packErr)
	case loadErr != nil:
		return fmt.Errorf("load image %s: %w", short(t.image.ID), loadErr)
	}
	for _, l := range missing {
		if !t.verified[l.DiffID] {
			return fmt.Errorf("load image %s: the engine accepted it without layer %s", short(t.image.ID), short(l.DiffID))
		}
	}
	return nil
}

// check makes sure that the engine has the image with exactly its layers.
func (m *Mover) check(ctx context.Context, im *Image) error {
	got, err := m.diffIDs(ctx, im.ID)
	if err != nil {
		return fmt.Errorf("image %s was loaded, but the engine does not have it: %w", short(im.ID), err)
	}
	if !HasLayers(im, got) {
		return fmt.Errorf("image %s was loaded, but the engine reports other layers", short(im.ID))
	}
	return nil
}
