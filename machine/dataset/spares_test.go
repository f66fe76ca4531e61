package dataset

import (
	"testing"
	"time"
)

func TestASharedFileIsFreedWithItsLastVersion(t *testing.T) {
	inWorld(t, func(w *world) {
		const own, shared = 100 << 10, 300 << 10
		h := w.addHost()
		h.create("v1", contents{"own": noise(1, own), "shared": noise(3, shared)})
		time.Sleep(time.Minute)
		h.create("v2", contents{"own": noise(2, own), "shared": noise(3, shared)})
		time.Sleep(time.Minute)

		spares, err := h.RankSpares(w.Context(), map[string]time.Time{"v1": time.Now(), "v2": {}})
		w.must(err)
		if len(spares) != 2 || spares[0].ID != "v2" {
			w.Fatalf("the order is %+v", spares)
		}
		for i, want := range []int64{own, own + shared} {
			if got := spares[i].Size.Bytes; got < want || got > want+2*blockSize {
				w.Errorf("%s frees %d bytes, want about %d", spares[i].ID, got, want)
			}
		}
	})
}
