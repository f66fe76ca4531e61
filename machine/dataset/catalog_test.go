package dataset

import (
	"fmt"
	"os"
	"testing"
)

func TestEverydayWorkReadsFewOfManyCopies(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.addHost()
		var slots []slot
		for i := range 3*maxReread - 1 {
			at, err := h.locate(w.Context(), dirVersions, fmt.Sprint("old", i))
			w.must(err)
			w.must(os.MkdirAll(string(at), dirMode))
			slots = append(slots, at)
		}
		_, err := h.Recall(w.Context())
		w.must(err)

		// A copy shows this name once it is read again.
		for _, at := range slots {
			w.must(os.WriteFile(at.record(), []byte(`{"name":"read"}`), 0o600))
		}
		h.create("new", contents{"a": "a"})
		w.must(h.Remove(w.Context(), "new"))

		for lists := range 4 {
			read, err := h.recallNamed(w.Context(), slots[0].root(), "read")
			w.must(err)
			if most := lists * maxReread; len(read) > most || len(read) < most-1 {
				w.Errorf("a new version and %d lists have read %d copies", lists, len(read))
			}
			_, err = h.Recall(w.Context())
			w.must(err)
		}
	})
}
