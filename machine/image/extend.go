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
	Created time.Time         // zero keeps the time of the base
}

// Extend makes an image without a name of a base that this engine has and a layer, and returns its ID. The
// same extension gives the same ID on every host. The engine gets the end of the archive only after the layer was
// verified. With an error, the ID is empty unless the engine may have the image.
func (m *Mover) Extend(ctx context.Context, e Extension) (id string, err error) {
	base, err := m.cfg.Backend.Image(ctx, e.Base)
	if err != nil {
		return "", err
	}
	im, err := extendImage(base, e)
	if err != nil {
		return "", fmt.Errorf("read the configuration of image %s: %w", short(base.ID), err)
	}
	missing, err := m.cfg.Backend.Missing(ctx, im)
	if err != nil {
		return "", err
	}
	top := im.Top()
	if !slices.Contains(missing, top) {
		missing = append(missing, top) // to know the digest of another user's layer is not enough to get it
	}
	return m.loadExtended(ctx, im, missing, e)
}

// loadExtended loads an image whose missing layers are in the extension or in its base. Its results are those of Extend.
func (m *Mover) loadExtended(ctx context.Context, im *Image, missing []Layer, e Extension) (id string, err error) {
	space, err := m.allow(ctx, im.ID, missing, disk.ForCode, e.Base)
	if err != nil {
		return "", err
	}
	defer space.release()
	archive, w := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		err := m.cfg.Backend.Pack(ctx, w, im, missing, func(l Layer, w io.Writer) error {
			if l.DiffID == e.DiffID {
				return copyVerified(w, e)
			}
			return m.copyLayer(ctx, w, e.Base, l)
		})
		w.CloseWithError(err)
		packed <- err
	}()
	err = space.load(ctx, archive)
	archive.CloseWithError(errArchiveClosed)
	switch failed := <-packed; {
	case errors.Is(failed, errArchiveClosed) && err != nil:
		return "", err
	case failed != nil:
		return "", failed
	case err != nil:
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

// extendImage returns the base with the extension. The rest of its configuration stays.
func extendImage(base *Image, e Extension) (*Image, error) {
	var top map[string]any
	in := json.NewDecoder(bytes.NewReader(base.Config))
	in.UseNumber()
	if err := in.Decode(&top); err != nil || top == nil {
		return nil, cmp.Or(err, errors.New("it is empty"))
	}
	labels := ensureObject(ensureObject(top, "config"), "Labels")
	for key, value := range e.Labels {
		labels[key] = value
	}
	setVariables(ensureObject(top, "config"), e.Env)
	if !e.Created.IsZero() {
		top["created"] = e.Created.UTC()
	}

	below := base.Layers
	if history, _ := top["history"].([]any); len(history) > 0 { // a history has a step for each layer, or none
		if last, _ := history[len(history)-1].(map[string]any); last["created_by"] == e.Step && len(below) > 0 {
			history, below = history[:len(history)-1], below[:len(below)-1]
		}
		top["history"] = append(history, map[string]any{"created": top["created"], "created_by": e.Step})
	}
	var diffIDs []string
	for _, l := range below {
		diffIDs = append(diffIDs, l.DiffID)
	}
	top["rootfs"] = map[string]any{"type": "layers", "diff_ids": append(diffIDs, e.DiffID)}
	text, err := json.Marshal(top)
	if err != nil {
		return nil, err
	}
	im, err := ParseConfig(text)
	if err != nil {
		return nil, err
	}
	copy(im.Layers, below)
	im.Layers[len(below)].Size = e.Size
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
