package image

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"github.com/opencontainers/go-digest"
)

// Flat names an image that must not keep its layer of changes.
type Flat struct {
	ID      string
	Changes string            // the DiffID of that layer; an image without it stays as it is
	Labels  map[string]string // are set, or removed if they are empty
	Name    string            // for [Mover.SaveFlat]; it may be empty
}

// Flatten makes an image without a name, in which the two layers of a submitted directory are one. It has nothing of what the
// changes have replaced. The results are those of [Mover.Extend].
func (m *Mover) Flatten(ctx context.Context, f Flat) (id string, err error) {
	im, body, err := m.flatten(ctx, f)
	if err != nil {
		return "", err
	}
	missing, err := m.cfg.Backend.Missing(ctx, im)
	if err != nil {
		return "", err
	}
	return m.loadMade(ctx, im, missing, f.ID, body)
}

// flatten returns the image of Flatten, and what writes its layers.
func (m *Mover) flatten(ctx context.Context, f Flat) (*Image, func(Layer, io.Writer) error, error) {
	was, err := m.cfg.Backend.Image(ctx, f.ID)
	if err != nil {
		return nil, nil, err
	}
	open := m.openerOf(ctx, was)
	at := slices.IndexFunc(was.Layers, func(l Layer) bool { return l.DiffID == f.Changes })
	if at < 1 {
		return was, open.copy, nil
	}

	// An archive has the size of a file ahead of its content, so the layers are merged twice.
	sum, size := digest.SHA256.Digester(), new(byteCount)
	writeMerged := func(w io.Writer) error { return merge(w, was.Layers[at-1], was.Layers[at], open) }
	if err := writeMerged(io.MultiWriter(sum.Hash(), size)); err != nil {
		return nil, nil, err
	}
	merged := Layer{DiffID: sum.Digest().String(), Size: int64(*size)}

	top, err := decodeConfig(was)
	if err != nil {
		return nil, nil, err
	}
	labels := ensureObject(ensureObject(top, "config"), "Labels")
	delete(labels, LabelChanges)
	for key, value := range f.Labels {
		labels[key] = value
		if value == "" {
			delete(labels, key)
		}
	}
	if history, _ := top["history"].([]any); len(history) > 0 {
		top["history"] = slices.DeleteFunc(history, func(step any) bool { return isStep(step, stepChanges) })
	}

	im, err := encodeConfig(top, slices.Replace(slices.Clone(was.Layers), at-1, at+1, merged))
	return im, func(l Layer, w io.Writer) error {
		if l.DiffID == merged.DiffID {
			return writeMerged(w)
		}
		return open.copy(l, w)
	}, err
}

// byteCount counts what is written to it.
type byteCount int64

// Write implements io.Writer.
func (c *byteCount) Write(data []byte) (int, error) {
	*c += byteCount(len(data))
	return len(data), nil
}

// SaveFlat writes the images of [Mover.Flatten] as docker save does before engine 25, without loading them. The list of contents
// comes last, so an archive that breaks off contains no image.
func (m *Mover) SaveFlat(ctx context.Context, w io.Writer, images []Flat) error {
	out, isWritten := tar.NewWriter(w), map[string]bool{}
	put := func(name string, size int64, write func() error) error {
		if isWritten[name] {
			return nil
		}
		isWritten[name] = true
		if err := out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o444, Size: size}); err != nil {
			return err
		}
		return write()
	}
	putText := func(name string, text []byte) error {
		return put(name, int64(len(text)), func() error {
			_, err := io.Copy(out, bytes.NewReader(text))
			return err
		})
	}

	type item struct {
		Config           string
		RepoTags, Layers []string
	}
	var list []item
	for _, f := range images {
		im, body, err := m.flatten(ctx, f)
		if err != nil {
			return err
		}

		one := item{Config: digest.Digest(im.ID).Encoded() + ".json"}
		if f.Name != "" {
			one.RepoTags = []string{f.Name}
		}
		for _, l := range im.Layers {
			name := digest.Digest(l.DiffID).Encoded() + ".tar"
			if err := put(name, l.Size, func() error { return body(l, out) }); err != nil {
				return err
			}
			one.Layers = append(one.Layers, name)
		}
		if err := putText(one.Config, im.Config); err != nil {
			return err
		}
		list = append(list, one)
	}

	text, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return errors.Join(putText("manifest.json", text), out.Close())
}
