package runner

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/sched"
)

func TestTheLedgerLearnsOfAPauseAndOfItsEnd(t *testing.T) {
	for _, paused := range []bool{true, false} {
		p := &ledger.Placement{ID: "p", Node: "here", Container: "c", Failover: time.Minute, Backup: &ledger.Backup{}}
		p.Seen = ledger.StateReport{Runs: true, Paused: !paused, Setup: "first"}
		l := &Look{Node: "here", Now: noon, Current: true, Placement: p, Container: &engine.Details{Running: true, Paused: paused, Setup: "first"}}
		if Next(l) != ReportState || l.stateReport().Paused != paused {
			t.Errorf("paused %t: action %d with %+v", paused, Next(l), l.stateReport())
		}
	}
}

// A standby that watches a container asks the leader each second. The backup of a stopped one may stay for years.
func TestAStandbyDoesNotWatchAContainerThatWillNotRun(t *testing.T) {
	l := ledger.New()
	do := func(c ledger.Command) {
		t.Helper()
		data, _ := ledger.Encode(c)
		if refusal := l.Apply(l.Index()+1, noon, data).Refusal; refusal != nil {
			t.Fatal(refusal)
		}
	}
	do(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	for _, name := range []string{"dead", "here"} {
		do(ledger.Command{Register: &ledger.Register{Node: name, Name: name, Capacity: ledger.Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 64 << 30}}})
		do(ledger.Command{Observe: &ledger.Observe{Node: name}})
	}
	do(ledger.Command{Reserve: &ledger.Reserve{Placement: "p", Name: "db", Candidates: []string{"dead"}, Failover: time.Minute, Backup: time.Hour}})
	do(ledger.Command{Confirm: &ledger.Confirm{Placement: "p", Container: "c"}})
	do(ledger.Command{ReportState: &ledger.ReportState{Placement: "p", Node: "dead", Container: "c", StateReport: ledger.StateReport{Runs: true, Setup: "first"}}})
	do(ledger.Command{Entrust: &ledger.Entrust{Placement: "p", Node: "dead", BackupHost: "here"}})
	do(ledger.Command{Deposit: &ledger.Deposit{Placement: "p", BackupHost: l.NextStage(l.Placement("p").Backup), Copy: &ledger.Copy{Setup: "first"}}})
	do(ledger.Command{Remove: &ledger.Remove{Node: "dead"}})

	n := &Runners{Host: &host.Host{Cfg: host.Config{ID: "here"}}}
	if !n.mayFailOverHere(l, l.PlacementOrLost("p")) {
		t.Error("a container that should run is not watched")
	}
	do(ledger.Command{Displace: &ledger.Displace{Placement: "p"}})
	if p := l.PlacementOrLost("p"); p == nil || n.mayFailOverHere(l, p) {
		t.Errorf("%+v is watched, or has lost its backup", p)
	}
}
