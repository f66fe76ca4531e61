package ledger

import (
	"fmt"
	"slices"
	"testing"

	"ddocker/protocol"
)

func TestAFullClusterTakesVersionsAgainAfterAPrune(t *testing.T) {
	l := New()
	l.level = Version
	var ids []string
	for i := range maxDatasets {
		ids = append(ids, fmt.Sprint(i))
		l.putDataset(&Dataset{ID: ids[i], Name: "rows", Number: i + 1, Content: protocol.DatasetContent{Digest: "d"}})
	}
	if fill := l.DatasetFill(); fill.Used != fill.Max || l.CheckNewVersion("rows", "", Privacy{}) == nil {
		t.Fatalf("the cluster is not full with %v", fill)
	}

	for batch := range slices.Chunk(ids[1:], protocol.MaxPrunedVersions) {
		l.removeDatasets(&RemoveDataset{IDs: batch})
	}
	consistentDatasets(t, l)
	if l.DatasetFill().Used != 1 || l.HighestNumber("rows") != maxDatasets || l.CheckNewVersion("rows", "", Privacy{}) != nil {
		t.Errorf("after the prune: %v, and the highest number is %d", l.DatasetFill(), l.HighestNumber("rows"))
	}
}
