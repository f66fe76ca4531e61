package image

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"
)

// Recipe makes an image of what this host has, without a transfer.
type Recipe struct {
	Image *Image
	// From is the ID of an image of this engine that has the layers. Its [Image.CodeLayers] may come from OpenCode instead.
	From     string
	OpenCode OpenLayer
}

// BaseOf returns an image that has all layers of another but those of its code, and none of its settings. Extensions of one
// image have the same base on all hosts. The ledger stores its ID, so the result must be the same in every release.
func BaseOf(im *Image) (*Image, error) {
	var config struct {
		Architecture string `json:"architecture"`
		Variant      string `json:"variant,omitempty"`
		OS           string `json:"os"`
		Created      string `json:"created,omitempty"`
		RootFS       struct {
			Type    string   `json:"type"`
			DiffIDs []string `json:"diff_ids"`
		} `json:"rootfs"`
		Config struct{} `json:"config"`
	}
	if err := json.Unmarshal(im.Config, &config); err != nil {
		return nil, fmt.Errorf("read the configuration of image %s: %w", short(im.ID), err)
	}
	config.RootFS.DiffIDs = config.RootFS.DiffIDs[:len(im.Layers)-len(im.CodeLayers())]

	text, err := json.Marshal(config)
	if err != nil {
		return nil, err
	}
	base, err := ParseConfig(text)
	if err != nil {
		return nil, err
	}
	copy(base.Layers, im.Layers)
	return base, nil
}

// Top returns the top layer of an image that has layers.
func (im *Image) Top() Layer { return im.Layers[len(im.Layers)-1] }

// CopyLayer writes a layer of an image that this engine has, and verifies it.
func (m *Mover) CopyLayer(ctx context.Context, w io.Writer, im *Image, l Layer) error {
	return m.openerOf(ctx, im).copy(l, w)
}

// restore loads the image of a recipe. The next sweep removes what a failure leaves.
func (m *Mover) restore(ctx context.Context, r *Recipe) error {
	missing, err := m.cfg.Backend.Missing(ctx, r.Image)
	if err != nil {
		return err
	}

	if err := m.journal.write(record{ID: r.Image.ID, Loading: true, Used: time.Now()}); err != nil {
		return fmt.Errorf("record the load of image %s: %w", short(r.Image.ID), err)
	}
	_, err = m.loadMade(ctx, r.Image, missing, r.From, func(l Layer, w io.Writer) error {
		if r.OpenCode != nil && slices.Contains(r.Image.CodeLayers(), l) {
			return r.OpenCode.copy(l, w)
		}
		return m.copyLayer(ctx, w, r.From, l)
	})
	return err
}
