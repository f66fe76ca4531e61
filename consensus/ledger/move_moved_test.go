package ledger

import (
	"testing"

	"ddocker/sched"
)

// onTheMove returns a ledger at the level in which web, container c1, is moving from gpu1 to gpu2.
// It holds resources that only one container can hold.
func onTheMove(t *testing.T, level int) *Ledger {
	t.Helper()
	l := twoHosts(t)
	must(t, l, Command{Raise: &Raise{To: level}})
	must(t, l, place("p1", "web", sched.Request{Cores: sched.CPUs(0, 1), GPUs: []sched.GPURequest{{}}, Ports: []sched.PortRequest{{Host: 80, Proto: "tcp"}}}))
	must(t, l, Command{Confirm: &Confirm{Placement: "p1", Container: "c1"}})
	must(t, l, Command{Move: &Move{Placements: []string{"p1"}, Candidates: []string{"n2"}}})
	return l
}

// rivals returns reservations that must not get the old place of web while its container may be
// started there.
func rivals() (list []Command) {
	for name, r := range map[string]sched.Request{
		"cores": {Cores: sched.CPUs(1)}, "card": {GPUs: []sched.GPURequest{{UUID: "card-n1"}}}, "port": {Ports: []sched.PortRequest{{Host: 80, Proto: "tcp"}}},
	} {
		c := place("of "+name, name, r)
		c.Reserve.Candidates = []string{"n1"}
		list = append(list, c)
	}
	return list
}

func wantTaken(t *testing.T, l *Ledger, when string, taken bool) {
	t.Helper()
	for _, c := range rivals() {
		if r := do(t, restored(t, l), c); (r.Refusal != nil) != taken {
			t.Errorf("%s: reservation of the old %s: %+v", when, c.Reserve.Name, r)
		}
	}
}

func TestWhatHasMovedHoldsItsOldPlaceUntilItsOldHostSpeaks(t *testing.T) {
	for level, taken := range map[int]bool{5: false, 6: true} {
		l := onTheMove(t, level)
		wantTaken(t, l, "on the move", taken)
		if r, refusal := l.Resolve("web"); refusal != nil || r.Node != "n2" {
			t.Errorf("web is %+v, %v", r, refusal)
		}
		must(t, l, Command{Release: &Release{Placement: "p1"}}) // the move failed
		wantTaken(t, l, "not made", taken)
		if r := do(t, l, place("p2", "web", sched.Request{})); (r.Refusal != nil) != taken {
			t.Errorf("level %d: reservation of its name: %+v", level, r)
		}
		must(t, l, Command{Observe: &Observe{Node: "n1"}})
		wantTaken(t, l, "gone", false)
	}
}

// A host may report what it saw before the move, when the container still belonged to the cluster.
func TestAnObservationOfBeforeTheMoveDoesNotFreeTheOldPlace(t *testing.T) {
	other := UnmanagedContainer{ID: "o", Name: "other"}
	l := onTheMove(t, 6)
	for _, seen := range [][]UnmanagedContainer{nil, {other}, {{ID: "c1", Name: "web", Grant: l.Node("n1").Observed.Containers[0].Grant}, other}} {
		must(t, l, Command{Observe: &Observe{Node: "n1", Containers: seen}})
		wantTaken(t, l, "on the move", true)
	}
	must(t, l, Command{Confirm: &Confirm{Placement: "p1", Container: "c2"}})
	must(t, l, Command{Observe: &Observe{Node: "n1", Containers: []UnmanagedContainer{other}}})
	wantTaken(t, l, "moved", false)
	if have := l.Node("n1").Observed.Containers; len(have) != 1 || have[0].ID != "o" {
		t.Errorf("the containers outside the cluster are %+v", have)
	}
}

// The order in the log decides between the copy of files and the move.
func TestWhatFilesAreCopiedIntoStays(t *testing.T) {
	l := twoHosts(t)
	must(t, l, place("p1", "web", sched.Request{}))
	must(t, l, Command{Confirm: &Confirm{Placement: "p1", Container: "c1"}})
	copied := Command{Confirm: &Confirm{Placement: "p1", Node: "n1", Container: "c1", Written: true}}
	move := Command{Move: &Move{Placements: []string{"p1"}, Candidates: []string{"n2"}}}
	moved := restored(t, l)
	must(t, moved, move)
	if r := do(t, moved, copied); r.Refusal == nil || r.Refusal.Code != Unknown {
		t.Errorf("copying files into a container that has moved: %+v", r)
	}
	must(t, l, copied)
	if r := do(t, restored(t, l), move); r.Refusal == nil || r.Refusal.Code != Conflict {
		t.Errorf("moving a container with copied files: %+v", r)
	}
}
