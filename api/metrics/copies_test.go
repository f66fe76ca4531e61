package metrics_test

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/metrics"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// counting runs the meters of n hosts, of which n1 and n2 have a free GPU. Stop ends that of n1.
func counting(t *testing.T, n int, play func(w *apitest.World, stop func())) {
	apitest.InWorld(t, n, func(w *apitest.World) {
		w.PlugGPUs()
		var meters sync.WaitGroup
		w.Cleanup(meters.Wait)
		first, stop := context.WithCancel(w.Context())
		defer stop()
		for i, h := range w.Hosts {
			ctx := w.Context()
			if i == 0 {
				ctx = first
			}
			meters.Go(func() { metrics.Count(ctx, h.API.Fleet) })
		}
		play(w, stop)
	})
}

// freeSeconds returns what the last host reports for n1, and the number of its warnings.
func freeSeconds(w *apitest.World) (seconds float64, warnings int) {
	w.Helper()
	synctest.Wait()
	answer := apitest.Read[protocol.Usage](w, w.Hosts[len(w.Hosts)-1].Want(http.StatusOK, "", wire.Get, "/ddocker/usage?by=host", ""))
	for _, r := range answer.Rows {
		if r.Host == "n1" {
			seconds += r.Free
		}
	}
	return seconds, len(answer.Missing)
}

func TestHoursOutliveTheirHostAndAllItsReplicas(t *testing.T) {
	counting(t, 6, func(w *apitest.World, stop func()) {
		time.Sleep(5*time.Minute + 20*time.Second)
		stop()
		want, _ := freeSeconds(w)
		if want < 300 {
			t.Fatalf("n1 has counted %v seconds", want)
		}
		for _, h := range w.Hosts[:5] {
			h.Fail()
			if got, warnings := freeSeconds(w); got != want || warnings != 1 {
				t.Errorf("while %s is down, n1 has %v seconds instead of %v, with %d warnings", h.ID, got, want, warnings)
			}
			w.Hosts[5].Want(http.StatusOK, "", wire.Del, "/ddocker/nodes/"+h.API.Cfg.Name, "")
			time.Sleep(61 * time.Second)
			if got, warnings := freeSeconds(w); got != want || warnings != 0 {
				t.Errorf("without %s, n1 has %v seconds instead of %v, with %d warnings", h.ID, got, want, warnings)
			}
		}
	})
}

func TestADeadHostLosesAMinuteAndARemovedOneNothing(t *testing.T) {
	for name, lost := range map[string]float64{"dead": 60, "removed while it runs": 0} {
		t.Run(name, func(t *testing.T) {
			counting(t, 3, func(w *apitest.World, _ func()) {
				time.Sleep(3*time.Minute + 20*time.Second)
				want, _ := freeSeconds(w)
				if lost > 0 {
					w.Hosts[0].Fail()
				}
				w.Hosts[1].Want(http.StatusOK, "", wire.Del, "/ddocker/nodes/n1?force=1", "")
				if got, _ := freeSeconds(w); got > want || got < want-lost || want < 180 {
					t.Errorf("n1 has %v of its %v seconds", got, want)
				}
			})
		})
	}
}

func TestSurplusCopiesAreDropped(t *testing.T) {
	counting(t, 6, func(w *apitest.World, _ func()) {
		for _, h := range w.Hosts[1:4] { // so the last two must keep copies
			h.Fail()
		}
		time.Sleep(2 * time.Minute)
		w.Mu.Lock()
		clear(w.Down)
		w.Mu.Unlock()
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		kept := map[string]int{}
		for _, h := range w.Hosts {
			ids, _ := h.API.Cfg.Usage.Copies()
			for _, id := range ids {
				kept[id]++
			}
		}
		for _, h := range w.Hosts[:2] {
			if n := kept[h.API.Cfg.Usage.ID()]; n < 2 || n > 3 {
				t.Errorf("%d hosts have a copy of %s", n, h.ID)
			}
		}
	})
}
