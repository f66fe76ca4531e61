package dataset

import (
	"os"
	"path/filepath"
	"testing"

	"ddocker/machine/engine"
)

func TestALinkIsInTheFormerDirectoryUntilTheLastCopyEnds(t *testing.T) {
	inWorld(t, func(w *world) {
		h, ctx, parent := w.addHost(), w.Context(), w.TempDir()
		v, _ := h.create("v1", sample())
		links := NewLinks(h.Store)
		link := engine.DataLink{Placement: "p", Version: v.ID, FormerDir: parent + "/docker/ddocker-datasets/mounts"}
		w.must(links.Connect(ctx, link))

		endFirst, err := links.Forward(ctx, link)
		w.must(err)
		endSecond, err := links.Forward(ctx, link)
		w.must(err)
		endFirst()
		if text, err := os.ReadFile(filepath.Join(link.FormerDir, link.Name(), "a/b")); string(text) != "inner" {
			w.Errorf("the former path has %q: %v", text, err)
		}

		endSecond()
		if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
			w.Errorf("left: %v, %v", left, err)
		}
		h.mustHave(v, sample())
	})
}
