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
	"ddocker/internal/durable"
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
	if err == nil {
		err = m.check(ctx, k.image)
	}
	return k.image.ID, m.endMaking(ctx, k.flight, err, d.Keep)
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
	if err := direct.addAll(ctx, k.base, k.missing, k.openerOf(ctx, k.base).copy); err != nil {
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
	return k.packRest(ctx, w, k.openerOf(ctx, k.base).copy)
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

	if k.flight, err = k.beginMaking(k.image.ID); err != nil {
		return err
	}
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

// beginMaking records the load of an image that is made on this host. Unless it fails, the caller must call endMaking.
func (m *Mover) beginMaking(id string) (*flight, error) {
	f := m.occupy(id)
	if f == nil {
		return nil, fmt.Errorf("image %s is being loaded already, or the agent is stopping: try again", short(id))
	}

	if err := m.journal.write(record{ID: id, Loading: true, Used: time.Now()}); err != nil {
		m.land(f)
		return nil, fmt.Errorf("record the load of image %s: %w", short(id), err)
	}
	m.cfg.Crash.At(crash.ImageNoted)
	return f, nil
}

// endMaking keeps the image, or removes it if its load has ended with an error.
func (m *Mover) endMaking(ctx context.Context, f *flight, err error, keep func(ctx context.Context, id string) error) error {
	defer m.land(f)

	if err == nil {
		m.cfg.Crash.At(crash.ImageLoaded)
		err = keep(ctx, f.id)
	}
	if err == nil {
		// The image is no copy. If its record came back after a power failure, one without a name would be removed.
		return errors.Join(m.journal.forget(f.id), durable.Sync(m.cfg.Dir))
	}

	if left := m.scrap(ctx, f.id, true); left != nil {
		m.cfg.Logger.Warn("cannot clean up after a failed image load; will retry", "image", f.id, "err", left)
	}
	return err
}
