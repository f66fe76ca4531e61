package store

import (
	"context"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/opencontainers/go-digest"

	"ddocker/machine/image"
)

func (c *Containerd) isPartial(ctx context.Context, engineID string) bool {
	its, err := c.contents(ctx, engineID)
	return err == nil && !c.whole(its)
}

// packWhole names the blobs that the engine's images have. A layer that none of them has may still lie
// in the store, for the build cache or an interrupted pull. Such a layer goes into the archive, because
// its file may belong to another client of containerd.
func (c *Containerd) packWhole(ctx context.Context, w io.Writer, engineID string) error {
	its, err := c.contents(ctx, engineID)
	if err != nil {
		return err
	}
	missing, err := c.Missing(ctx, its.image)
	if err != nil {
		return err
	}
	strays, err := c.findStrays(ctx, missing)
	if err != nil {
		return err
	}
	im := *its.image
	im.Layers, missing = slices.Clone(im.Layers), nil
	for i, l := range im.Layers {
		if d, stray := strays[l.DiffID]; stray {
			if im.Layers[i].Size, err = c.measure(ctx, d); err != nil {
				return err
			}
			missing = append(missing, im.Layers[i])
		}
	}
	return c.Pack(ctx, w, &im, missing, func(l image.Layer, w io.Writer) error {
		blob, err := c.open(strays[l.DiffID])
		if err != nil {
			return err
		}
		defer blob.Close()
		_, err = io.Copy(w, blob)
		return err
	})
}

// findStrays looks for the layers among the blobs that no image has, and returns them by DiffID. The
// error is image.ErrIncomplete if one of them is not there.
func (c *Containerd) findStrays(ctx context.Context, layers []image.Layer) (map[string]descriptor, error) {
	strays, wanted := map[string]descriptor{}, map[string]bool{}
	for _, l := range layers {
		path, _ := c.blob(l.DiffID) // ParseConfig has checked it
		if _, err := os.Stat(path); err == nil {
			strays[l.DiffID] = descriptor{Digest: l.DiffID}
		} else {
			wanted[l.DiffID] = true
		}
	}
	if len(wanted) == 0 {
		return strays, nil
	}
	files, err := os.ReadDir(c.blobs)
	if err != nil {
		return nil, err
	}
	known := c.knownLayers()
	for _, f := range files {
		d := descriptor{Digest: "sha256:" + f.Name()}
		diffID, ok := known[d.Digest]
		if !ok {
			diffID = c.hashStray(ctx, d)
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if wanted[diffID] {
			strays[diffID] = d
			if delete(wanted, diffID); len(wanted) == 0 {
				return strays, nil
			}
		}
	}
	return nil, image.ErrIncomplete
}

// knownLayers returns the DiffIDs of the blobs that were in a manifest or were hashed, by digest.
func (c *Containerd) knownLayers() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := maps.Clone(c.strays)
	for _, its := range c.images {
		for i, d := range its.blobs {
			known[d.Digest] = its.image.Layers[i].DiffID
		}
	}
	return known
}

// hashStray returns the digest of a compressed blob's content, or "" if it is not compressed or cannot
// be read.
func (c *Containerd) hashStray(ctx context.Context, d descriptor) string {
	blob, err := c.open(d)
	if err != nil {
		return ""
	}
	defer blob.Close()
	if blob.plain == nil {
		return ""
	}
	sum := digest.SHA256.Digester()
	blob.Reader = io.TeeReader(blob.Reader, sum.Hash())
	size, err := blob.skip(ctx, -1)
	if err != nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	remember(c.sizes, maxSizes, d.Digest, size)
	remember(c.strays, maxSizes, d.Digest, sum.Digest().String())
	return sum.Digest().String()
}
