package store

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"ddocker/machine/image"
)

const (
	// maxLooked is how many images are compared to find the smallest.
	maxLooked = 32
	// maxTried is how many images are tried, so that one damaged image does not rule out the
	// store.
	maxTried = 3
	// emptyTar is the largest size of a tar without files, in bytes.
	emptyTar = 10 << 10
)

// try chooses the first way of reading the store that passes a trial. If there is none, it sets
// the time of the next trial.
func (s *store) try(ctx context.Context, engine image.Engine) {
	why := s.tryAll(ctx, engine)
	if s.direct != nil {
		s.failed = 0
		return
	}
	reasons := make([]string, len(why))
	for i, err := range why {
		reasons[i] = err.Error()
	}
	s.name = apiName + ": " + strings.Join(reasons, "; ")
	if !errors.Is(errors.Join(why...), errNothingTried) {
		s.failed++
		s.again = time.Now().Add(trialPause(s.failed))
	}
}

// trialPause returns the pause after so many failed trials. Each trial may read whole images.
func trialPause(failed int) time.Duration {
	switch failed {
	case 1:
		return time.Minute
	case 2:
		return 5 * time.Minute
	}
	return 30 * time.Minute
}

func (s *store) tryAll(ctx context.Context, engine image.Engine) (why []error) {
	switch {
	case s.root.Dir == "":
		why = append(why, errors.New("the engine's files are not on this machine"))
	case s.root.Containerd:
		for _, dir := range contentDirs(s.root.Dir) {
			b := NewContainerd(dir, engine)
			if err := trial(ctx, b, b.ConfigID, engine); err != nil {
				why = append(why, err)
				continue
			}
			s.name, s.direct = "containerd", b
			return nil
		}
	case s.root.Driver == "overlay2":
		b := NewOverlay2(s.root.Dir)
		err := trial(ctx, b, s.api.ConfigID, engine)
		if err == nil {
			s.name, s.direct = "overlay2", b
			return nil
		}
		why = append(why, err)
	default:
		why = append(why, fmt.Errorf("only the engine can read images of the storage driver %q", s.root.Driver))
	}
	return why
}

// contentDirs returns the directories where containerd may keep its blobs: below the engine's
// root if the engine started containerd, otherwise in containerd's own directory.
func contentDirs(root string) []string {
	const content = "io.containerd.content.v1.content"
	return []string{filepath.Join(root, "containerd/daemon", content), filepath.Join("/var/lib/containerd", content)}
}

// errNothingTried is no reason to distrust a store.
var errNothingTried = errors.New("the engine has no image to try its store with")

// trial reads layers of the engine's smallest images from a store and hashes them. It returns nil
// if an image that has files was right, or if none was wrong. configID converts the engine's
// image IDs to those of the store.
func trial(ctx context.Context, store image.Backend, configID func(context.Context, string) (string, error), engine image.Engine) error {
	images, err := smallest(ctx, engine)
	if err != nil {
		return err
	}
	tried, first := false, error(nil)
	for _, im := range images {
		proof, err := tryImage(ctx, store, configID, im)
		if proof {
			return nil
		}
		if _, partial := errors.AsType[*partialError](err); partial {
			continue
		}
		if err != nil {
			if _, _, _, gone := engine.Layers(ctx, im.id); errors.Is(gone, image.ErrNotFound) {
				continue // it was removed during the trial
			}
		}
		tried, first = true, cmp.Or(first, err)
	}
	if !tried {
		return errNothingTried
	}
	return first
}

// sizer is an engine that may know the sizes of its images without inspections, which delay an agent's first container.
type sizer interface{ KnownImageSizes() map[string]int64 }

type sized struct {
	id      string
	diffIDs []string
	size    int64
}

func smallest(ctx context.Context, engine image.Engine) ([]sized, error) {
	list, err := engine.List(ctx)
	if err != nil {
		return nil, err
	}
	var images []sized
	ids, most := slices.Sorted(maps.Keys(list)), maxLooked
	if known, ok := engine.(sizer); ok {
		if sizes := known.KnownImageSizes(); len(sizes) > 0 {
			slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(sizes[a], sizes[b]) })
			most = maxTried
		}
	}

	for _, id := range ids {
		if len(images) == most {
			break
		}
		id, diffIDs, size, err := engine.Layers(ctx, id)
		if errors.Is(err, image.ErrNotFound) {
			continue // it was removed meanwhile
		} else if err != nil {
			return nil, err
		}
		images = append(images, sized{id, diffIDs, size})
	}
	slices.SortStableFunc(images, func(a, b sized) int { return cmp.Compare(a.size, b.size) })
	return images[:min(len(images), maxTried)], nil
}

// tryImage hashes an image's layers, smallest first, up to one that has files in it, which is the
// proof.
func tryImage(ctx context.Context, store image.Backend, configID func(context.Context, string) (string, error), tried sized) (proof bool, err error) {
	id, err := configID(ctx, tried.id)
	if err != nil {
		return false, err
	}
	if compressed, hasGzip := store.(image.GzipBackend); hasGzip {
		if err := compressed.Measure(ctx, id); err != nil {
			return false, err
		}
	}
	im, err := store.Image(ctx, id)
	if err != nil {
		return false, err
	}
	if len(tried.diffIDs) > 0 && !image.HasLayers(im, tried.diffIDs) { // it reports none for an index that lacks its platform
		return false, fmt.Errorf("the store has other layers of image %s than the engine reports", id)
	}
	layers := slices.Clone(im.Layers)
	slices.SortFunc(layers, func(a, b image.Layer) int { return cmp.Compare(a.Size, b.Size) })
	for _, l := range layers {
		if err := tryLayer(ctx, store, id, l); err != nil {
			return false, err
		}
		if l.Size > emptyTar {
			return true, nil
		}
	}
	return false, nil
}

func tryLayer(ctx context.Context, store image.Backend, id string, l image.Layer) error {
	r, err := store.Open(ctx, id, l.Chain, 0)
	if err != nil {
		return err
	}
	defer r.Close()
	c := newChecked(r, l, func(error) {})
	_, err = io.Copy(io.Discard, c)
	return cmp.Or(err, c.err)
}

// checked hashes a layer while it is read.
type checked struct {
	io.ReadCloser
	layer  image.Layer
	sum    hash.Hash
	read   int64
	tell   func(error) // called when the layer was read, with nil if its hash was right
	err    error
	judged bool
}

func newChecked(r io.ReadCloser, l image.Layer, tell func(error)) *checked {
	return &checked{ReadCloser: r, layer: l, sum: sha256.New(), tell: tell}
}

// Read passes on all bytes, even of a damaged layer: the reader verifies them again.
func (c *checked) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.sum.Write(p[:n])
	c.read += int64(n)
	if !c.judged && (c.read >= c.layer.Size || err != nil) {
		c.judge(err)
	}
	return n, err
}

func (c *checked) judge(err error) {
	c.judged = true
	switch got := digest.NewDigest(digest.SHA256, c.sum).String(); {
	case err != nil && err != io.EOF:
		c.err = err
	case got != c.layer.DiffID || c.read != c.layer.Size:
		c.err = fmt.Errorf("layer %s has the digest %s and %d of %d bytes in the store", c.layer.DiffID, got, c.read, c.layer.Size)
	}
	c.tell(c.err)
}
