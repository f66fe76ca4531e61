package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/moby/go-archive/compression"

	"ddocker/machine/image"
)

// Containerd reads the images of an engine that keeps them in containerd's store. Layers are
// stored there as they arrived, compressed or not, in files named by their digest. Such an engine
// identifies an image by the digest of its manifest, or of an index of several manifests, so the
// same image may have another ID on each host. Containerd never writes to the store. It must run
// as root.
type Containerd struct {
	blobs  string
	engine image.Engine

	mu      sync.Mutex          // guards the fields below
	images  map[string]contents // by the engine's ID
	sizes   map[string]int64    // sizes of the uncompressed tars, by the digest of the blob
	guesses map[string]int64    // results of guessSize, likewise
	read    map[string]found    // images that were found recently, by the digest of their configuration
	strays  map[string]string   // DiffIDs of compressed blobs that no image has, by digest
	// An engine's list takes time for each of its images, so one load does not ask for it at every step.
	packed   map[string]packed     // the latest results of Pack, by the digest of the configuration
	lastHeld map[string]descriptor // the latest result of held; it is replaced, never changed
}

// packed is the engine's ID that an archive gives its image, and when the archive was complete.
type packed struct {
	engineID string
	at       time.Time
}

// found is an image that the engine had at a certain time.
type found struct {
	contents
	engineID string
	at       time.Time
}

// readAgain is how long Containerd reads an image without asking the engine for its list of
// images again, provided that all of the image's blobs are there. Otherwise each layer would need
// a list, which takes an engine longer than reading a layer takes.
const readAgain = 10 * time.Second

// contents is an image as the store has it, with one blob for each layer.
type contents struct {
	image *image.Image
	blobs []descriptor
	// member is the manifest that an index stands for; it is empty for other images. Foreign says that the
	// manifest is for another platform than this machine's.
	member  string
	foreign bool
}

// NewContainerd returns the backend for an engine with containerd's store. content is the
// directory of the store, which ends in io.containerd.content.v1.content.
func NewContainerd(content string, engine image.Engine) *Containerd {
	return &Containerd{
		blobs: filepath.Join(content, "blobs/sha256"), engine: engine,
		images: map[string]contents{}, sizes: map[string]int64{}, read: map[string]found{}, strays: map[string]string{},
		packed: map[string]packed{}, guesses: map[string]int64{},
	}
}

// blob returns the path of a blob.
func (c *Containerd) blob(digest string) (string, error) {
	hex, err := image.SHA256Hex(digest)
	return filepath.Join(c.blobs, hex), err
}

// document reads a small JSON blob. The error wraps ErrNotFound if the blob does not exist.
func (c *Containerd) document(digest string) ([]byte, error) {
	path, err := c.blob(digest)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: the store has no blob %s", image.ErrNotFound, digest)
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, image.MaxConfigSize+1))
	if err == nil && len(text) > image.MaxConfigSize {
		err = fmt.Errorf("read blob %s: it has more than %d bytes", digest, image.MaxConfigSize)
	}
	return text, err
}

// manifest reads the manifest or the index of an image. The error wraps ErrNotFound if the blob
// does not exist or is another document, such as a configuration.
func (c *Containerd) manifest(digest string) (manifest, error) {
	text, err := c.document(digest)
	if err != nil {
		return manifest{}, fmt.Errorf("read manifest %s: %w", digest, err)
	}
	m, ok := readManifest(text)
	if !ok {
		return m, fmt.Errorf("%w: blob %s is not a manifest", image.ErrNotFound, digest)
	}
	return m, nil
}

// contents returns the configuration and the blobs of one of the engine's images, also of one that was removed
// since it was last read. An index is read again if a pull may have changed what it stands for.
func (c *Containerd) contents(ctx context.Context, engineID string) (contents, error) {
	c.mu.Lock()
	known, ok := c.images[engineID]
	c.mu.Unlock()
	if ok && (known.member == "" || !known.foreign && c.has(known.member)) {
		return known, nil
	}
	found, err := c.readContents(ctx, engineID)
	if ok && err != nil {
		return known, nil
	}
	return found, err
}

