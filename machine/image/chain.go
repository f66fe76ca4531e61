package image

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/opencontainers/go-digest"
)

// MaxConfigSize is the largest size of an image's configuration, and of the other JSON documents in
// an archive or a store, in bytes. Registry clients have the same limit.
const MaxConfigSize = 4 << 20

// ChainID returns the digest of a layer and all layers below it (OCI's ChainID). parent is the
// chain of the layer below, empty for the lowest layer. diffID is the layer's own digest.
func ChainID(parent, diffID string) string {
	if parent == "" {
		return diffID
	}
	return digest.FromString(parent + " " + diffID).String()
}

// LayersOf returns the layers with these DiffIDs, bottom first, without their sizes.
func LayersOf(diffIDs []string) []Layer {
	layers := make([]Layer, len(diffIDs))
	chain := ""
	for i, id := range diffIDs {
		chain = ChainID(chain, id)
		layers[i] = Layer{DiffID: id, Chain: chain}
	}
	return layers
}

// HasLayers reports whether an image has exactly these layers.
func HasLayers(im *Image, diffIDs []string) bool {
	return slices.EqualFunc(im.Layers, diffIDs, func(l Layer, id string) bool { return l.DiffID == id })
}

// SHA256Hex returns the 64 hexadecimal digits of a SHA-256 digest. They are safe as a file name.
func SHA256Hex(id string) (string, error) {
	d, err := digest.Parse(id)
	if err != nil || d.Algorithm() != digest.SHA256 {
		return "", fmt.Errorf("%q is not a SHA-256 digest", id)
	}
	return d.Encoded(), nil
}

// ParseConfig returns the image that a configuration describes, without the sizes of its layers.
func ParseConfig(config []byte) (*Image, error) {
	var c struct {
		RootFS struct {
			DiffIDs []string `json:"diff_ids"`
		} `json:"rootfs"`
	}
	id := digest.FromBytes(config).String()
	if err := json.Unmarshal(config, &c); err != nil {
		return nil, fmt.Errorf("read the configuration of image %s: %w", id, err)
	}
	for _, diffID := range c.RootFS.DiffIDs {
		if _, err := SHA256Hex(diffID); err != nil {
			return nil, fmt.Errorf("read the configuration of image %s: %w", id, err)
		}
	}
	return &Image{ID: id, Config: config, Layers: LayersOf(c.RootFS.DiffIDs)}, nil
}
