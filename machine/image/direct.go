package image

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"ddocker/machine/files/tree"
)

// An engine stores a whole archive before it unpacks the first layer, and keeps what it has got of a broken one for hours. So large
// layers go to containerd's store directly, where they are unpacked while they arrive. The engine's load then has only the
// configuration. Whatever could not be unpacked here, the engine unpacks as usual.

const (
	// smallLoad is the most bytes that an engine loads in about the time that the calls to containerd would take.
	smallLoad = 16 << 20
	// emptyLayer is the DiffID of the layer that BuildKit makes for each step that changes no file.
	emptyLayer = "sha256:5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef"
)

// LayerStore is containerd's store for the time of one load: see [engine.LayerStore].
type LayerStore interface {
	WriteBlob(ctx context.Context, blob io.Reader) error
	Prepare(ctx context.Context, parent string) (dir string, err error)
	Commit(ctx context.Context, chain string) error
	Discard(ctx context.Context) error
	Keep(ctx context.Context, configID, chain string) error
	Close(ctx context.Context, wait bool) error
}

// directLoad puts the layers of one image into a LayerStore.
type directLoad struct {
	*Mover
	store LayerStore
	space *allowance
	// isStuck says that a layer was not unpacked, so that those above it cannot be either.
	isStuck bool
}

// beginDirectLoad returns nil if the layers have to go through the engine. Otherwise the caller must call end.
func (m *Mover) beginDirectLoad(ctx context.Context, layers []Layer, space *allowance) *directLoad {
	var bytes int64
	for _, l := range layers {
		bytes += l.Size
	}
	if bytes <= smallLoad || m.cfg.OpenLayerStore == nil {
		return nil
	}

	store, err := m.cfg.OpenLayerStore(ctx)
	if err != nil {
		m.cfg.Logger.Debug("an image goes through the engine's load", "why", err)
		return nil
	}
	return &directLoad{Mover: m, store: store, space: space}
}

// addAll adds the missing layers of an image. Write must verify each.
func (d *directLoad) addAll(ctx context.Context, im *Image, missing []Layer, write func(Layer, io.Writer) error) error {
	for _, l := range im.InOrder(missing) {
		err := d.add(ctx, im.parentOf(l), func(w io.Writer) (string, error) { return l.DiffID, write(l, w) })
		if err != nil {
			return err
		}

		// Such a layer is seldom missing, but those above it need its chain.
		for _, next := range im.Layers[slices.Index(im.Layers, l)+1:] {
			if next.DiffID != emptyLayer || slices.Contains(im.InOrder(missing), next) {
				break
			}
			d.unpack(ctx, im.parentOf(next), strings.NewReader(""))(next.DiffID)
		}
	}
	return nil
}

// add stores and unpacks a layer that lies on the parent's chain. Write returns its DiffID.
func (d *directLoad) add(ctx context.Context, parent string, write func(io.Writer) (diffID string, err error)) error {
	blob, toBlob := newBufferedPipe()
	stored := make(chan error, 1)
	go func() {
		stored <- d.space.watch(ctx, blob, d.store.WriteBlob)
		blob.Close()
	}()

	files, toFiles := newBufferedPipe()
	unpacked := make(chan func(diffID string), 1)
	go func() {
		unpacked <- d.unpack(ctx, parent, files)
		_, _ = io.Copy(io.Discard, files) // the writer must get to its end, and knows its own error
		files.Close()
	}()

	diffID, err := write(io.MultiWriter(toBlob, toFiles))
	toBlob.CloseWithError(err)
	toFiles.CloseWithError(err)

	commit := <-unpacked
	if err = firstCause(err, <-stored); err == nil {
		commit(diffID)
	}
	return err
}

// unpack unpacks a layer. The result makes that known to the store, once the layer is verified.
func (d *directLoad) unpack(ctx context.Context, parent string, layer io.Reader) (commit func(diffID string)) {
	if d.isStuck {
		return func(string) {}
	}

	dir, err := d.store.Prepare(ctx, parent)
	if err == nil {
		err = tree.UnpackLayer(dir, layer, parent == "")
	}

	return func(diffID string) {
		if err == nil {
			err = d.store.Commit(ctx, ChainID(parent, diffID))
		}
		if d.isStuck = err != nil; !d.isStuck {
			return
		}

		if dir != "" {
			err = errors.Join(err, d.store.Discard(ctx))
		}
		d.cfg.Logger.Info("the engine will unpack the rest of an image, which is slower", "why", err)
	}
}

// end gives the layers to the image if that is loaded, and else removes them.
func (d *directLoad) end(ctx context.Context, im *Image, isLoaded bool) {
	ctx, cancel := undoContext(ctx)
	defer cancel()

	// If this fails, the engine unpacks the layers again for the first container.
	var err error
	if isLoaded {
		err = d.store.Keep(ctx, im.ID, im.Top().Chain)
	}
	if err = errors.Join(err, d.store.Close(ctx, !isLoaded)); err != nil {
		d.cfg.Logger.Warn("cannot hand the layers of an image over to the engine", "err", err)
	}
}

// parentOf returns the chain of the layer below one of the image's, or "". A new layer lies on the top one.
func (im *Image) parentOf(l Layer) (chain string) {
	for _, below := range im.Layers {
		if below.Chain == l.Chain {
			break
		}
		chain = below.Chain
	}
	return chain
}
