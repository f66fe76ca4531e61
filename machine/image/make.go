package image

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/opencontainers/go-digest"

	"ddocker/internal/crash"
	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

// Draft is an image whose top layer has not been read yet, and so has no digest.
type Draft struct {
	Base string // the ID of an image of this engine
	Size int64  // of the layer
	// Write writes the layer as a tar without compression.
	Write func(io.Writer) error
	// Configure returns the configuration of the image, which has the base's layers and the new one.
	Configure func(base *Image, diffID string) ([]byte, error)
	// Keep gives the image a name. If it fails, an image without a name is removed.
	Keep func(ctx context.Context, id string) error
}

// Configure is [Draft.Configure] for an extension whose own DiffID is not known yet.
func (e Extension) Configure(base *Image, diffID string) ([]byte, error) {
	e.DiffID = diffID
	im, err := extendImage(base, e)
	if err != nil {
		return nil, err
	}
	return im.Config, nil
}

// Make loads a draft into the engine, and returns the image's ID. The layer is read once, and goes straight to the engine, which
// needs only its size in advance. If the agent dies before Keep has succeeded, the next one removes the image.
func (m *Mover) Make(ctx context.Context, d Draft) (id string, err error) {
	base, err := m.cfg.Backend.Image(ctx, d.Base)
	if err != nil {
		return "", err
	}
	missing, err := m.cfg.Backend.Missing(ctx, base) // some engines load only whole images
	if err != nil {
		return "", err
	}

	// An engine refuses two loads at once that have a file of the same name.
	k := &maker{Mover: m, draft: d, base: base, missing: missing, top: Layer{Size: d.Size, File: rand.Text() + ".tar"}}
	space, err := m.allow(ctx, k.top.File, append([]Layer{k.top}, missing...), disk.ForCode, d.Base)
	if err != nil {
		return "", err
	}
	defer space.release()

	if direct := m.beginDirectLoad(ctx, []Layer{k.top}, space); direct != nil {
		err = k.loadDirectly(ctx, direct)
		direct.end(ctx, k.image, err == nil)
	} else {
		err = space.feed(ctx, func(w io.Writer) error { return k.pack(ctx, w) })
	}
	if k.flight == nil {
		return "", err
	}
	defer m.land(k.flight)
	return k.image.ID, k.finish(ctx, err)
}

// maker is one call of Make.
type maker struct {
	*Mover
	draft   Draft
	base    *Image
	missing []Layer // of the base
	top     Layer

	// These are set when the layer has been read.
	image  *Image
	flight *flight
}

// loadDirectly puts the layers into containerd's store, and gives the engine the rest.
func (k *maker) loadDirectly(ctx context.Context, direct *directLoad) error {
	if err := direct.addAll(ctx, k.base, k.missing, k.copyFromBase(ctx)); err != nil {
		return err
	}
	if err := direct.add(ctx, k.base.parentOf(k.top), k.writeTop); err != nil {
		return err
	}
	return direct.space.feed(ctx, func(w io.Writer) error { return k.packRest(ctx, w, nil) })
}

// pack writes an archive that begins with the new layer.
func (k *maker) pack(ctx context.Context, w io.Writer) error {
	archive := tar.NewWriter(w)
	if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: k.top.File, Mode: 0o444, Size: k.top.Size}); err != nil {
		return err
	}

	_, err := k.writeTop(archive)
	if err == nil {
		err = archive.Flush()
	}
	if err != nil {
		return err
	}
	return k.packRest(ctx, w, k.copyFromBase(ctx))
}

func (k *maker) copyFromBase(ctx context.Context) func(Layer, io.Writer) error {
	return func(l Layer, w io.Writer) error { return k.copyLayer(ctx, w, k.base.ID, l) }
}

// packRest writes what makes an image of the new layer, after it has recorded the load.
func (k *maker) packRest(ctx context.Context, w io.Writer, body func(Layer, io.Writer) error) error {
	config, err := k.draft.Configure(k.base, k.top.DiffID)
	if err == nil {
		k.image, err = ParseConfig(config)
	}
	if err != nil {
		return fmt.Errorf("read the configuration of image %s: %w", short(k.base.ID), err)
	}
	k.top.Chain = k.image.Top().Chain
	copy(k.image.Layers, k.base.Layers)
	k.image.Layers[len(k.image.Layers)-1] = k.top

	if k.flight = k.occupy(k.image.ID); k.flight == nil {
		return fmt.Errorf("image %s is being loaded already, or the agent is stopping", short(k.image.ID))
	}
	if err := k.journal.write(record{ID: k.image.ID, Loading: true, Used: time.Now()}); err != nil {
		return fmt.Errorf("record the load of image %s: %w", short(k.image.ID), err)
	}
	k.cfg.Crash.At(crash.ImageNoted)

	return k.cfg.Backend.Pack(ctx, w, k.image, append(k.missing, k.top), body)
}

// writeTop writes the new layer, and finds its digest.
func (k *maker) writeTop(w io.Writer) (diffID string, err error) {
	sum := digest.SHA256.Digester()
	size, err := tree.CountBytes(func(counter io.Writer) error {
		layer := bufio.NewWriterSize(io.MultiWriter(counter, sum.Hash(), w), chunkSize)
		if err := k.draft.Write(layer); err != nil {
			return err
		}
		return layer.Flush()
	})
	k.cfg.Crash.At(crash.ImageComing)

	if errors.Is(err, tar.ErrWriteTooLong) || err == nil && size != k.top.Size {
		return "", errors.New("the files have changed while they were read")
	}
	k.top.DiffID = sum.Digest().String()
	return k.top.DiffID, err
}

// finish keeps the image, or removes it after an error.
func (k *maker) finish(ctx context.Context, err error) error {
	if err == nil {
		err = k.check(ctx, k.image)
	}
	if err == nil {
		k.cfg.Crash.At(crash.ImageLoaded)
		err = k.draft.Keep(ctx, k.image.ID)
	}
	if err == nil {
		// The image was made here, so it is no copy.
		return k.journal.forget(k.image.ID)
	}

	if left := k.scrap(ctx, k.image.ID, true); left != nil {
		k.cfg.Logger.Warn("cannot clean up after a failed image load; will retry", "image", k.image.ID, "err", left)
	}
	return err
}
