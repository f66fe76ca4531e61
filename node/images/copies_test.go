package images_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"ddocker/machine/engine/enginetest"
	"ddocker/node/nodetest"
)

func TestHostThatDoesNotKnowOfAnImageYetAsksTheLedger(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[1]
		h.Replica.Lag()
		id := w.Hosts[0].Publish("web:1", "code")
		h.BringImage(id, "web:1")
		h.WantTag("web:1", id)
	})
}

func TestCopyThatFailsForAMomentIsMadeWithinAMinute(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		failures := 2
		w.Asking = func(context.Context, string) error {
			if failures--; failures >= 0 {
				return nodetest.ErrUnplugged
			}
			return nil
		}
		id := w.Hosts[0].Publish("web:1", "code")
		w.Hosts[0].Run()
		w.Within(time.Minute, "both hosts have it", func() bool { return len(w.Holders(id)) == 2 })
		w.Hosts[0].WantWarnings("no route to host", "no route to host")
	})
}

func TestHostThatNeverTakesACopyIsAskedSeldom(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		began, asked := time.Now(), []time.Duration{}
		w.Asking = func(context.Context, string) error {
			asked = append(asked, time.Since(began).Round(time.Second))
			time.Sleep(3 * time.Minute) // which is longer than any pause
			began = time.Now()
			return nodetest.ErrUnplugged
		}
		w.Hosts[0].Publish("web:1", "code")
		w.Hosts[0].Run()
		time.Sleep(30 * time.Minute)
		w.Hosts[0].End()
		want := []time.Duration{0, 5, 10, 20, 40, 80, 120, 120}
		for i := range want {
			want[i] *= time.Second
		}
		if !slices.Equal(asked, want) {
			t.Errorf("asked after pauses of %v, want %v", asked, want)
		}
	})
}

func TestCopyToAHostThatBecomesUselessGoesElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(h *nodetest.Host)
		warning string
	}{
		"its engine hangs": {func(h *nodetest.Host) {
			h.Twin.SetLatency(enginetest.Load, time.Hour)
			time.AfterFunc(5*time.Second, h.Twin.Hang)
		}, "host n2 is out of order: its Docker Engine does not answer"},
		"it dies": {func(h *nodetest.Host) {
			h.Twin.SetLatency(enginetest.Load, time.Hour)
			h.W.Die(h.ID)
		}, "host n2 does not answer"},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.InWorld(t, 3, func(w *nodetest.World) {
				w.Asking = func(_ context.Context, id string) error {
					if id == "id-n2" {
						c.happens(w.Hosts[1])
					}
					return nil
				}
				id := w.Hosts[0].Publish("web:1", "code")
				w.Hosts[1].Run()
				w.Hosts[0].Run()
				w.Within(time.Minute, "another host has it", func() bool { return len(w.Holders(id)) == 2 })
				nodetest.WantList(t, "holders", w.Holders(id), "n1", "n3")
				w.Hosts[0].WantWarnings(c.warning)
			})
		})
	}
}

func TestCopiesDoNotWaitForOneAnother(t *testing.T) {
	nodetest.InWorld(t, 4, func(w *nodetest.World) {
		var mu sync.Mutex
		open := []string{}
		w.Asking = func(ctx context.Context, id string) error {
			mu.Lock()
			open = append(open, id)
			mu.Unlock()
			if id == "id-n2" {
				<-ctx.Done() // stands still
			}
			time.Sleep(time.Minute)
			return ctx.Err()
		}
		first := w.Hosts[0].Publish("a:1", "a")
		second := w.Hosts[0].Publish("b:1", "b")
		w.Hosts[0].Publish("c:1", "c")
		w.Hosts[0].Run()
		time.Sleep(30 * time.Second)
		mu.Lock()
		slices.Sort(open)
		nodetest.WantList(t, "asked at once", open, "id-n2", "id-n3")
		mu.Unlock()
		time.Sleep(time.Minute)
		nodetest.WantList(t, "holders of the first", w.Holders(first), "n1")
		nodetest.WantList(t, "holders of the second", w.Holders(second), "n1", "n3")
	})
}
