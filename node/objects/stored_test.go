package objects

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

func TestAMoveFromBelowLevel17StillStartsItsLostContainer(t *testing.T) {
	woke := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	p := &ledger.Placement{ID: "p", Name: "nb", Woke: woke, QueueEntry: &ledger.QueueEntry{Stays: true}, Migrated: &ledger.Migrated{}}
	c := &engine.Container{ID: "c", Name: "nb"}

	for started, awaits := range map[string]bool{"": true, "2026-01-01T11:00:00Z": true, "2026-01-01T12:00:01Z": false} {
		inv := &Inventory{Started: map[string]string{c.ID: started}}
		if got := inv.awaitsStart(p, c); got != awaits {
			t.Errorf("with its last start at %q, the container awaits one: %v", started, got)
		}
	}
}
