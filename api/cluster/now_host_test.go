package cluster

import (
	"testing"
	"time"

	"ddocker/api/local"
	"ddocker/consensus/ledger"
)

func TestAContainerIsMovingUntilItsNewHostReportsItsStart(t *testing.T) {
	at := time.Unix(1e9, 0)
	switched := &ledger.Placement{ID: "p", Container: "c", Migration: &ledger.Migration{Stage: ledger.MigrationSwitched, Ran: true}}
	started := &ledger.Placement{ID: "p", Container: "c", Woke: at, Migrated: &ledger.Migrated{At: at, End: &ledger.End{Code: 137, At: at}}}
	dispatched := *started
	dispatched.QueueEntry = &ledger.QueueEntry{}
	for name, c := range map[string]struct {
		asked, now   *ledger.Placement
		engine, want string
	}{
		"made on the target":       {switched, switched, "created", "starting"},
		"to be started":            {&dispatched, &dispatched, "created", "starting"},
		"started since the answer": {switched, started, "created", "starting"},
		"started":                  {&dispatched, started, "running", "running"},
	} {
		f := hostFacts{node: &ledger.Node{}, placed: []*ledger.Placement{c.now}}
		f.said.placed, f.said.Containers = []*ledger.Placement{c.asked}, []local.ContainerState{{ID: "c", State: c.engine}}
		f.readStatuses(ledger.New())
		if list, _ := f.containers(); list[0].State != c.want || list[0].Moving != (c.want == "starting") {
			t.Errorf("%s: %+v", name, list[0])
		}
	}
}
