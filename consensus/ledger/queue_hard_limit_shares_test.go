package ledger

import (
	"strings"
	"testing"

	"ddocker/settings"
)

// exemptShare returns the reservation of a share with --rm on the GPU with this UUID, or with "" on any GPU.
func exemptShare(name string, gibs int64, uuid string) *Reserve {
	r := share(name, gibs, "n1", "n2")
	r.AutoRemove, r.Request.GPUs[0].UUID = true, uuid
	return r
}

func shareOfBob(name string, gibs int64, uuid string) *Reserve {
	r := exemptShare(name, gibs, uuid)
	r.Owner, r.AutoRemove, r.Wait = "bob", false, true
	return r
}

func TestExemptSharesSpreadToNoMoreGPUsThanTheHardLimit(t *testing.T) {
	l := sharing(t, settings.Limit{HardGPUs: new(1.5)}, 2, 2)
	create(t, l, exemptShare("stopped", 1, "GPU-n2-1"))
	stopShare(t, l, "stopped")
	create(t, l, exemptShare("a", 1, "GPU-n1-0"))
	create(t, l, exemptShare("b", 1, "GPU-n1-1"))
	wantOverLimit(t, l, Later, Command{Reserve: exemptShare("third", 1, "GPU-n2-0")})
	wantOverLimit(t, l, Later, Command{Reserve: exemptShare("whole", 0, "")})
	wantOverLimit(t, l, Later, Command{Wake: &Wake{Placement: "stopped", Node: "n2"}})
	l.level = 29
	create(t, l, exemptShare("third", 1, "GPU-n2-0"))
}

func TestAnExemptShareIsSteeredToItsAccountsGPU(t *testing.T) {
	l := sharing(t, settings.Limit{HardGPUs: new(1.0)}, 1, 2)
	create(t, l, shareOfBob("fullest", 20, "GPU-n1-0"))
	create(t, l, shareOfBob("fuller", 18, "GPU-n2-0"))
	stopped := exemptShare("stopped", 4, "")
	create(t, l, stopped)
	stopShare(t, l, "stopped")
	create(t, l, exemptShare("first", 1, "GPU-n2-1"))
	for _, c := range []Command{{Reserve: exemptShare("new", 1, "")}, {Wake: &Wake{Placement: "stopped", Node: "n2"}}} {
		if p := must(t, l, c); p.Grant.GPUs[0] != "GPU-n2-1" {
			t.Errorf("%s is on %v", p.Name, p.Grant.GPUs)
		}
	}
}

func TestAQueuedExemptShareWaitsOnlyForItsAccountsGPU(t *testing.T) {
	l := sharing(t, settings.Limit{HardGPUs: new(1.0)}, 1, 2)
	create(t, l, exemptShare("first", 1, "GPU-n2-1"))
	create(t, l, shareOfBob("neighbour", 22, "GPU-n2-1"))
	create(t, l, shareOfBob("fuller", 18, "GPU-n2-0"))
	r := exemptShare("second", 2, "")
	r.Wait = true
	w := create(t, l, r)
	if why := l.Gate().CheckHardLimit(w); why == nil || !strings.Contains(why.Message, "GPU-n2-1 of host n2") {
		t.Fatalf("the queued share is held back by %v", why)
	}
	stopShare(t, l, "neighbour")
	_, nodes := l.Next(l.at, func(*Placement, string) bool { return true })
	if hosts := l.MayTake(w); len(hosts) != 1 || nodes[0] != "n2" {
		t.Fatalf("the share waits for %d hosts, and fits on %q", len(hosts), nodes)
	}
	if p := must(t, l, Command{Dispatch: &Dispatch{Placement: w.ID, Candidates: nodes}}); p.Grant.GPUs[0] != "GPU-n2-1" {
		t.Errorf("the share is on %v", p.Grant.GPUs)
	}
}

func TestTwoExemptSharesLeaveTheirGPUTogetherOrByADrain(t *testing.T) {
	setUp := func() *Ledger {
		l := sharing(t, settings.Limit{HardGPUs: new(1.0)}, 1, 2)
		create(t, l, exemptShare("a", 1, ""))
		create(t, l, exemptShare("b", 1, ""))
		return l
	}
	move := Command{Migrate: &Migrate{Placement: "a", Container: "id of a", Request: share("", 1).Request, Candidates: []string{"n2"}}}
	must(t, setUp(), Command{Move: &Move{Placements: []string{"a", "b"}, Candidates: []string{"n2"}}})

	l := setUp()
	wantOverLimit(t, l, Later, move)
	must(t, l, Command{Drain: &Drain{Node: "n1"}})
	must(t, l, move)

	l = setUp()
	stopShare(t, l, "b")
	must(t, l, move)
	wantOverLimit(t, l, Later, Command{Wake: &Wake{Placement: "b", Node: "n1"}}) // it would stay behind
}

func TestOneOutgrownShareBeyondTheHardLimitStopsForAnotherUser(t *testing.T) {
	l := sharing(t, settings.Limit{HardGPUs: new(2.0)}, 1, 1)
	for _, node := range []string{"n1", "n2"} {
		p := create(t, l, exemptShare(node, 1, "GPU-"+node+"-0"))
		must(t, l, Command{Outgrow: &Outgrow{Placement: p.ID, Node: node, Excess: Excess{Container: p.Container}}})
	}
	want := func(when string, first bool) {
		t.Helper()
		if a, b := l.MustReturnGPU(l.Placement("n1"), l.at), l.MustReturnGPU(l.Placement("n2"), l.at); a != first || b {
			t.Errorf("%s, the shares must stop: %t and %t", when, a, b)
		}
	}
	create(t, l, shareOfBob("whole", 0, ""))
	want("within the limit", false)
	setHardLimit(t, l, 1)
	want("beyond the limit", true)
	must(t, l, Command{Chown: &Chown{To: "alice", From: "bob"}})
	want("with only their owner waiting", false)
}
