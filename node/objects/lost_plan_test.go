package objects_test

import (
	"fmt"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/node/objects"
)

func TestOnlyTheSameDataProvesThatAThingWasRemoved(t *testing.T) {
	was := ledger.Storage{Root: "a", Store: "overlay2", Run: "1"}
	restarted := ledger.Storage{Root: "a", Store: "overlay2", Run: "2"}
	other := map[string]string{"other": "other"}
	volume := ledger.Object{Kind: ledger.Volume, Name: "data", On: []ledger.Instance{{Node: "n", ID: "data"}}}
	for name, c := range map[string]struct {
		objects.Inventory
		missed  string // numbers of containers and volumes
		removed bool   // the volume, if the host was out of the cluster meanwhile
	}{
		"the same run":           {objects.Inventory{Storage: was}, "0 0", true},
		"a restart":              {objects.Inventory{Storage: restarted, Volumes: other}, "0 0", true},
		"no volume at all":       {objects.Inventory{Storage: restarted}, "0 1", false},
		"a silent volume driver": {objects.Inventory{Storage: was, Volumes: other, Partial: true}, "0 1", false},
		"another image store":    {objects.Inventory{Storage: ledger.Storage{Root: "a", Store: "overlayfs", Run: "2"}, Volumes: map[string]string{"data": "data"}}, "1 0", false},
		"another data directory": {objects.Inventory{Storage: ledger.Storage{Root: "b", Store: "overlay2", Run: "2"}, Volumes: other}, "1 1", false},
	} {
		host := ledger.Register{Node: "n", Name: "gpu1"}
		want := objects.Expected{Node: &ledger.Node{Register: host, Storage: was}, Placed: []*ledger.Placement{{ID: "p", Container: "c"}}, Objects: []*ledger.Object{&volume}}
		if m := objects.PlanMiss(want, &c.Inventory, nil); fmt.Sprint(len(m.Containers), len(m.Objects)) != c.missed {
			t.Errorf("%s: %+v, want %s", name, m, c.missed)
		}
		want = objects.Expected{Node: &ledger.Node{Register: host}, Lost: []ledger.LostObject{{Object: volume, Host: "gpu1", Storage: was}}}
		if m := objects.PlanMiss(want, &c.Inventory, nil); len(m.Removed) == 1 != c.removed {
			t.Errorf("%s, after a new join: %+v", name, m)
		}
	}
}
