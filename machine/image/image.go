package image

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
)

// Image describes an image. It proves itself: ID is the SHA-256 of Config, and Config contains
// the SHA-256 of every layer.
type Image struct {
	// ID is the digest of Config, "sha256:…". It is the image's ID in the cluster. An engine may
	// use another one.
	ID string
	// Config is the image's configuration, as JSON.
	Config []byte
	// Layers lists the layers, bottom first.
	Layers []Layer
	// IsGuessed says that the sizes of some layers are only very likely.
	IsGuessed bool `json:",omitempty"`
	// NeedsSave says that the holder reads the layers with docker save.
	NeedsSave bool `json:",omitempty"`
}

// Layer is one layer of an image.
type Layer struct {
	// DiffID is the SHA-256 of the layer as a tar without compression, "sha256:…".
	DiffID string
	// Chain is the digest of this layer and all layers below it (OCI's ChainID). Equal chains
	// mean equal file trees.
	Chain string
	// Size is the size of that tar, in bytes.
	Size int64
	// File, unless it is empty, is the name under which the archive for Pack has the layer already.
	File string `json:"-"`
}

// InOrder returns each DiffID of some of the image's layers once, in the order in which they are fetched. That is bottom first, so
// that they can be unpacked on the way. But a holder that needs docker save can send all from one save only if they are ordered by
// DiffID, as that is since engine 25.
func (im *Image) InOrder(layers []Layer) (ordered []Layer) {
	for _, l := range layers {
		if !slices.ContainsFunc(ordered, func(earlier Layer) bool { return earlier.DiffID == l.DiffID }) {
			ordered = append(ordered, l)
		}
	}

	if im.NeedsSave {
		slices.SortFunc(ordered, func(a, b Layer) int { return strings.Compare(a.DiffID, b.DiffID) })
	}
	return ordered
}

// ErrNotFound means that there is no such image or layer here.
var ErrNotFound = errors.New("no such image")

// ErrIncomplete means that the engine has an image, but no archive of one of its layers.
var ErrIncomplete = errors.New("the Docker Engine has a layer only in unpacked form, so the image runs on this host alone: pull or build it on another host")

// Backend reads and packs the images of one kind of engine. Package image/store has the
// implementations.
type Backend interface {
	// Image returns the description of an image. The error wraps ErrNotFound if the engine does
	// not have it.
	Image(ctx context.Context, id string) (*Image, error)
	// Open returns the tar of one of the image's layers, starting at offset. The bytes are not
	// verified: the disk may have damaged them, so the reader must check them.
	Open(ctx context.Context, id, chain string, offset int64) (io.ReadCloser, error)
	// Missing returns the layers of an image that the engine lacks, bottom first.
	Missing(ctx context.Context, im *Image) ([]Layer, error)
	// Pack writes an archive of the image, without a name, for the engine's load. It contains
	// only the missing layers. Pack calls body to write each of them. With a nil body, a
	// [LayerStore] has got them, and the archive leaves them out.
	Pack(ctx context.Context, w io.Writer, im *Image, missing []Layer, body func(Layer, io.Writer) error) error
}

// Engine is the Docker Engine whose images are read and loaded. Errors for an image that it does
// not have wrap ErrNotFound.
type Engine interface {
	// Layers returns the ID that the engine uses for an image, the DiffIDs of its layers, bottom
	// first, and the size that the engine reports, in bytes.
	Layers(ctx context.Context, ref string) (id string, diffIDs []string, size int64, err error)
	// Load reads an archive to its end and returns when its images are loaded. After an error it
	// may stop reading.
	Load(ctx context.Context, archive io.Reader) error
	// Save returns an image as docker save writes it.
	Save(ctx context.Context, ref string) (io.ReadCloser, error)
	// List returns the engine's own IDs of all its images, each with its tags, also of those
	// that it hides because others were made from them.
	List(ctx context.Context) (map[string][]string, error)
}

// Completer is a Backend whose engine may list images without having the archives of all their
// layers.
type Completer interface {
	// Complete returns the engine's ID of an image that has all its layers, after it has made one
	// from the engine's other images if necessary. The error wraps ErrNotFound or ErrIncomplete if
	// the image must be fetched.
	Complete(ctx context.Context, configID string) (engineID string, err error)
}

// IDTranslator converts between image IDs of the cluster and of an engine that uses other ones. A
// Backend implements it if its engine may do so.
type IDTranslator interface {
	ConfigID(ctx context.Context, engineID string) (string, error)
	EngineID(ctx context.Context, configID string) (string, error)
}
