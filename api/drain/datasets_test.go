package drain_test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/protocol"
)

func TestHostGoesOnlyWhenItsDatasetIsElsewhere(t *testing.T) {
	withDrain(t, func(w *apitest.World) {
		n1, n2 := w.Hosts[0], w.Hosts[1]
		n2.Disks.SetFull(true)
		d := n1.AddDataset("images", "ann", map[string]string{"a": "text"})
		if err := n1.API.BringDataset(w.Context(), n2.ID, d.ID, disk.ForImage); !errors.Is(err, dataset.ErrNoSpace) {
			t.Errorf("a copy to a full disk: %v", err)
		}
		w.Settle()
		if f := n1.API.ListFetches(w.Context()); len(f) != 1 || f[0].Host != "n2" || !f[0].NoSpace {
			t.Errorf("fetches: %+v", f)
		}
	}, func(w *apitest.World, show func() protocol.Evacuation) {
		n1, n2 := w.Hosts[0], w.Hosts[1]
		if d := show().Datasets[0]; d.State != protocol.EvacueeStays || d.Why == "" {
			t.Errorf("without room: %+v", d)
		}
		n1.Fail()
		n2.Want(http.StatusConflict, "last copy of the datasets images@1", wire.Del, "/ddocker/nodes/n1", "")
		n1.Return()
		n2.Disks.SetFull(false)
		time.Sleep(30 * time.Second)
		if d := show().Datasets[0]; d != (protocol.Evacuee{Name: "images@1", User: "ann", State: protocol.EvacueeMoved, To: "n2"}) {
			t.Errorf("with room: %+v", d)
		}
		n1.Fail()
		n2.Want(http.StatusOK, "", wire.Del, "/ddocker/nodes/n1", "")
	})
}
