package follow

import (
	"fmt"
	"testing"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/moves"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/sched"
)

// lab is a ledger with the hosts a and b, each with capacity for one container. Host a is full.
type lab struct {
	t     *testing.T
	l     *ledger.Ledger
	now   time.Time
	known map[subject]finding
}

func newLab(t *testing.T) *lab {
	w := &lab{t, ledger.New(), time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC), map[subject]finding{}}
	w.apply(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	cores, _ := sched.ParseCPUSet("0-3")
	for _, node := range []string{"a", "b"} {
		w.apply(ledger.Command{Register: &ledger.Register{Node: node, Name: node, Address: node + ":1", Capacity: ledger.Capacity{Cores: cores, Memory: 8 << 30}}})
		w.apply(ledger.Command{Observe: &ledger.Observe{Node: node}})
	}
	w.create("fill", nil)
	return w
}

func (w *lab) apply(commands ...ledger.Command) {
	w.t.Helper()
	for _, c := range commands {
		data, _ := ledger.Encode(c)
		if r := w.l.Apply(w.l.Index()+1, w.now, data); r.Refusal != nil {
			w.t.Fatalf("%s: %v", data, r.Refusal)
		}
	}
}

func (w *lab) create(name string, job *ledger.Job, volumes ...string) {
	w.t.Helper()
	w.apply(ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Image: "busybox", Candidates: []string{"a"},
		Request: sched.Request{Memory: 5 << 30}, Wait: true, Job: job, Volumes: volumes}},
		ledger.Command{Confirm: &ledger.Confirm{Placement: name, Node: "a", Container: "c-" + name}})
}

// decideAfter lets time pass, and applies the commands of one round on host a.
func (w *lab) decideAfter(wait time.Duration) *round {
	w.now = w.now.Add(wait)
	r := &round{l: w.l, now: w.now, answers: func(string) bool { return true }, known: w.known}
	r.decide("a")
	w.apply(r.commands...)
	return r
}

func (w *lab) wantFollowing(after time.Duration, want int) {
	w.t.Helper()
	r := w.decideAfter(after)
	got := w.l.SelectOn("a", func(p *ledger.Placement) bool { return p.Waits() && p.QueueEntry.Follows })
	if len(got) != want || len(r.commands) > 1 {
		w.t.Fatalf("the volume follows %d containers after %d commands, want %d", len(got), len(r.commands), want)
	}
}

func TestTheVolumeOfASweepIsExaminedOnceAndFollowsAfterTheTimeOfItsCopy(t *testing.T) {
	w := newLab(t)
	for i := range 100 {
		w.create(fmt.Sprint("fit-", i+1), &ledger.Job{Name: "fit", Index: i + 1}, "data")
	}
	if r := w.decideAfter(0); len(r.questions) != 1 || len(r.commands) != 0 {
		t.Fatalf("the first round has %d questions and %d commands", len(r.questions), len(r.commands))
	}
	find := func(stay fleet.Stay, bytes int64) {
		w.known[subject{volume: "data"}] = finding{verdict: fleet.Verdict{Stay: stay, Size: files.Size{Volumes: bytes}}}
	}
	find(fleet.StayNone, 50e9)
	w.wantFollowing(999*time.Second, 0)
	w.wantFollowing(time.Second, window)
	if r := w.decideAfter(time.Second); len(r.commands) != 0 {
		t.Errorf("a round without news proposes %+v", r.commands)
	}
	find(fleet.StayRunning, 0)
	w.wantFollowing(0, 0)
	find(fleet.StayNone, 5e12)
	w.wantFollowing(0, 0)
	w.apply(ledger.Command{Drain: &ledger.Drain{Node: "a", By: "alice"}})
	w.wantFollowing(0, window)
	off := w.l.Settings()
	off.VolumeFollow = new(int64)
	w.apply(ledger.Command{Configure: &off})
	w.wantFollowing(0, 0)
}

func TestAJobRelocatesAfterTheTimeOfItsCopyAndOnlyInThatTurn(t *testing.T) {
	w := newLab(t)
	w.create("train", &ledger.Job{Name: "train"})
	w.apply(ledger.Command{Confirm: &ledger.Confirm{Placement: "train", Container: "c-train", Written: true}})
	if r := w.decideAfter(time.Second); len(r.questions) != 0 {
		t.Error("its move is planned at once")
	}
	q := w.decideAfter(moveOverhead).questions[0]
	move := &moves.PlannedMove{Migrate: ledger.Migrate{Candidates: []string{"b"}, Request: q.of.Request}}
	move.Bytes = 5e9
	w.known[q.subject] = finding{of: q.of, hosts: q.hosts, move: move}
	if r := w.decideAfter(98 * time.Second); len(r.commands) != 0 {
		t.Fatal("it relocates too early")
	}
	allow := w.decideAfter(time.Second).commands
	if hosts := w.l.MayTake(w.l.Placement("train")); len(hosts) != 2 || hosts[0].ID != "a" {
		t.Fatalf("it may take %v", hosts)
	}
	w.apply(ledger.Command{Stop: &ledger.Stop{Placement: "train"}})
	if w.apply(allow...); w.l.Placement("train").HasQueueEntry() {
		t.Fatal("a late permission has queued a stopped job")
	}
	w.apply(ledger.Command{Wake: &ledger.Wake{Placement: "train", Node: "a", Wait: true}})
	if w.apply(allow...); w.l.Placement("train").RelocatesUnasked() {
		t.Error("the permission holds for a later wait")
	}
}

func TestTheMoveOfAJobIsNotRepeatedSoonAfterAFailureAndNeverAfterACancel(t *testing.T) {
	w := newLab(t)
	w.create("train", &ledger.Job{Name: "train"})
	w.apply(ledger.Command{Confirm: &ledger.Confirm{Placement: "train", Container: "c-train", Written: true}})
	p := w.l.Placement("train")
	move := &moves.PlannedMove{Migrate: ledger.Migrate{Candidates: []string{"b"}, Request: p.Request}}
	w.known[subject{placement: "train"}] = finding{of: p, hosts: []string{"b"}, move: move}
	wantNext := func(after time.Duration, node string) {
		t.Helper()
		w.decideAfter(after)
		queue, nodes := w.l.Next(w.now, func(*ledger.Placement, string) bool { return true })
		if nodes[0] != node || !queue[0].QueueEntry.Rank.Equal(p.QueueEntry.Rank) {
			t.Fatalf("it is dispatched to %q with the queue entry %+v, want %q", nodes[0], queue[0].QueueEntry, node)
		}
	}
	moveAndAbort := func(cancel bool) {
		w.apply(ledger.Command{Dispatch: &ledger.Dispatch{Placement: "train", Candidates: []string{"b"}}})
		w.apply(ledger.Command{Abort: &ledger.Abort{Placement: "train", Migration: w.l.Index(), Why: "no space left", Cancel: cancel}})
	}
	wantNext(time.Minute, "b")
	moveAndAbort(false)
	wantNext(9*time.Minute, "")
	wantNext(time.Minute, "b")
	moveAndAbort(true)
	wantNext(time.Hour, "")
}