func (c *Containerd) readContents(ctx context.Context, engineID string) (contents, error) {
	m, err := c.manifest(engineID)
	if err != nil {
		return contents{}, err
	}
	var found contents
	if m.Config != nil {
		found, err = c.ofManifest(m)
	} else {
		found, err = c.ofIndex(ctx, engineID, m, 0)
	}
	if err != nil {
		return contents{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	remember(c.images, maxNames, engineID, found)
	return found, nil
}

func (c *Containerd) ofManifest(m manifest) (contents, error) {
	config, err := c.document(m.Config.Digest)
	if err != nil {
		return contents{}, err
	}
	im, err := image.ParseConfig(config)
	if err != nil {
		return contents{}, err
	}
	if im.ID != m.Config.Digest || len(im.Layers) != len(m.Layers) {
		return contents{}, fmt.Errorf("the manifest of image %s does not match its configuration", m.Config.Digest)
	}
	return contents{image: im, blobs: m.Layers}, nil
}

// ofIndex returns the image of an index that the engine uses: the one with the layers that the
// engine reports. If images for several platforms have these layers, one for this machine comes
// first. The engine reports no layers if only other platforms were pulled: then the first of those counts.
func (c *Containerd) ofIndex(ctx context.Context, engineID string, index manifest, depth int) (contents, error) {
	var members []contents
	for _, d := range index.hereFirst() {
		if d.Platform.isAttestation() {
			continue
		}
		m, err := c.manifest(d.Digest)
		if err != nil {
			continue // of a platform that was not pulled
		}
		var found contents
		if m.Config != nil {
			found, err = c.ofManifest(m)
		} else if depth < 2 {
			found, err = c.ofIndex(ctx, engineID, m, depth+1)
		}
		if err != nil || found.image == nil {
			continue
		}
		if found.member == "" {
			found.member, found.foreign = d.Digest, d.Platform != nil && !d.Platform.here()
		}
		members = append(members, found)
	}
	if len(members) == 1 && !members[0].foreign { // to inspect each image would take as long as a list
		return members[0], nil
	}

	_, diffIDs, _, err := c.engine.Layers(ctx, engineID)
	if err != nil {
		return contents{}, err
	}
	var other contents
	for _, found := range members {
		if image.HasLayers(found.image, diffIDs) {
			return found, nil
		}
		if other.image == nil && found.foreign && len(diffIDs) == 0 {
			other = found
		}
	}
	if other.image != nil {
		return other, nil
	}
	return contents{}, fmt.Errorf("%w: index %s has no image for this machine", image.ErrNotFound, engineID)
}

// ConfigID returns the digest of an image's configuration. engineID is the engine's ID of the
// image.
func (c *Containerd) ConfigID(ctx context.Context, engineID string) (string, error) {
	found, err := c.contents(ctx, engineID)
	if err != nil {
		return "", err
	}
	return found.image.ID, nil
}

// EngineID returns the engine's ID of the image with this configuration. If there are several, a
// whole one comes before a partial one, and then one with a tag.
func (c *Containerd) EngineID(ctx context.Context, configID string) (string, error) {
	id, _, err := c.find(ctx, configID)
	return id, err
}

func (c *Containerd) find(ctx context.Context, configID string) (engineID string, found contents, err error) {
	if c.lacks(configID) { // even a partial image has its configuration
		return "", contents{}, fmt.Errorf("%w: %s", image.ErrNotFound, configID)
	}
	c.mu.Lock()
	last := c.packed[configID]
	c.mu.Unlock()
	if time.Since(last.at) < readAgain {
		if its, ok := c.confirm(ctx, last.engineID); ok {
			return last.engineID, its, nil
		}
	}
	if id, its, ok := c.onlyKnown(ctx, configID); ok {
		return id, its, nil
	}
	images, err := c.engine.List(ctx)
	if err != nil {
		return "", contents{}, err
	}
	for _, id := range taggedFirst(images) {
		its, err := c.contents(ctx, id)
		switch {
		case ctx.Err() != nil:
			return "", contents{}, context.Cause(ctx)
		case err != nil || its.image.ID != configID:
		case c.whole(its):
			return id, its, nil
		case engineID == "":
			engineID, found = id, its
		}
	}
	if engineID == "" {
		return "", contents{}, fmt.Errorf("%w: %s", image.ErrNotFound, configID)
	}
	return engineID, found, nil
}

// onlyKnown finds an image among those that were read before, which spares a list. It does not choose among
// several: only the list has their tags.
func (c *Containerd) onlyKnown(ctx context.Context, configID string) (engineID string, found contents, ok bool) {
	matches := 0
	for _, id := range c.known(func(its contents) bool { return its.image.ID == configID }) {
		if its, there := c.confirm(ctx, id); there && its.image.ID == configID {
			engineID, found = id, its
			matches++
		}
	}
	return engineID, found, matches == 1
}

// known returns the manifests and indexes that were read, are still in the store, and have such contents.
func (c *Containerd) known(such func(contents) bool) (ids []string) {
	c.mu.Lock()
	for id, its := range c.images {
		if such(its) {
			ids = append(ids, id)
		}
	}
	c.mu.Unlock()
	return slices.DeleteFunc(ids, func(id string) bool { return !c.has(id) })
}

// confirm returns one of the engine's images if the engine has it now, and has it whole.
func (c *Containerd) confirm(ctx context.Context, engineID string) (contents, bool) {
	if _, _, _, err := c.engine.Layers(ctx, engineID); err != nil {
		return contents{}, false
	}
	its, err := c.contents(ctx, engineID)
	return its, err == nil && c.whole(its)
}

// taggedFirst returns the IDs of an engine's images, those with the most tags first.
func taggedFirst(images map[string][]string) []string {
	ids := slices.Sorted(maps.Keys(images))
	slices.SortStableFunc(ids, func(x, y string) int { return len(images[y]) - len(images[x]) })
	return ids
}

// reading is like find, but fails for a partial image. It may use a recent result, for callers that
// read layer after layer.
func (c *Containerd) reading(ctx context.Context, configID string) (contents, error) {
	c.mu.Lock()
	last := c.read[configID]
	c.mu.Unlock()
	if last.image != nil && time.Since(last.at) < readAgain && c.whole(last.contents) {
		return last.contents, nil
	}
	engineID, its, there := last.engineID, contents{}, false
	if engineID != "" {
		its, there = c.confirm(ctx, engineID)
	}
	if !there || its.image.ID != configID {
		var err error
		if engineID, its, err = c.find(ctx, configID); err != nil {
			return contents{}, err
		}
	}
	if !c.whole(its) {
		return contents{}, &partialError{configID}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	remember(c.read, maxNames, configID, found{its, engineID, time.Now()})
	return its, nil
}

func (c *Containerd) whole(its contents) bool {
	return !slices.ContainsFunc(its.blobs, func(d descriptor) bool { return !c.holds(d) })
}

// lacks reports whether the store is known not to have a blob.
func (c *Containerd) lacks(digest string) bool {
	path, err := c.blob(digest)
	if err == nil {
		_, err = os.Stat(path)
	}
	return errors.Is(err, os.ErrNotExist)
}

// has reports whether the store has a blob of any size.
func (c *Containerd) has(digest string) bool {
	path, err := c.blob(digest)
	if err == nil {
		_, err = os.Stat(path)
	}
	return err == nil
}

// holds reports whether the store has a blob completely.
func (c *Containerd) holds(d descriptor) bool {
	path, err := c.blob(d.Digest)
	if err != nil {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Size() == d.Size
}

// Image implements image.Backend.
func (c *Containerd) Image(ctx context.Context, id string) (*image.Image, error) {
	its, err := c.reading(ctx, id)
	if err != nil {
		return nil, err
	}
	im := *its.image
	im.Layers = slices.Clone(im.Layers)
	for i, d := range its.blobs {
		size, isGuessed, err := c.size(ctx, d, im.Layers[i].Chain)
		if err != nil {
			return nil, fmt.Errorf("measure layer %s: %w", im.Layers[i].DiffID, err)
		}
		im.Layers[i].Size, im.IsGuessed = size, im.IsGuessed || isGuessed
	}
	return &im, nil
}

// Outline returns an image's layers with estimates of their sizes, without decompressing them.
func (c *Containerd) Outline(ctx context.Context, id string) ([]image.Layer, error) {
	_, its, err := c.find(ctx, id)
	if err != nil {
		return nil, err
	}
	layers := slices.Clone(its.image.Layers)
	for i, d := range its.blobs {
		layers[i].Size = max(d.Size, c.readGzipSize(d), c.guessSize(ctx, d, layers[i].Chain))
	}
	return layers, nil
}

// size returns the size of a layer's tar.
func (c *Containerd) size(ctx context.Context, d descriptor, chain string) (size int64, isGuessed bool, err error) {
	c.mu.Lock()
	size, isMeasured := c.sizes[d.Digest]
	c.mu.Unlock()
	if isMeasured {
		return size, false, nil
	}

	if size = c.guessSize(ctx, d, chain); size > 0 {
		return size, true, nil
	}
	size, err = c.measure(ctx, d)
	return size, false, err
}

// measure decompresses a layer for its size, the first time.
func (c *Containerd) measure(ctx context.Context, d descriptor) (int64, error) {
	c.mu.Lock()
	size, known := c.sizes[d.Digest]
	c.mu.Unlock()
	if known {
		return size, nil
	}
	blob, err := c.open(d)
	if err != nil {
		return 0, err
	}
	defer blob.Close()
	if size, err = blob.skip(ctx, -1); err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	remember(c.sizes, maxSizes, d.Digest, size)
	return size, nil
}

// findLayer returns the blob of one of an image's layers.
func (c *Containerd) findLayer(ctx context.Context, id, chain string) (descriptor, error) {
	its, err := c.reading(ctx, id)
	if err != nil {
		return descriptor{}, err
	}
	i := slices.IndexFunc(its.image.Layers, func(l image.Layer) bool { return l.Chain == chain })
	if i < 0 {
		return descriptor{}, fmt.Errorf("%w: image %s has no layer %s", image.ErrNotFound, id, chain)
	}
	return its.blobs[i], nil
}

// Open implements image.Backend. A compressed layer is always decompressed from its start.
func (c *Containerd) Open(ctx context.Context, id, chain string, offset int64) (io.ReadCloser, error) {
	d, err := c.findLayer(ctx, id, chain)
	if err != nil {
		return nil, err
	}
	blob, err := c.open(d)
	if err != nil {
		return nil, err
	}
	passed, err := blob.skip(ctx, max(0, offset))
	if err == nil && passed != offset {
		err = fmt.Errorf("it ends at byte %d", passed)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open layer %s at byte %d: %w", chain, offset, err), blob.Close())
	}
	return blob, nil
}

// plainBlob reads a layer's blob without its compression.
type plainBlob struct {
	io.Reader
	file   *os.File
	plain  io.Closer // nil if the file is not compressed
	format compression.Compression
}

func (c *Containerd) open(d descriptor) (*plainBlob, error) {
	path, err := c.blob(d.Digest)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: the store has no blob %s", image.ErrNotFound, d.Digest)
	} else if err != nil {
		return nil, err
	}
	var magic [10]byte
	n, err := f.ReadAt(magic[:], 0)
	if err != nil && err != io.EOF {
		return nil, errors.Join(err, f.Close())
	}
	b := &plainBlob{Reader: f, file: f, format: compression.Detect(magic[:n])}
	if b.format == compression.None {
		return b, nil
	}
	plain, err := compression.DecompressStream(f)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("decompress blob %s: %w", d.Digest, err), f.Close())
	}
	b.Reader, b.plain = plain, plain
	return b, nil
}

// Close must be called only once.
func (b *plainBlob) Close() error {
	err := b.file.Close()
	if b.plain != nil {
		b.plain.Close() // it may fail because the file is closed
	}
	return err
}

// skip skips n bytes, or all if n is negative. It returns how many there were.
func (b *plainBlob) skip(ctx context.Context, n int64) (int64, error) {
	if b.plain == nil {
		info, err := b.file.Stat()
		if err != nil || n < 0 || n > info.Size() {
			return info.Size(), err
		}
		return b.file.Seek(n, io.SeekStart)
	}
	from := readerFunc(func(p []byte) (int, error) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		return b.Read(p)
	})
	if n < 0 {
		return io.Copy(io.Discard, from)
	}
	passed, err := io.CopyN(io.Discard, from, n)
	if err == io.EOF {
		err = nil
	}
	return passed, err
}
