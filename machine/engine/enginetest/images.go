package enginetest

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/distribution/reference"
)

// image is an image: its configuration, whose digest is its ID, and its layers. Neither changes.
type image struct {
	id     string
	parent string // ID of the image from which it was committed; empty after a load
	spec   spec
	parts
	layers []*layer // bottom first
}

// layer is a tar on top of other layers.
type layer struct {
	diffID, chain string
	tar           []byte
	size          int64 // total size of its files in bytes
}

// AddImage adds an image with this reference and one small layer, and returns its ID. The same
// reference gives the same image on every twin.
func (t *Twin) AddImage(ref string) (id string) {
	return t.AddLayered(ref, []byte(familiar(ref)))
}

// AddLayered adds an image with this reference and returns its ID. Each layer, bottom first, is a
// tar with one file of that content. The same layers give the same image on every twin, whatever
// the reference.
func (t *Twin) AddLayered(ref string, layers ...[]byte) (id string) {
	made := build(layers)
	t.mu.Lock()
	defer t.mu.Unlock()
	img := t.install(made)
	t.tag(img, familiar(ref))
	return img.id
}

// AddFile adds an image with this reference and a single file at path, and returns its ID.
func (t *Twin) AddFile(ref, path string, data []byte) (id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	img := t.install(buildOf([][]byte{tarOf(path, data)}))
	t.tag(img, familiar(ref))
	return img.id
}

// install stores an image from its parts.
func (t *Twin) install(p parts) *image {
	var layers []*layer
	for _, tar := range p.tars {
		layers = append(layers, t.register(layers, tar))
	}
	return t.keep(p.config, layers)
}

// register stores a layer on top of those in below, unless the engine has it already.
func (t *Twin) register(below []*layer, tar []byte) *layer {
	diffID := digest(tar)
	chain := chainOf(below, diffID)
	if held := t.layers[chain]; held != nil {
		return held
	}
	size, _ := contentSize(tar) // for an invalid tar, the size of the files before the error
	l := &layer{diffID: diffID, chain: chain, tar: tar, size: size}
	t.layers[chain] = l
	return l
}

// keep stores an image whose layers are stored already.
func (t *Twin) keep(config []byte, layers []*layer) *image {
	id := digest(config)
	if held := t.images[id]; held != nil {
		return held
	}
	s, _ := parseSpec(config) // cannot fail: the caller has parsed or encoded it
	img := &image{id: id, spec: s, layers: layers, parts: parts{config: config}}
	for _, l := range layers {
		img.tars = append(img.tars, l.tar)
	}
	t.images[id] = img
	return img
}

// drop removes those of the layers that no image and no container uses any more, and returns their
// chain IDs, top first.
func (t *Twin) drop(layers []*layer) (gone []string) {
	for _, l := range slices.Backward(layers) {
		if t.needed(l) {
			break // the layers below it are needed too
		}
		delete(t.layers, l.chain)
		gone = append(gone, l.chain)
	}
	return gone
}

func (t *Twin) needed(l *layer) bool {
	for _, img := range t.images {
		if slices.Contains(img.layers, l) {
			return true
		}
	}
	for _, b := range t.containers {
		if slices.Contains(b.image.layers, l) {
			return true
		}
	}
	return false
}

func (img *image) size() (bytes int64) {
	for _, l := range img.layers {
		bytes += l.size
	}
	return bytes
}

// short returns the ID in the short form of docker images.
func (img *image) short() string { return strings.TrimPrefix(img.id, "sha256:")[:12] }

// hasID reports whether ref is the image's ID or a prefix of it.
func (img *image) hasID(ref string) bool {
	return strings.HasPrefix(img.id, ref) || strings.HasPrefix(strings.TrimPrefix(img.id, "sha256:"), ref)
}

// digest returns the digest of b as Docker writes it.
func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// chainOf returns the OCI ChainID of a layer on top of others.
func chainOf(below []*layer, diffID string) string {
	if len(below) == 0 {
		return diffID
	}
	return digest([]byte(below[len(below)-1].chain + " " + diffID))
}

// familiar returns a reference in the short form that users write, with its tag or digest.
func familiar(ref string) string {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return ref
	}
	if digested, ok := named.(reference.Canonical); ok {
		named, _ = reference.WithDigest(reference.TrimNamed(named), digested.Digest()) // cannot fail: the reference was valid before
	}
	return reference.FamiliarString(reference.TagNameOnly(named))
}

// repository returns a familiar reference without its tag or digest.
func repository(name string) string {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return name
	}
	return reference.FamiliarName(named)
}

// isDigest reports whether name has the form name@sha256:…, not name:tag.
func isDigest(name string) bool { return strings.Contains(name, "@") }

// image returns the image with this reference, ID or unambiguous prefix of an ID.
func (t *Twin) image(ref string) *image {
	if img := t.images[ref]; img != nil {
		return img
	}
	if img := t.refs[familiar(ref)]; img != nil {
		return img
	}
	var found *image
	for _, img := range t.images {
		if ref == "" || !img.hasID(ref) {
			continue
		}
		if found != nil {
			return nil
		}
		found = img
	}
	return found
}

// namesOf returns the image's references, sorted.
func (t *Twin) namesOf(img *image) (tags, digests []string) {
	for name, other := range t.refs {
		switch {
		case other.id != img.id:
		case isDigest(name):
			digests = append(digests, name)
		default:
			tags = append(tags, name)
		}
	}
	slices.Sort(tags)
	slices.Sort(digests)
	return tags, digests
}

// tag moves a familiar reference to img.
func (t *Twin) tag(img *image, name string) {
	t.refs[name] = img
	t.tellImage(img, "tag", name)
}

// children returns the images that were committed from img.
func (t *Twin) children(img *image) (all []*image) {
	for _, other := range t.images {
		if other.parent == img.id {
			all = append(all, other)
		}
	}
	return all
}

// userOf returns a container that uses the image, or nil. If running is set, only running
// containers count.
func (t *Twin) userOf(img *image, running bool) *box {
	for _, b := range t.containers {
		if b.image.id == img.id && (b.running || !running) {
			return b
		}
	}
	return nil
}
