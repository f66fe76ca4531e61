package agent

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"

	"ddocker/agent/link"
	"ddocker/machine/engine"
	"ddocker/machine/image"
	"ddocker/machine/image/store"
)

// dirImages is the directory in which the agent records the images that it is loading or has
// copied.
const dirImages = "images"

// dirCommits is the CommitDir of the node.
const dirCommits = "commits"

// buildImages builds the parts that copy images between this engine and others.
func (a *agent) buildImages() {
	own := imageEngine{a.engine}
	a.library = store.NewLibrary(store.LibraryConfig{Engine: own, Root: own.root, Logger: a.Cfg.Logger})
	a.mover = image.New(image.Config{
		Self: a.ID.NodeID(), Engine: own, Backend: a.library, Dir: filepath.Join(a.Cfg.DataDir, dirImages),
		Peer:           func(id string) http.RoundTripper { return link.NodeTransport{Transport: a.Transport, ID: id} },
		From:           func(r *http.Request) string { return link.CallerNode(r.Context()) },
		Room:           a.room,
		Remove:         own.remove,
		Restore:        func(ctx context.Context, id string) error { return a.node.Images.RestoreCode(ctx, id) },
		OpenLayerStore: own.openLayerStore,
		Logger:         a.Cfg.Logger,
		Crash:          a.Cfg.Crash,
	})
}

// imageEngine is this host's engine as package image needs it.
type imageEngine struct{ *engine.Engine }

// Layers returns an image's ID, its layers and its size.
func (e imageEngine) Layers(ctx context.Context, ref string) (id string, diffIDs []string, size int64, err error) {
	id, diffIDs, size, err = e.ImageLayers(ctx, ref)
	return id, diffIDs, size, asUnknownImage(err)
}

// Load loads the images of an archive into the engine.
func (e imageEngine) Load(ctx context.Context, archive io.Reader) error {
	return e.LoadImage(ctx, archive)
}

// Save returns an archive with an image of the engine.
func (e imageEngine) Save(ctx context.Context, ref string) (io.ReadCloser, error) {
	archive, err := e.SaveImage(ctx, ref)
	return archive, asUnknownImage(err)
}

// List returns the names of all images in the engine, by ID.
func (e imageEngine) List(ctx context.Context) (map[string][]string, error) {
	return e.ImageNames(ctx)
}

func (e imageEngine) remove(ctx context.Context, id string) error {
	_, err := e.RemoveImage(ctx, id, false)
	if engine.HasChildren(err) {
		return nil
	}
	return asUnknownImage(err)
}

func (e imageEngine) openLayerStore(ctx context.Context) (image.LayerStore, error) {
	layers, err := e.OpenLayerStore(ctx)
	if err != nil {
		return nil, err
	}
	return layers, nil
}

func asUnknownImage(err error) error {
	if err != nil && engine.IsNotFound(err) {
		return fmt.Errorf("%w: %w", image.ErrNotFound, err)
	}
	return err
}

func (e imageEngine) root(ctx context.Context) (store.Root, error) {
	r, err := e.Root(ctx)
	if err != nil {
		return store.Root{}, err
	}
	if !r.Local {
		r.Dir = "" // the directory is on another machine
	}
	return store.Root{Dir: r.Dir, Driver: r.Driver, Containerd: r.Containerd}, nil
}
