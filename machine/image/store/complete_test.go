package store

import (
	"bytes"
	"context"
	crand "crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"ddocker/machine/image"
)

// loadingStore is a contentStore whose engine loads OCI layouts of one image.
type loadingStore struct {
	*contentStore
	t     *testing.T
	image *made
	loads int
}

func (s *loadingStore) Load(_ context.Context, archive io.Reader) error {
	text, err := io.ReadAll(archive)
	if err != nil {
		return err
	}
	files, _ := unpack(s.t, text)
	for name, content := range files {
		if strings.HasPrefix(name, "blobs/") {
			write(s.t, s.blob(path.Base(name)), []byte(content))
		}
	}
	var list index
	must(s.t, json.Unmarshal([]byte(files["index.json"]), &list))
	s.put(list.Manifests[0].Digest, s.image, nil)
	s.loads++
	return nil
}

func TestPartialImageIsCompletedFromAnyBlobOfItsLayer(t *testing.T) {
	base := big(t, "base")
	for name, c := range map[string]struct {
		press  func(testing.TB, []byte) []byte
		listed bool
	}{
		"of a copy": {plain, true}, "of another registry": {zstded, true},
		"of the build cache": {plain, false}, "compressed, of the build cache": {zstded, false},
		"none": {},
	} {
		t.Run(name, func(t *testing.T) {
			root, app := t.TempDir(), newMade(t, "app", base, big(t, "app"))
			s := &loadingStore{contentStore: newContentStore(t), t: t, image: app}
			s.dir = filepath.Join(root, "containerd/daemon/io.containerd.content.v1.content")
			partial := s.add(t, app, gzipped, "app:1")
			must(t, os.Remove(s.blob(digest.FromBytes(gzipped(t, base)).Encoded())))
			s.add(t, newMade(t, "other", big(t, "other")), gzipped)
			if c.press != nil {
				if id := s.add(t, newMade(t, "base", base), c.press); !c.listed {
					s.remove(id)
				}
			}
			l := NewLibrary(LibraryConfig{Engine: s, Root: func(context.Context) (Root, error) { return Root{Dir: root, Containerd: true}, nil }})
			if id, err := l.EngineID(t.Context(), app.ID); id != partial || !l.IsPartial(t.Context(), id) || l.Name() != "containerd" {
				t.Fatalf("the engine's ID is %q (%v), want the partial %s; images are read by %s", id, err, partial, l.Name())
			}
			if c.press == nil {
				if _, err := l.Image(t.Context(), app.ID); !errors.Is(err, image.ErrIncomplete) || s.loads > 0 {
					t.Errorf("got %v after %d loads", err, s.loads)
				}
				return
			}
			holdsImage(t, l, app)
			whole, err := l.Complete(t.Context(), app.ID)
			if err != nil || l.IsPartial(t.Context(), whole) || s.loads != 1 {
				t.Errorf("the image is %s (%v) after %d loads; the partial one is %s", whole, err, s.loads, partial)
			}
		})
	}
}

// An engine with a storage driver has no partial images, so for it this shows that none is taken for one.
func TestARealEnginesPartialImageIsCompletedAndOutlivesItsBase(t *testing.T) {
	withEngine(t, func(t *testing.T, e *live) {
		for name, root := range map[string]Root{"files": e.root, "engine API": {Driver: e.root.Driver, Containerd: e.root.Containerd}} {
			t.Run(name, func(t *testing.T) {
				l := NewLibrary(LibraryConfig{Engine: e, Root: func(context.Context) (Root, error) { return root, nil }})
				lower := big(t, crand.Text()[:4])
				base, app := newMade(t, "base", lower), newMade(t, "app", lower, big(t, "app"))
				must(t, e.Load(t.Context(), bytes.NewReader(saveDocker(t, base))))
				archive := saveDocker(t, app)
				if e.root.Containerd { // what a pull stores: the registry's blob of the base is named, but not fetched
					var layout bytes.Buffer
					blob, top := gzipped(t, lower), app.Layers[1]
					must(t, packLayout(&layout, app.Image, manifest{
						SchemaVersion: 2, MediaType: typeManifest, Config: &descriptor{MediaType: typeConfig, Digest: app.ID, Size: int64(len(app.Config))},
						Layers: []descriptor{
							{MediaType: typeLayer + "+gzip", Digest: digest.FromBytes(blob).String(), Size: int64(len(blob))},
							{MediaType: typeLayer, Digest: top.DiffID, Size: top.Size},
						},
					}, app.Layers[1:], app.body))
					archive = layout.Bytes()
				}
				if err := e.Load(t.Context(), bytes.NewReader(archive)); err != nil && !strings.Contains(err.Error(), "unpacking") {
					t.Fatal(err)
				}
				first, err := l.EngineID(t.Context(), app.ID)
				if err != nil || l.IsPartial(t.Context(), first) != e.root.Containerd {
					t.Fatalf("the image %s (%v) is partial: %t", first, err, !e.root.Containerd)
				}
				whole, err := l.Complete(t.Context(), app.ID)
				must(t, err)
				t.Cleanup(func() { e.remove(t, app.ID) })
				if whole != first {
					must(t, e.ask(t.Context(), "DELETE", "/images/"+first, nil, nil))
				}
				e.remove(t, base.ID)
				holdsImage(t, e.library(), app)
				holdsImage(t, NewEngineAPI(e, e.root.Containerd), app)
			})
		}
	})
}

func TestLoadRightAfterASwitchOfTheStoreIsPackedForTheNewOne(t *testing.T) {
	root, c := Root{Dir: t.TempDir(), Driver: "overlayfs", Containerd: true}, newContentStore(t)
	c.dir = filepath.Join(root.Dir, "containerd/daemon/io.containerd.content.v1.content")
	m := newMade(t, "", big(t, "a"))
	old := c.add(t, m, gzipped)
	l := NewLibrary(LibraryConfig{Engine: c, Root: func(context.Context) (Root, error) { return root, nil }})
	holdsImage(t, l, m)
	c.remove(old)
	root.Driver, root.Containerd = "overlay2", false
	missing, err := l.Missing(t.Context(), m.Image)
	must(t, err)
	var archive bytes.Buffer
	must(t, l.Pack(t.Context(), &archive, m.Image, missing, m.body))
	if files, order := unpack(t, archive.Bytes()); files["manifest.json"] == "" || len(missing) != 1 {
		t.Errorf("the archive has %q", order)
	}
}
