package backups

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

func TestAStandbyMeetsTheRulesAndIsPreferablyInAnotherZoneAndWithoutAReplica(t *testing.T) {
	l, now := ledger.New(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	do := func(c ledger.Command) {
		t.Helper()
		data, _ := ledger.Encode(c)
		if refusal := l.Apply(l.Index()+1, now, data).Refusal; refusal != nil {
			t.Fatal(refusal)
		}
	}
	do(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	for name, zone := range map[string]string{"a": "east", "b-excluded": "west", "c-near": "east", "d-replica": "west", "e-best": "west"} {
		do(ledger.Command{Register: &ledger.Register{Node: name, Name: name, Capacity: ledger.Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 64 << 30}}})
		do(ledger.Command{Observe: &ledger.Observe{Node: name, Images: []ledger.Holding{{ID: "sha256:aa"}}}})
		do(ledger.Command{LabelNode: &ledger.LabelNode{Node: name, Labels: map[string]string{"zone": zone}}})
	}
	rules := sched.Request{Only: []sched.Rule{{Words: "rule", Hosts: []string{"a", "c-near", "d-replica", "e-best"}}}}
	for name, on := range map[string]string{"p": "a", "replica": "d-replica"} {
		labels := map[string]string{"com.docker.compose.service": "web"}
		do(ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Candidates: []string{on}, Request: rules, Labels: labels, Failover: time.Minute}})
	}
	do(ledger.Command{Confirm: &ledger.Confirm{Placement: "p", Container: "c"}})
	do(ledger.Command{ReportState: &ledger.ReportState{Placement: "p", Node: "a", Container: "c", StateReport: ledger.StateReport{Runs: true, Setup: "first"}}})

	silent := map[string]time.Time{}
	plan := func() []ledger.Entrust {
		return PlanBackupHosts(hostsAt(l, silent, now), l.Subjects(), "a", noLoad)
	}
	for _, want := range []string{"e-best", "d-replica", "c-near"} {
		list := plan()
		if len(list) != 1 || list[0].BackupHost != want {
			t.Fatalf("the changes are %+v, want %s", list, want)
		}
		do(ledger.Command{Entrust: &list[0]})
		do(ledger.Command{Deposit: &ledger.Deposit{Placement: "p", BackupHost: l.NextStage(l.Placement("p").Bare), Copy: &ledger.Copy{Image: "sha256:aa", Setup: "first"}}})
		if l.IsBackupDue(l.Placement("p"), now.Add(1000*time.Hour)) || findCalm(l, l.Subjects()).index == 0 || len(plan()) > 0 {
			t.Errorf("at rest there is work for %+v", l.Placement("p").Bare)
		}
		silent[want] = now.Add(-barePatience)
	}
	if list := plan(); len(list) > 0 {
		t.Errorf("without a host that meets the rules, the changes are %+v", list)
	}
}
