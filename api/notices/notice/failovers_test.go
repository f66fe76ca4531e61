package notice

import (
	"strings"
	"testing"
	"time"

	"ddocker/api/status"
	"ddocker/consensus/ledger"
)

func TestTheLaterOfARestartAndAFailoverThatWasTakenBackIsTold(t *testing.T) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for later, want := range map[time.Duration]string{time.Hour: "web stays on h1", -time.Hour: "web went down with h1"} {
		p := &ledger.Placement{
			Name: "web", Failovers: []ledger.Failover{{At: at, Started: at, From: "h1", To: "h1", Restarted: true}},
			Migrated: &ledger.Migrated{At: at.Add(later), From: "h1", Resumed: true},
		}
		if got := tellFailover(ledger.New(), new(status.OfPlacement(ledger.New(), p))); len(got) != 1 || !strings.HasPrefix(got[0].Text.String(), want) {
			t.Errorf("taken back %v after the restart: %v", later, got)
		}
	}
}
