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

	"ddocker/machine/files/tree"
)

// Flat names an image that must not keep its layer of changes.
type Flat struct {
	ID      string
	Changes string            // the DiffID of that layer; an image without it stays as it is
	Labels  map[string]string // are set, or removed if they are empty
	Name    string            // for [Mover.SaveFlat]; it may be empty

	// These are for [Mover.Flatten]: see [Extension.Prepare] and [Draft.Keep].
	Prepare, Keep func(ctx context.Context, id string) error
}

// Flatten makes an image in which the two layers of a submitted directory are one. It has nothing of what the changes have
// replaced. If the agent dies before Keep has succeeded, the next one removes the image.
func (m *Mover) Flatten(ctx context.Context, f Flat) error {
	im, body, err := m.flatten(ctx, f)
	if err == nil {
		err = f.Prepare(ctx, im.ID)
	}
	if err != nil {
		return err
	}
	missing, err := m.cfg.Backend.Missing(ctx, im)
	if err != nil {
		return err
	}

	flight, err := m.beginMaking(im.ID)
	if err != nil {
		return err
	}
	_, err = m.loadMade(ctx, im, missing, f.ID, body)
	return m.endMaking(ctx, flight, err, f.Keep)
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
	sum := digest.SHA256.Digester()
	writeMerged := func(w io.Writer) error { return merge(w, was.Layers[at-1], was.Layers[at], open) }
	size, err := tree.CountBytes(func(counter io.Writer) error { return writeMerged(io.MultiWriter(sum.Hash(), counter)) })
	if err != nil {
		return nil, nil, err
	}
	merged := Layer{DiffID: sum.Digest().String(), Size: size}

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
		if err := m.measure(ctx, f.ID); err != nil {
			return err
		}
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
