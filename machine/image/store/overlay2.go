package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"ddocker/machine/image"
)

// maxSizes is how many sizes of layers are remembered.
const maxSizes = 8192

// Overlay2 reads the images of an engine with the storage driver overlay2. The engine keeps each
// layer as a directory tree. Beside it, it keeps the rest of the layer's tar without the files'
// contents. Together they give the original tar, byte for byte. Overlay2 never writes to the
// store. It must run as root.
type Overlay2 struct {
	root string

	mu    sync.Mutex       // guards the fields below
	sizes map[string]int64 // sizes of the layers' tars, by chain
}

// NewOverlay2 returns the backend for the engine whose root directory is root. docker info
// reports it as DockerRootDir.
func NewOverlay2(root string) *Overlay2 {
	return &Overlay2{root: root, sizes: map[string]int64{}}
}

func (o *Overlay2) layer(hex, file string) string {
	return filepath.Join(o.root, "image/overlay2/layerdb/sha256", hex, file)
}

// Image implements image.Backend. The first time, it reads up to a kilobyte for each file in the
// image to find the sizes of the layers.
func (o *Overlay2) Image(ctx context.Context, id string) (*image.Image, error) {
	hex, err := image.SHA256Hex(id)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", image.ErrNotFound, err)
	}
	config, err := os.ReadFile(filepath.Join(o.root, "image/overlay2/imagedb/content/sha256", hex))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", image.ErrNotFound, id)
	} else if err != nil {
		return nil, err
	}
	im, err := image.ParseConfig(config)
	if err != nil {
		return nil, err
	}
	if im.ID != id {
		return nil, fmt.Errorf("the engine's configuration of image %s is damaged: its digest is %s", id, im.ID)
	}
	for i := range im.Layers {
		if im.Layers[i].Size, err = o.size(ctx, im.Layers[i].Chain); err != nil {
			return nil, err
		}
	}
	return im, nil
}

func (o *Overlay2) size(ctx context.Context, chain string) (int64, error) {
	o.mu.Lock()
	size, known := o.sizes[chain]
	o.mu.Unlock()
	if known {
		return size, nil
	}
	tar, err := o.rebuild(chain)
	if err != nil {
		return 0, err
	}
	defer tar.Close()
	if size, err = tar.skip(ctx, -1); err != nil {
		return 0, fmt.Errorf("measure layer %s: %w", chain, err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.sizes) >= maxSizes {
		clear(o.sizes)
	}
	o.sizes[chain] = size
	return size, nil
}

// Open implements image.Backend. The reader keeps the layer's directory open and needs some
// kilobytes of memory. It fails at a file that has another size than in the layer.
func (o *Overlay2) Open(ctx context.Context, _, chain string, offset int64) (io.ReadCloser, error) {
	tar, err := o.rebuild(chain)
	if err != nil {
		return nil, err
	}
	if err := tar.seek(ctx, offset); err != nil {
		return nil, errors.Join(fmt.Errorf("open layer %s at byte %d: %w", chain, offset, err), tar.Close())
	}
	return tar, nil
}

// rebuild starts to read a layer's tar.
func (o *Overlay2) rebuild(chain string) (*rebuilt, error) {
	hex, err := image.SHA256Hex(chain)
	if err != nil {
		return nil, fmt.Errorf("%w: layer %w", image.ErrNotFound, err)
	}
	cache, err := os.ReadFile(o.layer(hex, "cache-id"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: layer %s", image.ErrNotFound, chain)
	} else if err != nil {
		return nil, err
	}
	if name := string(cache); !filepath.IsLocal(name) || filepath.Base(name) != name {
		return nil, fmt.Errorf("layer %s has the invalid directory name %q", chain, name)
	}
	return newRebuilt(o.layer(hex, "tar-split.json.gz"), filepath.Join(o.root, "overlay2", string(cache), "diff"))
}

// Missing implements image.Backend.
func (o *Overlay2) Missing(_ context.Context, im *image.Image) ([]image.Layer, error) {
	var missing []image.Layer
	for _, l := range im.Layers {
		hex, err := image.SHA256Hex(l.Chain)
		if err != nil {
			return nil, err
		}
		_, err = os.Stat(o.layer(hex, "diff"))
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, l)
		} else if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// Pack implements image.Backend.
func (o *Overlay2) Pack(_ context.Context, w io.Writer, im *image.Image, missing []image.Layer, body func(image.Layer, io.Writer) error) error {
	return packDocker(w, im, missing, body)
}
