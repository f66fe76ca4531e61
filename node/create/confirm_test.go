package create_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestSimultaneousCreatesShareTheirConfirmationButNotARefusal(t *testing.T) {
	for _, c := range []struct{ released, entries int }{{-1, 2}, {1, 6}, {3, 6}} {
		nodetest.InWorld(t, 1, func(w *nodetest.World) {
			h, entries := w.Hosts[0], make(chan bool, 99)
			h.Replica.Before(func(c ledger.Command) {
				if c.Confirm != nil || c.Confirms != nil {
					entries <- true
					time.Sleep(time.Second)
				}
			})
			var creates sync.WaitGroup
			for i := range 5 {
				p, index := h.Reserve(fmt.Sprint("c", i), sched.Request{})
				creates.Go(func() {
					_, _, err := h.Realize(w.Context(), p.ID, index, "", []byte(nodetest.Plain))
					if (err != nil) != (i == c.released) || err == nil && w.Placement(p.ID).Container == "" {
						t.Errorf("%+v: %s: %v, %+v", c, p.Name, err, w.Placement(p.ID))
					}
				})
				if time.Sleep(100 * time.Millisecond); i == c.released {
					w.Propose(ledger.Command{Release: &ledger.Release{Placement: p.ID}})
				}
			}
			if creates.Wait(); len(entries) != c.entries {
				t.Errorf("%+v: %d entries", c, len(entries))
			}
		})
	}
}
