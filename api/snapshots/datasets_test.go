package snapshots

import (
	"strings"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/protocol"
)

func TestDatasetsComeBackAsTheDisksHaveThem(t *testing.T) {
	content := protocol.DatasetContent{Digest: "x"}
	old := found(t, "old", "h1")
	for _, id := range []string{"kept", "removed"} {
		old.do(ledger.Command{AddDataset: &ledger.AddDataset{Node: "oldh1", ID: id, Name: "images", Owner: "ann", Content: content}})
	}
	disks := map[string][]dataset.Copy{"h1": {
		{Version: dataset.Version{ID: "kept", Name: "images", Content: content}},
		{Version: dataset.Version{ID: "newer", Name: "images", Content: content}},
	}}
	for _, c := range []struct {
		cluster string
		disks   map[string][]dataset.Copy
		want    string
	}{
		{"new", disks, "kept images@1 ann, newer images@3 ann"},
		{"new", nil, "kept images@1 ann, removed images@2 ann"},
		{"old", disks, "kept images@1 ann"},
		{"old", nil, ""},
	} {
		now := found(t, c.cluster, "h1")
		for range 2 {
			versions := planRestore(now.Ledger, old.save(), nil).planDatasets(now.Ledger, c.disks)
			now.do(ledger.Command{InheritDatasets: &ledger.InheritDatasets{Versions: versions}})
		}
		var list []string
		for _, d := range now.Datasets() {
			list = append(list, d.ID+" "+d.Ref().String()+" "+d.Owner)
		}
		if got := strings.Join(list, ", "); got != c.want {
			t.Errorf("%s cluster, %d hosts answer: got %q, want %q", c.cluster, len(c.disks), got, c.want)
		}
	}
}

func TestADatasetThatIsNewerThanTheSnapshotComesBackPrivate(t *testing.T) {
	content := protocol.DatasetContent{Digest: "x"}
	old, now := found(t, "old", "h1"), found(t, "new", "h1")
	old.do(ledger.Command{AddDataset: &ledger.AddDataset{Node: "oldh1", ID: "removed", Name: "images", Owner: "ann", Content: content}})
	old.do(ledger.Command{RemoveDataset: &ledger.RemoveDataset{IDs: []string{"removed"}}})
	disks := map[string][]dataset.Copy{"h1": {{Version: dataset.Version{ID: "newer", Name: "bob/images#2", Content: content}}}}

	versions := planRestore(now.Ledger, old.save(), nil).planDatasets(now.Ledger, disks)
	now.do(ledger.Command{InheritDatasets: &ledger.InheritDatasets{Versions: versions}})
	if d := now.Dataset("newer"); d == nil || d.Ref().String() != "images@2" || d.Owner != "bob" || d.Contents().Shared {
		t.Errorf("got %+v", d)
	}
}
