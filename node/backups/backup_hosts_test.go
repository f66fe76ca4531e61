package backups

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

func hostsAt(l *ledger.Ledger, silent map[string]time.Time, now time.Time) copyplan.Hosts {
	return copyplan.Hosts{Ledger: l, Alive: func(node string) bool { return silent[node].IsZero() }, SilentSince: silent, Now: now}
}

func noLoad(string) sched.Load { return sched.Load{} }

func TestWhenAnotherBackupHostIsChosenAndACopyIsDue(t *testing.T) {
	l, began := ledger.New(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	do := func(c ledger.Command) {
		t.Helper()
		data, _ := ledger.Encode(c)
		if refusal := l.Apply(l.Index()+1, began, data).Refusal; refusal != nil {
			t.Fatal(refusal)
		}
	}
	do(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	for name, memory := range map[string]int64{"a": 64, "b-small": 8, "c": 64, "d": 64} {
		do(ledger.Command{Register: &ledger.Register{Node: name, Name: name, Capacity: ledger.Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: memory << 30}}})
		do(ledger.Command{Observe: &ledger.Observe{Node: name, Images: []ledger.Holding{{ID: "sha256:aa"}}}})
	}
	do(ledger.Command{Reserve: &ledger.Reserve{Placement: "p", Name: "nb", Candidates: []string{"a"}, Request: sched.Request{Memory: 16 << 30}, Backup: 24 * time.Hour,
		Avoids: []ledger.Avoid{{Key: ledger.AvoidContainer, Value: "db"}}}})
	do(ledger.Command{Confirm: &ledger.Confirm{Placement: "p", Container: "c"}})
	silent := map[string]time.Time{}
	wantBackupHost := func(after time.Duration, want string) {
		t.Helper()
		got := "no change"
		for _, e := range PlanBackupHosts(hostsAt(l, silent, began.Add(after)), l.Subjects(), "a", noLoad) {
			got = e.BackupHost
			do(ledger.Command{Entrust: &e})
		}
		if got != want {
			t.Fatalf("after %v: %q, want %q", after, got, want)
		}
	}
	wantDue := func(after time.Duration) {
		t.Helper()
		if p := l.Placement("p"); l.IsBackupDue(p, began.Add(after-time.Second)) || !l.IsBackupDue(p, began.Add(after)) {
			t.Fatalf("%+v is not due after just %v", p.Backup, after)
		}
	}
	deposit := func(d ledger.Deposit) {
		d.Placement, d.BackupHost = "p", l.NextStage(l.Placement("p").Backup)
		do(ledger.Command{Deposit: &d})
	}
	wantBackupHost(0, "c")
	deposit(ledger.Deposit{Copy: &ledger.Copy{Image: "sha256:aa"}})
	wantDue(time.Minute)
	do(ledger.Command{Observe: &ledger.Observe{Node: "c", Seen: l.Index()}}) // its image is gone
	wantDue(15 * time.Minute)

	silent["c"] = began
	wantBackupHost(copyplan.Patience-time.Second, "no change")
	wantBackupHost(copyplan.Patience, "d")
	deposit(ledger.Deposit{Why: "full", Unfit: true})
	wantBackupHost(copyplan.Patience, "")
	wantBackupHost(copyplan.Patience, "no change")
	if b := l.Placement("p").Backup; b.Failure.Why != "full" || b.Copy.Node != "c" {
		t.Errorf("it is %+v", b)
	}
	delete(silent, "c")
	wantDue(15 * time.Minute)
	wantBackupHost(15*time.Minute, "c")

	do(ledger.Command{Reserve: &ledger.Reserve{Placement: "db", Name: "db", Candidates: []string{"c"}}})
	if _, refusal := l.PlanContainerRestore(&ledger.RestoreContainer{Placement: "p"}); refusal == nil || !strings.Contains(refusal.Message, "does not meet affinity:container!=db") {
		t.Errorf("a restore beside db is refused with %v", refusal)
	}
	setDisk := func(node string, lacks protocol.DiskShortage) {
		do(ledger.Command{ID: fmt.Sprint(l.Index()), ReportDisk: &ledger.ReportDisk{Node: node, Shortage: lacks}})
	}
	setDisk("c", protocol.ShortOfSpace)
	setDisk("d", protocol.ShortOfSpace)
	wantBackupHost(15*time.Minute, "no change")
	silent["c"] = began
	wantBackupHost(15*time.Minute, "")
	if b := l.Placement("p").Backup; !strings.Contains(b.Failure.Why, "disk space") || b.Copy.Node != "c" {
		t.Errorf("with full disks it is %+v", b)
	}
	delete(silent, "c")
	setDisk("c", "")
	wantBackupHost(15*time.Minute, "c")
	setDisk("d", "")
	wantBackupHost(15*time.Minute, "d")
}
