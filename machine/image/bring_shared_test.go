package image_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestImagesWantedTogetherBringTheirSharedLayerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.host("a"), w.host("b")
		base, packages := noise(1, mib/8), noise(2, 16*mib)
		w.net.SetRate("a", mib)

		var wanting sync.WaitGroup
		for _, id := range []string{a.Add(base, packages), a.Add(base, packages, noise(3, 100)), a.Add(base, packages, noise(4, 100))} {
			wanting.Go(func() {
				if err := b.mover.Bring(t.Context(), b.want(id, "a")); err != nil {
					t.Error(err)
				}
			})
		}
		wanting.Wait()

		if sent := w.net.Sent("a"); sent > 17*mib {
			t.Errorf("%d bytes were sent for layers of 16 MiB", sent)
		}
	})
}

func TestASmallImageDoesNotWaitForALargeOneWithItsBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.host("a"), w.host("b")
		base := noise(1, mib/8)
		large, small := a.Add(base, noise(2, 32*mib)), a.Add(base, noise(3, 100))
		w.net.SetRate("a", mib)

		var wanting sync.WaitGroup
		defer wanting.Wait()
		wanting.Go(func() { _ = b.mover.Bring(t.Context(), b.want(large, "a")) }) // only its effect is judged
		synctest.Wait()

		began := time.Now()
		if err := b.mover.Bring(t.Context(), b.want(small, "a")); err != nil || time.Since(began) > 10*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
