package ledger

import (
	"testing"
	"time"
)

func TestTheNewestSuccessorCounts(t *testing.T) {
	l := manyHosts(1)
	old := &Placement{ID: "old", Node: "n0"}
	for age, id := range []string{"newest", "earlier", "first"} {
		l.nodes["n0"].held[id] = &Placement{ID: id, Node: "n0", Replaces: old.ID, Created: start().Add(-time.Duration(age) * time.Minute)}
	}

	for range 50 { // each walk through a map has another order
		if got := l.Successor(old).ID; got != "newest" {
			t.Fatalf("the successor is %s", got)
		}
	}
}
