package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
)

const (
	// maxDescription is the largest description of an image that is read, in bytes.
	maxDescription = 16 << 20
	// maxLayers is the largest number of layers in an image. Docker creates at most 127.
	maxLayers = 160
	// maxLayer is the largest size that a node may report for a layer, in bytes. Sums of such
	// sizes do not overflow.
	maxLayer = 1 << 46
)

// describe asks one holder after another for the image's description, until one answers with a
// valid one.
func (m *Mover) describe(ctx context.Context, r *roster) (author string, im *Image, err error) {
	for {
		node, err := r.next()
		if err != nil {
			return "", nil, err
		}
		im, err := m.description(ctx, node, r)
		if err == nil {
			r.good(node)
			return node, im, nil
		}
		if ctx.Err() != nil {
			return "", nil, context.Cause(ctx)
		}
		r.fail(node, 0, err)
	}
}

// description returns one node's description of an image.
func (m *Mover) description(ctx context.Context, node string, r *roster) (*Image, error) {
	q := question{path: "/rpc/image/" + r.id, silence: stallTimeout}
	if r.needsSizes {
		q.path += "?measure=1"
	}
	a, err := m.get(ctx, node, q)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	if a.StatusCode != 200 {
		return nil, a.refusal()
	}
	text, err := io.ReadAll(io.LimitReader(a, maxDescription+1))
	if err != nil {
		return nil, fmt.Errorf("read its description: %w", err)
	}
	if len(text) > maxDescription {
		return nil, falsehood("its description of the image is longer than %d bytes", maxDescription)
	}
	told := &Image{}
	if err := json.Unmarshal(text, told); err != nil {
		return nil, falsehood("its description of the image is damaged: %v", err)
	}
	r.hasGuess = told.IsGuessed
	return believe(r.id, told)
}

// believe checks a description and returns the image. Only the sizes of the layers are not proven
// yet: they are checked when the layers arrive.
func believe(id string, told *Image) (*Image, error) {
	if len(told.Config) > MaxConfigSize {
		return nil, falsehood("the configuration is longer than %d bytes", MaxConfigSize)
	}
	if sum := sha256.Sum256(told.Config); told.ID != id || digestOf(sum[:]) != id {
		return nil, falsehood("the configuration does not match the image ID")
	}
	im, err := ParseConfig(told.Config)
	if err != nil {
		return nil, falsehood("%v", err)
	}
	if len(im.Layers) > maxLayers || len(told.Layers) != len(im.Layers) {
		return nil, falsehood("it lists %d layers, the configuration %d; the limit is %d", len(told.Layers), len(im.Layers), maxLayers)
	}
	for i, l := range told.Layers {
		if l.DiffID != im.Layers[i].DiffID || l.Size < 0 || l.Size > maxLayer {
			return nil, falsehood("layer %d has the impossible digest %.80q or size %d", i+1, l.DiffID, l.Size)
		}
		im.Layers[i].Size = l.Size
	}
	im.NeedsSave = told.NeedsSave
	return im, nil
}

// isDigest reports whether s is a digest that can name an image or a layer.
func isDigest(s string) bool {
	_, err := SHA256Hex(s)
	return err == nil
}

// digestOf formats a SHA-256 sum as a digest.
func digestOf(sum []byte) string { return "sha256:" + hex.EncodeToString(sum) }
