package apitest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"

	"ddocker/api/local"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/image"
	"ddocker/machine/image/store"
)

// images returns what carries images from and to the host's engine.
func (w *World) images(h *Host, room *disk.Room) (*image.Mover, *store.Library) {
	own := imageEngine{h.Docker}
	quiet := slog.New(slog.DiscardHandler)
	library := store.NewLibrary(store.LibraryConfig{Engine: own, Logger: quiet, Root: func(ctx context.Context) (store.Root, error) {
		return store.Root{Driver: "twin"}, nil
	}})
	return image.New(image.Config{
		Self: h.ID, Engine: own, Backend: library, Dir: w.TempDir(), Room: room, Logger: quiet,
		Peer: func(id string) http.RoundTripper { return signed{w.Peer(id), h.ID} },
		From: func(r *http.Request) string { return r.Header.Get("From-Node") },
		Remove: func(ctx context.Context, id string) error {
			_, err := h.Docker.RemoveImage(ctx, id, false)
			return unknown(err)
		},
	}), library
}

// signed adds the sender's ID to each request.
type signed struct {
	to   http.RoundTripper
	self string
}

func (s signed) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("From-Node", s.self)
	return s.to.RoundTrip(r)
}

// imageEngine is an engine as package image needs it.
type imageEngine struct{ *engine.Engine }

func (e imageEngine) Layers(ctx context.Context, ref string) (string, []string, int64, error) {
	id, diffIDs, size, err := e.ImageLayers(ctx, ref)
	return id, diffIDs, size, unknown(err)
}

func (e imageEngine) Load(ctx context.Context, archive io.Reader) error {
	return e.LoadImage(ctx, archive)
}

func (e imageEngine) Save(ctx context.Context, ref string) (io.ReadCloser, error) {
	archive, err := e.SaveImage(ctx, ref)
	return archive, unknown(err)
}

func (e imageEngine) List(ctx context.Context) (map[string][]string, error) {
	return e.ImageNames(ctx)
}

// unknown makes the error of a missing image match image.ErrNotFound.
func unknown(err error) error {
	if err != nil && engine.IsNotFound(err) {
		return fmt.Errorf("%w: %w", image.ErrNotFound, err)
	}
	return err
}

// SlowImages fetches no image until a test sends the result to Ended. If the caller gives up
// first, Bring itself sends that error to Ended.
type SlowImages struct {
	local.Images
	Ended chan error
}

// Bring waits for the result.
func (s SlowImages) Bring(ctx context.Context, _, _ string, _ disk.Purpose, _ func(image.Progress)) error {
	select {
	case err := <-s.Ended:
		return err
	case <-ctx.Done():
		s.Ended <- ctx.Err()
		return ctx.Err()
	}
}
