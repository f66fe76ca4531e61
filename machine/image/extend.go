package image

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"ddocker/machine/disk"
)

// ErrWrongLayer means that the content of an [Extension] does not have its size and digest.
var ErrWrongLayer = errors.New("the layer is incomplete, or does not have its digest")

// Extension is one more layer for an image. It replaces the top layer if that has the same Step.
type Extension struct {
	Base    string // the image's ID
	DiffID  string
	Size    int64
	Content io.Reader         // the layer as a tar without compression
	Step    string            // what the image's history says of the layer
	Labels  map[string]string // are added to those of the base
	Env     []string          // likewise, as NAME=VALUE
	Blanks  []string          // labels that become empty if the base has them
	Created time.Time         // zero keeps the time of the base
	Whole   *Whole            // unless it is nil, the layer has only the changes to this one
	// Replaces says that the base's top layer has the same Step, even if the base has no history that says so.
	Replaces bool
	// Prepare, unless it is nil, is called with the new image's ID before the load.
	Prepare func(ctx context.Context, id string) error
}

// Extend makes an image without a name of a base that this engine has and a layer, and returns its ID. The
// same extension gives the same ID on every host. The engine gets the end of the archive only after the layer was
// verified. With an error, the ID is empty unless the engine may have the image.
func (m *Mover) Extend(ctx context.Context, e Extension) (id string, err error) {
	base, err := m.cfg.Backend.Image(ctx, e.Base)
	if err != nil {
		return "", err
	}

	var whole []Layer
	if e.Whole != nil {
		found, err := m.findWhole(ctx, base, *e.Whole)
		if err != nil {
			return "", err
		}
		whole = append(whole, found)
	}
	im, err := extendImage(base, e, whole...)
	if err != nil {
		return "", fmt.Errorf("extend image %s: %w", short(base.ID), err)
	}
	if e.Prepare != nil {
		if err := e.Prepare(ctx, im.ID); err != nil {
			return "", err
		}
	}

	missing, err := m.cfg.Backend.Missing(ctx, im)
	if err != nil {
		return "", err
	}
	top := im.Top()
	if !slices.Contains(missing, top) {
		missing = append(missing, top) // to know the digest of another user's layer is not enough to get it
	}
	return m.loadMade(ctx, im, missing, e.Base, func(l Layer, w io.Writer) error {
		switch {
		case l.DiffID == e.DiffID:
			return copyVerified(w, e)
		case len(whole) > 0 && l.DiffID == whole[0].DiffID: // so far it is on another base
			return m.copyLayer(ctx, w, e.Whole.Image, whole[0])
		}
		return m.copyLayer(ctx, w, e.Base, l)
	})
}

// loadMade loads an image that is made on this host, of the image from and of the layers that body writes. Its results are those of Extend.
func (m *Mover) loadMade(ctx context.Context, im *Image, missing []Layer, from string, body func(Layer, io.Writer) error) (id string, err error) {
	space, err := m.allow(ctx, im.ID, missing, disk.ForCode, from)
	if err != nil {
		return "", err
	}
	defer space.release()

	isPacked := false
	err = space.feed(ctx, func(w io.Writer) error {
		err := m.cfg.Backend.Pack(ctx, w, im, missing, body)
		isPacked = err == nil
		return err
	})
	if !isPacked {
		return "", err
	} else if err != nil {
		return im.ID, err
	}
	return im.ID, m.check(ctx, im)
}

// copyVerified copies the content of the extension. The error wraps ErrWrongLayer if it is another.
func copyVerified(w io.Writer, e Extension) error {
	sum := digest.SHA256.Digester()
	_, err := io.CopyN(io.MultiWriter(w, sum.Hash()), e.Content, e.Size)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || err == nil && sum.Digest().String() != e.DiffID {
		return ErrWrongLayer
	}
	return err
}

// openerOf opens the layers of one of the engine's images by their DiffIDs, wherever another image has them.
func (m *Mover) openerOf(ctx context.Context, im *Image) OpenLayer {
	return func(l Layer) (io.ReadCloser, error) {
		if at := slices.IndexFunc(im.Layers, func(own Layer) bool { return own.DiffID == l.DiffID }); at >= 0 {
			l = im.Layers[at]
		}
		return m.cfg.Backend.Open(ctx, im.ID, l.Chain, 0)
	}
}

