package image

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/opencontainers/go-digest"
)

// A submitted directory is either one whole layer, or a whole layer of an earlier submit with one layer of changes on it. Changes
// add and replace files, and remove none.
//
// The whole layer still has what the user has edited away, such as a token. So an image with changes never leaves the cluster,
// and nothing is built on it: see [Mover.Flatten].
const (
	// LabelChanges has the DiffID of the layer of changes. Other images inherit labels, so it counts only if the layer is there.
	LabelChanges = "ddocker.code.changes"
	// StepCode is what an image's history says of the whole layer.
	StepCode    = "ddocker submit"
	stepChanges = "ddocker submit, changes"

	// maxLayersBelowChanges keeps changes off images that are near the engines' limit of about 125 layers.
	maxLayersBelowChanges = 100
)

var (
	// ErrNeedsWhole means that a directory cannot be added as changes.
	ErrNeedsWhole = errors.New("the earlier copy of the directory cannot be used")
	// ErrHasChanges is the refusal to build on an image with changes.
	ErrHasChanges = errors.New(`it has earlier versions of its files in a lower layer: use the copy that "ddocker tag" makes of it`)
)

// Whole is the layer to which an [Extension] has the changes.
type Whole struct {
	DiffID string
	Image  string // the ID of an image of this engine whose code has the layer
}

// CodeLayers returns the layers of a submitted directory, which are the top ones: the whole layer, and the changes if there are any.
func (im *Image) CodeLayers() []Layer {
	var config struct {
		Config struct{ Labels map[string]string }
	}
	_ = json.Unmarshal(im.Config, &config) // without labels there are no changes

	count := min(1, len(im.Layers))
	if len(im.Layers) > 1 && im.Top().DiffID == config.Config.Labels[LabelChanges] {
		count = 2
	}
	return im.Layers[len(im.Layers)-count:]
}

// findWhole returns the layer below the changes of an extension.
func (m *Mover) findWhole(ctx context.Context, base *Image, w Whole) (Layer, error) {
	from, err := m.cfg.Backend.Image(ctx, w.Image)
	if err != nil {
		return Layer{}, fmt.Errorf("%w: %w", ErrNeedsWhole, err)
	}
	code := from.CodeLayers()
	if len(code) == 0 || code[0].DiffID != w.DiffID || len(base.Layers) > maxLayersBelowChanges {
		return Layer{}, ErrNeedsWhole
	}
	return code[0], nil
}

// OpenLayer returns the tar of a layer.
type OpenLayer func(Layer) (io.ReadCloser, error)

// OpenMerged returns the result of [Image.CodeLayers] as one tar.
func OpenMerged(code []Layer, open OpenLayer) (io.ReadCloser, error) {
	switch len(code) {
	case 0:
		return nil, ErrNotFound
	case 1:
		return open(code[0])
	}

	merged, w := io.Pipe()
	go func() { w.CloseWithError(merge(w, code[0], code[1], open)) }()
	return merged, nil
}

// merge writes a layer with the files of both, and each path once. The same layers give the same bytes.
func merge(w io.Writer, whole, changes Layer, open OpenLayer) error {
	changed := map[string]*tar.Header{}
	err := walkLayer(changes, open, func(h *tar.Header, _ io.Reader) error {
		if strings.HasPrefix(path.Base(h.Name), ".wh.") {
			return fmt.Errorf("the changes of the directory remove a file with %q", h.Name)
		}
		changed[path.Clean(h.Name)] = h
		return nil
	})
	if err != nil {
		return err
	}

	out, buffer := tar.NewWriter(w), make([]byte, 64<<10)
	write := func(h *tar.Header, content io.Reader) error {
		err := out.WriteHeader(h)
		if err == nil {
			_, err = io.CopyBuffer(out, content, buffer)
		}
		return err
	}

	err = walkLayer(whole, open, func(h *tar.Header, content io.Reader) error {
		name := path.Clean(h.Name)
		switch newer := changed[name]; {
		case newer == nil:
			return write(h, content)
		case newer.Typeflag == tar.TypeDir: // it must stay ahead of its files
			delete(changed, name)
			return out.WriteHeader(newer)
		}
		return nil
	})
	if err != nil {
		return err
	}

	err = walkLayer(changes, open, func(h *tar.Header, content io.Reader) error {
		if changed[path.Clean(h.Name)] == nil {
			return nil
		}
		return write(h, content)
	})
	return cmp.Or(err, out.Close())
}

// walkLayer calls visit for the entries of a layer, and then verifies it.
func walkLayer(l Layer, open OpenLayer, visit func(*tar.Header, io.Reader) error) error {
	content, err := open(l)
	if err != nil {
		return err
	}
	defer content.Close()

	sum := digest.SHA256.Digester()
	all := bufio.NewReaderSize(io.TeeReader(content, sum.Hash()), 64<<10)
	for in := tar.NewReader(all); err == nil; {
		var h *tar.Header
		if h, err = in.Next(); err == nil {
			err = visit(h, in)
		}
	}
	if err == io.EOF {
		_, err = io.Copy(io.Discard, all)
	}
	if err == nil && sum.Digest().String() != l.DiffID {
		return ErrWrongLayer
	}
	return err
}
