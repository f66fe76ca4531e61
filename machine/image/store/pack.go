package store

import (
	"archive/tar"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"ddocker/machine/image"
)

// manifestItem is an image in the manifest.json of a docker save.
type manifestItem struct {
	Config   string
	RepoTags []string // null if the image has no name
	Layers   []string
	// Fields that are not used here are kept unchanged.
	Parent       json.RawMessage `json:",omitempty"`
	LayerSources json.RawMessage `json:",omitempty"`
}

// packer writes the files of an archive.
type packer struct{ *tar.Writer }

func (p packer) put(name string, content []byte) error {
	if err := p.head(name, int64(len(content))); err != nil {
		return err
	}
	_, err := p.Write(content)
	return err
}

func (p packer) head(name string, size int64) error {
	return p.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o444, Size: size})
}

// layers writes one file for each DiffID that the archive lacks.
func (p packer) layers(im *image.Image, layers []image.Layer, name func(image.Layer) string, body func(image.Layer, io.Writer) error) error {
	for _, l := range im.InOrder(layers) {
		if l.File != "" || body == nil {
			continue
		}
		if err := p.head(name(l), l.Size); err != nil {
			return err
		}
		if err := body(l, p); err != nil {
			return fmt.Errorf("pack layer %s: %w", l.DiffID, err)
		}
		if err := p.Flush(); err != nil { // fails if the layer was shorter than its size
			return fmt.Errorf("pack layer %s: %w", l.DiffID, err)
		}
	}
	return nil
}

// packDocker writes an archive in the format of docker save before engine 25, which every engine
// can load. Its list of contents comes last, so an archive that breaks off contains no image.
// Engines with storage drivers need the file of a layer only if they do not have its chain.
func packDocker(w io.Writer, im *image.Image, missing []image.Layer, body func(image.Layer, io.Writer) error) error {
	hex, err := image.SHA256Hex(im.ID)
	if err != nil {
		return err
	}
	name := func(l image.Layer) string { return cmp.Or(l.File, strings.TrimPrefix(l.DiffID, "sha256:")+".tar") }
	item := manifestItem{Config: hex + ".json", Layers: []string{}}
	for _, l := range im.Layers {
		item.Layers = append(item.Layers, name(l))
	}
	list, err := json.Marshal([]manifestItem{item})
	if err != nil {
		return err
	}
	p := packer{tar.NewWriter(w)}
	if err := p.layers(im, missing, name, body); err != nil {
		return err
	}
	if err := p.put(item.Config, im.Config); err != nil {
		return err
	}
	if err := p.put("manifest.json", list); err != nil {
		return err
	}
	return p.Close()
}