// copy writes a layer, and verifies it.
func (open OpenLayer) copy(l Layer, w io.Writer) error {
	content, err := open(l)
	if err != nil {
		return err
	}
	defer content.Close()
	return copyVerified(w, Extension{DiffID: l.DiffID, Size: l.Size, Content: content})
}

// copyLayer copies a layer of the engine's own, for an engine that loads only whole images.
func (m *Mover) copyLayer(ctx context.Context, w io.Writer, id string, l Layer) error {
	r, err := m.cfg.Backend.Open(ctx, id, l.Chain, 0)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = io.Copy(w, r)
	return err
}

// extendImage returns the base with the extension, and with the whole layer if the extension has changes. The rest of its
// configuration stays.
func extendImage(base *Image, e Extension, whole ...Layer) (*Image, error) {
	top, err := decodeConfig(base)
	if err != nil {
		return nil, err
	}
	labels := ensureObject(ensureObject(top, "config"), "Labels")
	delete(labels, LabelChanges)
	for _, key := range e.Blanks {
		if labels[key] != nil {
			labels[key] = ""
		}
	}
	for key, value := range e.Labels {
		labels[key] = value
	}
	setVariables(ensureObject(top, "config"), e.Env)
	if !e.Created.IsZero() {
		top["created"] = e.Created.UTC()
	}

	steps := []string{e.Step}
	if len(whole) > 0 {
		steps, labels[LabelChanges] = append(steps, stepChanges), e.DiffID
	}

	history, _ := top["history"].([]any) // it has a step for each layer, or none
	replaced := 0
	switch hasChanges := len(base.CodeLayers()) > 1; {
	case hasChanges && e.Step != StepCode:
		return nil, ErrHasChanges
	case hasChanges:
		replaced = 2
	case len(base.Layers) == 0:
	case len(history) == 0 && e.Replaces, len(history) > 0 && isStep(history[len(history)-1], e.Step):
		replaced = 1
	}

	if len(history) > 0 {
		history = history[:max(0, len(history)-replaced)]
		for _, step := range steps {
			history = append(history, map[string]any{"created": top["created"], "created_by": step})
		}
		top["history"] = history
	}
	return encodeConfig(top, slices.Concat(base.Layers[:len(base.Layers)-replaced], whole, []Layer{{DiffID: e.DiffID, Size: e.Size}}))
}

// isStep reports whether an entry of an image's history has this text.
func isStep(entry any, step string) bool {
	fields, _ := entry.(map[string]any)
	return fields["created_by"] == step
}

// decodeConfig returns an image's configuration with all its fields, and with its numbers as they are written.
func decodeConfig(im *Image) (top map[string]any, err error) {
	in := json.NewDecoder(bytes.NewReader(im.Config))
	in.UseNumber()
	if err := in.Decode(&top); err != nil || top == nil {
		return nil, fmt.Errorf("read its configuration: %w", cmp.Or(err, errors.New("it is empty")))
	}
	return top, nil
}

// encodeConfig returns the image of a configuration with other layers, which need no chains.
func encodeConfig(top map[string]any, layers []Layer) (*Image, error) {
	var diffIDs []string
	for _, l := range layers {
		diffIDs = append(diffIDs, l.DiffID)
	}
	top["rootfs"] = map[string]any{"type": "layers", "diff_ids": diffIDs}
	text, err := json.Marshal(top)
	if err != nil {
		return nil, err
	}

	im, err := ParseConfig(text)
	if err != nil {
		return nil, err
	}
	for i, l := range layers {
		im.Layers[i].Size = l.Size
	}
	return im, nil
}

// ensureObject returns a member of a JSON object, after it has made it an empty object unless it is one.
func ensureObject(parent map[string]any, key string) map[string]any {
	member, ok := parent[key].(map[string]any)
	if !ok {
		member = map[string]any{}
		parent[key] = member
	}
	return member
}

// setVariables adds variables to an image's "config", in place of those with the same names.
func setVariables(config map[string]any, variables []string) {
	for _, variable := range variables {
		name, _, _ := strings.Cut(variable, "=")
		all, _ := config["Env"].([]any)
		all = slices.DeleteFunc(all, func(old any) bool { return strings.HasPrefix(fmt.Sprint(old), name+"=") })
		config["Env"] = append(all, variable)
	}
}
