package store

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/moby/go-archive/compression"
	"github.com/opencontainers/go-digest"

	"ddocker/machine/image"
)

// Missing implements image.Backend. The engine has a layer if one of its images has a blob of it,
// whatever its compression.
func (c *Containerd) Missing(ctx context.Context, im *image.Image) ([]image.Layer, error) {
	held, err := c.held(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(im.Layers), func(l image.Layer) bool { _, ok := held[l.DiffID]; return ok }), nil
}

// held returns the blobs of all layers in the store, by DiffID.
func (c *Containerd) held(ctx context.Context) (map[string]descriptor, error) {
	images, err := c.engine.List(ctx)
	if err != nil {
		return nil, err
	}
	held := map[string]descriptor{}
	for id := range images {
		its, err := c.contents(ctx, id)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			continue // the image is incomplete, or was removed meanwhile
		}
		for i, d := range its.blobs {
			if _, isKnown := held[its.image.Layers[i].DiffID]; !isKnown && c.holds(d) {
				held[its.image.Layers[i].DiffID] = d
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastHeld = held
	return held, nil
}

// heldFor is held for an archive of the image. The last result serves if the store still has the blobs of
// all layers that the archive leaves out.
func (c *Containerd) heldFor(ctx context.Context, im *image.Image, missing []image.Layer) (map[string]descriptor, error) {
	c.mu.Lock()
	held := c.lastHeld
	c.mu.Unlock()
	if slices.ContainsFunc(im.Layers, func(l image.Layer) bool { return !slices.Contains(missing, l) && !c.holds(held[l.DiffID]) }) {
		return c.held(ctx)
	}
	return held, nil
}

// Pack implements image.Backend. It writes an OCI layout. For layers that are not in the archive,
// the manifest has the digests under which the store holds them. With any other digest,
// containerd would make an image that runs but cannot be saved. The file index.json comes last:
// without it nothing in the archive becomes an image.
func (c *Containerd) Pack(ctx context.Context, w io.Writer, im *image.Image, missing []image.Layer, body func(image.Layer, io.Writer) error) error {
	held, err := c.heldFor(ctx, im, missing)
	if err != nil {
		return err
	}
	m := plainManifest(im)
	for i, l := range im.Layers {
		if !slices.ContainsFunc(missing, func(gap image.Layer) bool { return gap.DiffID == l.DiffID }) {
			if m.Layers[i], err = c.asHeld(held, l); err != nil {
				return err
			}
		}
	}
	text, err := json.Marshal(m)
	if err == nil {
		err = packLayout(w, im, m, missing, body)
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	remember(c.packed, maxNames, im.ID, packed{digest.FromBytes(text).String(), time.Now()})
	return nil
}

// plainManifest returns the manifest of an image whose layers have no compression.
func plainManifest(im *image.Image) manifest {
	m := manifest{SchemaVersion: 2, MediaType: typeManifest, Config: &descriptor{MediaType: typeConfig, Digest: im.ID, Size: int64(len(im.Config))}}
	for _, l := range im.Layers {
		m.Layers = append(m.Layers, descriptor{MediaType: typeLayer, Digest: l.DiffID, Size: l.Size})
	}
	return m
}

// asHeld returns the descriptor of a layer in the store.
func (c *Containerd) asHeld(held map[string]descriptor, l image.Layer) (descriptor, error) {
	d, ok := held[l.DiffID]
	if !ok {
		return d, fmt.Errorf("layer %s is no longer in the engine's store", l.DiffID)
	}
	blob, err := c.open(d)
	if err != nil {
		return d, err
	}
	defer blob.Close()
	kinds := map[compression.Compression]string{compression.None: "", compression.Gzip: "+gzip", compression.Zstd: "+zstd"}
	kind, ok := kinds[blob.format]
	if !ok {
		return d, fmt.Errorf("layer %s has a compression that images may not have", l.DiffID)
	}
	return descriptor{MediaType: typeLayer + kind, Digest: d.Digest, Size: d.Size}, nil
}

// packLayout writes an OCI layout with the manifest and the missing layers. If im has no Config, the
// store must have it.
func packLayout(w io.Writer, im *image.Image, m manifest, missing []image.Layer, body func(image.Layer, io.Writer) error) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	id := digest.FromBytes(text)
	list, err := json.Marshal(index{SchemaVersion: 2, MediaType: typeIndex, Manifests: []descriptor{
		{MediaType: typeManifest, Digest: id.String(), Size: int64(len(text))},
	}})
	if err != nil {
		return err
	}
	blob := func(id string) string { return "blobs/sha256/" + strings.TrimPrefix(id, "sha256:") }
	p := packer{tar.NewWriter(w)}
	if err := p.layers(im, missing, func(l image.Layer) string { return blob(l.DiffID) }, body); err != nil {
		return err
	}
	if im.Config != nil {
		if err := p.put(blob(im.ID), im.Config); err != nil {
			return err
		}
	}
	return errors.Join(
		p.put(blob(id.String()), text),
		p.put("oci-layout", []byte(`{"imageLayoutVersion":"1.0.0"}`)),
		p.put("index.json", list),
		p.Close())
}
