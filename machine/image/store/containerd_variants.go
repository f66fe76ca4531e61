package store

import (
	"bytes"
	"context"
	"fmt"
)

// An index may hold an image for several platforms. It stands for one of them: see [Containerd.ofIndex]. The
// others are variants, which the engine does not list.

// findVariant looks for a whole image in the indexes that were read before.
func (c *Containerd) findVariant(configID string) (_ contents, ok bool) {
	for _, id := range c.known(func(its contents) bool { return its.member != "" }) {
		index, _ := c.manifest(id) // one that was removed meanwhile has no manifests
		for _, d := range index.Manifests {
			m, err := c.manifest(d.Digest)
			if err != nil || m.Config == nil || m.Config.Digest != configID {
				continue
			}
			if its, err := c.ofManifest(m); err == nil && c.whole(its) {
				return its, true
			}
		}
	}
	return contents{}, false
}

// separate makes a variant an image of the engine, without a name, and returns the engine's ID of it. No layer
// is copied.
func (c *Containerd) separate(ctx context.Context, its contents) (engineID string, err error) {
	m := manifest{SchemaVersion: 2, MediaType: typeManifest, Config: &descriptor{
		MediaType: typeConfig, Digest: its.image.ID, Size: int64(len(its.image.Config)),
	}}
	for _, d := range its.blobs {
		m.Layers = append(m.Layers, descriptor{MediaType: toOCILayer(d.MediaType), Digest: d.Digest, Size: d.Size})
	}
	var archive bytes.Buffer
	if err = packLayout(&archive, its.image, m, nil, nil); err == nil {
		err = c.engine.Load(ctx, &archive)
	}
	if err != nil {
		return "", fmt.Errorf("separate image %s from its other platforms: %w", its.image.ID, err)
	}
	return c.EngineID(ctx, its.image.ID)
}
