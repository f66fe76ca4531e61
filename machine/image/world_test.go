package image_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"testing"

	"ddocker/machine/image"
	"ddocker/machine/image/imagetest"
)

const mib = 1 << 20

// world is a set of hosts with images, connected by a network in memory.
type world struct {
	t     *testing.T
	net   *imagetest.Net
	hosts map[string]*host
}

// host is one host of a world.
type host struct {
	*imagetest.Store
	name  string
	mover *image.Mover
	dir   string
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, net: imagetest.NewNet(), hosts: map[string]*host{}}
	t.Cleanup(w.net.Close)
	return w
}

// host adds a host. Each change may modify its configuration before the Mover is created.
func (w *world) host(name string, changes ...func(*image.Config)) *host {
	h := &host{Store: imagetest.NewStore(), name: name, dir: w.t.TempDir()}
	w.start(h, changes...)
	return h
}

// start starts a new agent on a host, with the journal that the previous one left.
func (w *world) start(h *host, changes ...func(*image.Config)) {
	cfg := image.Config{
		Engine: h.Store, Backend: h.Store, Remove: h.Remove, Dir: h.dir,
		Self: h.name, Peer: w.net.Peer(h.name), From: imagetest.From,
		Logger: slog.New(slog.DiscardHandler),
	}
	for _, change := range changes {
		change(&cfg)
	}
	h.mover = image.New(cfg)
	w.hosts[h.name] = h
	w.net.Join(h.name, h.mover.Handler())
}

// serve adds a node whose requests h answers.
func (w *world) serve(name string, h http.HandlerFunc) { w.net.Join(name, h) }

// want returns a Want for an image from these hosts, which names the image "kept".
func (h *host) want(id string, holders ...string) image.Request {
	return image.Request{
		ID: id, Holders: func() []string { return holders },
		Keep: func(context.Context) error { return h.Tag(id, "kept") },
	}
}

// has fails the test unless the host has the image with these layers and with its name.
func (w *world) has(h *host, id string, layers ...[]byte) {
	w.t.Helper()
	im, err := h.Image(context.Background(), id)
	if err != nil {
		w.t.Fatalf("%s: %v", h.name, err)
	}
	for i, l := range im.Layers {
		body, err := h.Open(context.Background(), id, l.Chain, 0)
		if err != nil {
			w.t.Fatalf("%s: %v", h.name, err)
		}
		if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, layers[i]) {
			w.t.Errorf("%s: layer %d is not the original (%v)", h.name, i, err)
		}
	}
	if tags, _ := h.List(context.Background()); !slices.Contains(tags[id], "kept") {
		w.t.Errorf("%s: the image has the names %q", h.name, tags[id])
	}
	if copies := h.mover.Copies(); !slices.ContainsFunc(copies, func(c image.Copy) bool { return c.ID == id }) {
		w.t.Errorf("%s: the image is not among the copies %v", h.name, copies)
	}
}

// bare fails the test if an engine has any image or layer. The journal may still have records of
// loads that the engine could finish.
func (w *world) bare(h *host) {
	w.t.Helper()
	if images, layers := h.Counts(); images+layers > 0 {
		w.t.Errorf("%s: %d images and %d layers are left", h.name, images, layers)
	}
}

// empty fails the test if anything is left on a host, including records in the journal.
func (w *world) empty(h *host) {
	w.t.Helper()
	w.bare(h)
	if files, err := os.ReadDir(h.dir); err != nil && !errors.Is(err, os.ErrNotExist) || len(files) > 0 {
		w.t.Errorf("%s: the journal has %v (%v)", h.name, files, err)
	}
}

// noise returns n bytes that depend on the seed, and cannot be compressed.
func noise(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

// engine is a store with another Load.
type engine struct {
	*imagetest.Store
	load func(ctx context.Context, archive io.Reader) error
}

func (e engine) Load(ctx context.Context, archive io.Reader) error { return e.load(ctx, archive) }
