package ledger

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/sched"
)

// withMounter returns a cluster in which the container "db" on host b mounts the volume "data". "first" and "second" are on a.
func withMounter(t *testing.T, r Reserve) backedUpCluster {
	l := newBackedUpCluster(t)
	l.create("first", `{}`)
	l.create("second", `{}`)
	r.Placement, r.Name, r.Owner, r.Candidates, r.Volumes = "p", "db", "kim", []string{"b"}, []string{"data"}
	l.do(Command{Reserve: &r})
	l.do(Command{Confirm: &Confirm{Placement: "p", Container: "c"}})
	l.do(Command{Begin: &Begin{Placement: "p", Node: "b"}})
	return l
}

func (l backedUpCluster) wantAfterReport(want RemountState, report ReportRemount) {
	l.t.Helper()
	report.Placement, report.Node, report.Container = "p", "b", "c"
	l.do(Command{ReportRemount: &report})
	if state, _ := l.RemountState("p"); state != want {
		l.t.Errorf("after %+v the state is %d, want %d", report, state, want)
	}
}

func TestAnUndoOutlastsTheReportsOfEarlierRemounts(t *testing.T) {
	l := withMounter(t, Reserve{})
	l.remount("p", "data", "first")
	if away := l.VolumesAway(l.Placement("p")); len(away) != 1 || away[0].Home != "a" {
		t.Errorf("the volumes that are away: %+v", away)
	}
	earlier, undone := l.Placement("p").Remount.Volumes, map[string]string{"first": "data", "second": "data"}
	l.remount("p", "first", "second")
	l.remount("p", "second", "data")
	consistentObjects(t, l.Ledger)
	l.wantAfterReport(RemountPending, ReportRemount{Volumes: earlier, Runs: true})
	l.wantAfterReport(RemountPending, ReportRemount{Volumes: earlier, Why: "no space"})
	l.wantAfterReport(RemountPending, ReportRemount{Volumes: earlier})
	if p := l.Placement("p"); p.Dispatched() || !maps.Equal(p.Remount.Volumes, undone) || !slices.Equal(p.Volumes, []string{"data"}) {
		t.Errorf("the placement is %+v with %+v", p, p.Remount)
	}
	l.wantAfterReport(RemountFailed, ReportRemount{Volumes: undone, Why: "no space"})
	l.wantAfterReport(RemountDone, ReportRemount{Volumes: undone})
}

func TestARemountedJobKeepsItsRunAndItsSpentTime(t *testing.T) {
	l := withMounter(t, Reserve{Job: &Job{Name: "db", TimeLimit: time.Hour}, Wait: true})
	l.remount("p", "data", "first")
	before := l.Placement("p")
	l.wantAfterReport(RemountPending, ReportRemount{Volumes: before.Remount.Volumes, Runs: true})
	l.wantAfterReport(RemountPending, ReportRemount{Volumes: before.Remount.Volumes, End: &End{Code: 143, Spent: time.Minute}})
	if p := l.Placement("p"); !p.IsPausedByMove() || p.Run != before.Run || p.End != nil || p.Job.Spent != time.Minute {
		t.Errorf("the placement is %+v with %+v", p, p.Job)
	}
}

func TestARemountIsRefusedIfItWouldDamageAContainer(t *testing.T) {
	joined := withMounter(t, Reserve{})
	beside := sched.Request{Host: "b", HostReason: sched.CompanionReason("db")}
	joined.do(Command{Reserve: &Reserve{Placement: "q", Name: "sidecar", Candidates: []string{"b"}, Request: beside}})
	moving := withMounter(t, Reserve{})
	moving.do(Command{Migrate: &Migrate{Placement: "p", Container: "c", Candidates: []string{"c"}}})
	for want, l := range map[string]backedUpCluster{"--rm": withMounter(t, Reserve{AutoRemove: true}), "--volumes-from": joined, "is moving": moving} {
		if refusal := l.refuseRemount(l.Placement("p")); refusal == nil || !strings.Contains(refusal.Message, want) {
			t.Errorf("the refusal is %v, want %q", refusal, want)
		}
	}
}
