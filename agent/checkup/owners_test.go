package checkup

import (
	"slices"
	"testing"

	"ddocker/api/apitest"
	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/machine/engine/survey"
)

func TestWhatFillsADiskHasTheLedgersOwner(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		id := w.Hosts[0].Create("job", apitest.BodyWithVolume("data"))
		w.Propose(ledger.Command{Inherit: &ledger.Inherit{Things: ledger.Things{Given: map[string]string{"given": "carol"}}}})
		d := doctor.Disk{Content: survey.Content{
			Containers: []survey.Container{{ID: id, Name: id[:12], Owner: "first", Volumes: []string{"anonymous"}}, {ID: "outside", Name: "out", Owner: "of its image"}, {ID: "given"}},
			Volumes:    []survey.Volume{{Name: "data"}, {Name: "anonymous"}, {Name: "unused"}},
		}}
		w.Log.Replica().View(func(l *ledger.Ledger) { nameOwners(l, "id-n1", []doctor.Disk{d}) })
		got := []string{d.Containers[0].Name, d.Containers[0].Owner, d.Containers[1].Owner, d.Containers[2].Owner, d.Volumes[0].Owner, d.Volumes[1].Owner, d.Volumes[2].Owner}
		if !slices.Equal(got, []string{"job", "bob", "", "carol", "bob", "bob", ""}) {
			t.Errorf("got %q", got)
		}
	})
}
