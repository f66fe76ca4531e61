//go:build moves

package agent

import (
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The larger drain has more containers than may move at a time. Allocated bytes stand for the work of all agents.
func TestADrainOfHundredsCostsNoMoreForEachThanOneOfFew(t *testing.T) {
	few, many := measureDrain(t, 30), measureDrain(t, 300)
	for what, cost := range many {
		if cost > 1.25*few[what] {
			t.Errorf("%s for each of 300 containers: %.3g, and for each of 30: %.3g", what, cost, few[what])
		}
	}
}

// measureDrain empties a host with n containers, of which every third runs. It returns what each has cost.
func measureDrain(t *testing.T, n int) (costs map[string]float64) {
	inWorldAlone(t, 3, func(t *testing.T, w *world) {
		w.found()
		by, from := w.hosts[0], w.hosts[2]
		var running []string
		for i := range n {
			c := wanted{name: fmt.Sprintf("c%03d", i), on: from.name}
			if i%3 == 0 {
				by.mustRun(c)
				running = append(running, c.name)
			} else if _, err := by.create(w.soon(), c); err != nil {
				t.Fatal(err)
			}
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		began, first := time.Now(), ledger.See(by.inside().Log, (*ledger.Ledger).Index)
		by.evacuate(from, time.Nanosecond)
		var e protocol.Evacuation
		for e.Host == "" || slices.ContainsFunc(e.Containers, protocol.Evacuee.IsUnderWay) {
			time.Sleep(time.Second)
			if err := by.ask(http.MethodGet, protocol.FillPath(protocol.PathEvacuation, from.name), &e); err != nil || time.Since(began) > 5*time.Minute {
				t.Fatal(err, e)
			}
		}
		runtime.ReadMemStats(&after)
		costs = map[string]float64{
			"seconds":         time.Since(began).Seconds() / float64(n),
			"log entries":     float64(ledger.See(by.inside().Log, (*ledger.Ledger).Index)-first) / float64(n),
			"allocated bytes": float64(after.TotalAlloc-before.TotalAlloc) / float64(n),
		}
		moved := slices.DeleteFunc(e.Containers, func(c protocol.Evacuee) bool { return c.State != protocol.EvacueeMoved || c.Why != "" })
		left, err := from.engine().ContainerList(w.soon(), container.ListOptions{All: true})
		if got := by.running(); len(moved) != n || len(left) > 0 || err != nil || !slices.Equal(got, running) {
			t.Errorf("%d of %d have moved, %d are left, %d of %d run: %v", len(moved), n, len(left), len(got), len(running), err)
		}
	})
	return costs
}
