package images_test

import (
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
)

func TestACopyOnADrainedHostMakesNoOtherSpare(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Propose(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
		id := w.Hosts[0].Publish("web:1", "code")
		for _, h := range w.Hosts[1:] {
			h.BringImage(id, "web:1")
		}

		w.Propose(ledger.Command{Drain: &ledger.Drain{Node: w.Hosts[1].ID}})
		w.Hosts[2].Fill()
		w.Hosts[2].WantTag("web:1", id)

		w.Hosts[1].Fill()
		w.Hosts[1].WantTag("web:1", "")
	})
}
