package ledger

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// turnsLab is a host with some GPUs, whose ledger is restored from its snapshot after each command.
type turnsLab struct{ *script }

func newTurnsLab(t *testing.T, level, gpus int) turnsLab {
	w := turnsLab{&script{t: t, ledger: New(), at: start()}}
	w.ledger.raise(&Raise{level})
	register := "register n1 gpu1 cores=0-7 memory=8"
	for i := range gpus {
		register += fmt.Sprintf(" card=GPU-%d:titan", i)
	}
	w.do(register, "configure buffer=0:0", "observe n1")
	return w
}

func (w turnsLab) do(steps ...string) {
	w.t.Helper()
	for _, step := range steps {
		w.at = w.at.Add(time.Second)
		if result := w.run(strings.Fields(step)); strings.HasPrefix(result, "refused") {
			w.t.Fatalf("%s: %s", step, result)
		}
		consistent(w.t, w.ledger)
		w.ledger = w.restarted()
	}
}

// add creates a container with a GPU, and starts it if it gets a place.
func (w turnsLab) add(name, terms string) {
	w.t.Helper()
	w.do(fmt.Sprintf("reserve %s %[1]s on=n1 wait gpu=titan %s", name, terms), fmt.Sprintf("confirm %s c%[1]s", name), "begin "+name+" on=n1")
}

func (w turnsLab) submit(owner, job, terms string) {
	w.t.Helper()
	w.add(job, fmt.Sprintf("owner=%s job=%s %s", owner, job, terms))
}

func (w turnsLab) sweep(owner, job string, members int) {
	w.t.Helper()
	for i := 1; i <= members; i++ {
		w.add(fmt.Sprint(job, i), fmt.Sprintf("owner=%s job=%s/index=%d", owner, job, i))
	}
}

// end ends containers, and dispatches what the leader would. It checks that these are the wanted containers.
func (w turnsLab) end(names, want string) {
	w.t.Helper()
	for name := range strings.FieldsSeq(names) {
		w.do(fmt.Sprintf("rest %s c%[1]s on=n1 exit=1", name))
	}

	var started []string
	queue, nodes := w.ledger.Next(w.at, func(*Placement, string) bool { return true })
	for i, p := range queue {
		if nodes[i] != "" {
			w.do("call "+p.ID+" on=n1", "begin "+p.ID+" on=n1")
			started = append(started, p.ID)
		}
	}
	if got := strings.Join(started, " "); got != want {
		w.t.Fatalf("after the end of %s, %q start, want %q", names, got, want)
	}
}

func (w turnsLab) wantQueue(want string) {
	w.t.Helper()
	if got := strings.ReplaceAll(w.run([]string{"line"}), ",", ""); got != want {
		w.t.Fatalf("the queue is %q, want %q", got, want)
	}
}

func (w turnsLab) wantWhy(first, second, want string) {
	w.t.Helper()
	if got := w.ledger.WhyBefore(w.ledger.Placement(first), w.ledger.Placement(second), w.at); !strings.Contains(got, want) {
		w.t.Errorf("%s is before %s because it %s, want %q", first, second, got, want)
	}
}

func TestATrialGoesBeforeItsOwnersSweepAlsoWhenItIsRetried(t *testing.T) {
	for _, gpus := range []int{1, 2} {
		w := newTurnsLab(t, Version, gpus)
		w.sweep("alice", "s", gpus+3)
		w.submit("alice", "try", "")
		w.wantWhy("try", fmt.Sprint("s", gpus+1), "fewer running members")

		w.end("s1", "try")
		w.end("try", fmt.Sprint("s", gpus+1))
		w.do("wake try on=n1 wait")
		w.end(fmt.Sprint("s", gpus+1), "try")
	}
}

func TestTheLedgerRefusesAMemberTheGPUOfATrial(t *testing.T) {
	w := newTurnsLab(t, Version, 2)
	w.sweep("alice", "s", 3)
	w.submit("alice", "try", "")
	w.do("rest s1 cs1 on=n1 exit=0")
	if result := w.run(strings.Fields("call s3 on=n1")); !strings.HasPrefix(result, "refused") {
		t.Errorf("the member's dispatch is %s", result)
	}
}

func TestJobsTakeNoTurnsBelowLevel34(t *testing.T) {
	w := newTurnsLab(t, 33, 2)
	w.sweep("alice", "s", 4)
	w.submit("alice", "try", "")
	w.do("first s4")
	w.end("s1", "s4")
	w.wantQueue("s3 try")
	if strings.Contains(string(saved(t, w.ledger)), "chosen") {
		t.Error("the snapshot has a field of level 34")
	}
}

func TestTwoSweepsOfOneUserAlternate(t *testing.T) {
	w := newTurnsLab(t, Version, 4)
	w.sweep("alice", "a", 8)
	w.sweep("alice", "b", 4)
	w.wantQueue("b1 b2 b3 b4 a5 a6 a7 a8")
	w.end("a1 a2 a3 a4", "b1 a5 a6 b2")

	w = newTurnsLab(t, Version, 1)
	w.sweep("alice", "a", 3)
	w.sweep("alice", "b", 3)
	w.end("a1", "b1")
	w.end("b1", "a2")
	w.end("a2", "b2")
	w.end("b2", "a3")
}

func TestTurnsCostOtherUsersNoPlace(t *testing.T) {
	w := newTurnsLab(t, Version, 1)
	w.submit("carol", "runs", "")
	w.sweep("alice", "s", 3)
	w.submit("bob", "bob", "")
	w.submit("alice", "try", "")
	w.submit("dave", "dave", "")
	w.submit("alice", "try2", "")
	w.wantQueue("s1 try try2 bob s2 dave s3")
	w.wantWhy("try2", "bob", "exchange places")
	w.wantWhy("try2", "s2", "jobs alternate")

	// Alice had three places before bob, and a fourth before dave.
	last := "runs"
	for next := range strings.FieldsSeq("s1 try try2 bob s2 dave s3") {
		w.end(last, next)
		last = next
	}
}

func TestAnAccountsJobsTakeTurnsOnlyWithEachOther(t *testing.T) {
	w := newTurnsLab(t, Version, 1)
	w.submit("carol", "runs", "")
	w.sweep("alice", "s", 2)
	w.submit("bob", "try", "")
	w.wantQueue("s1 s2 try")
}

func TestAStreamOfTrialsStarvesNoJobOfTheirOwner(t *testing.T) {
	w := newTurnsLab(t, Version, 1)
	w.sweep("alice", "s", 3)
	w.submit("alice", "t1", "")
	w.submit("alice", "t2", "")
	w.end("s1", "t1")
	w.submit("alice", "t3", "")
	w.end("t1", "t2")
	w.end("t2", "s2")
	w.end("s2", "t3")

	w = newTurnsLab(t, Version, 2)
	w.sweep("alice", "s", 3)
	w.submit("alice", "big", "gpu=titan")
	w.do("arrange big host=n1")
	w.submit("alice", "try", "")
	w.end("s1", "")
	w.end("s2", "big")
}

func TestATrialPassesASweepThatHasWaitedForDays(t *testing.T) {
	w := newTurnsLab(t, Version, 1)
	w.sweep("alice", "s", 3)
	w.do("wait 3000")
	w.submit("alice", "other", "cpu=1000")
	w.submit("alice", "try", "")
	w.end("s1", "try")
}

func TestTurnsKeepTheQueuesOtherPromises(t *testing.T) {
	for want, story := range map[string]func(w turnsLab){
		"s4 try s3": func(w turnsLab) {
			w.submit("alice", "try", "")
			w.do("first s4")
			w.wantWhy("s4", "try", "put first by its owner")
		},
		"s3 try s4": func(w turnsLab) {
			w.submit("alice", "try", "")
			w.do("first s3 all")
		},
		"try s3 notebook s4": func(w turnsLab) {
			w.add("notebook", "owner=alice")
			w.submit("alice", "try", "")
		},
		"s3 s4 report": func(w turnsLab) { w.submit("alice", "report", "after=s") },
		"s3 s4 spare": func(w turnsLab) {
			set := w.ledger.settings
			set.Limits = settings.Limits{settings.Everybody: {GPUs: new(4.0)}}
			must(w.t, w.ledger, Command{Configure: &set})
			w.submit("alice", "spare", "spare")
		},
		"s3 preempted s4": func(w turnsLab) {
			w.submit("alice", "preempted", "")
			w.ledger.Placement("s3").Preemption = &Preemption{Stage: StageStopped}
		},
		"s3 earmarked s4": func(w turnsLab) {
			w.submit("alice", "earmarked", "")
			w.ledger.Placement("s3").QueueEntry.Earmarked = []string{"n1"}
		},
		"g1 s3 s4": func(w turnsLab) {
			w.do("register n2 gpu2 cores=0-7 memory=8 card=GPU-x:titan", "observe n2")
			w.add("g1", "owner=alice job=g/index=1/nodes=2/net=host")
			w.add("g2", "owner=alice job=g/index=2/nodes=2/net=host")
		},
	} {
		t.Run(want, func(t *testing.T) {
			w := newTurnsLab(t, Version, 2)
			w.sweep("alice", "s", 4)
			story(w)
			w.wantQueue(want)
		})
	}
}

func TestANewJobIsToldThePlaceThatItGets(t *testing.T) {
	w := newTurnsLab(t, Version, 2)
	w.sweep("alice", "s", 4)
	asks := &Reserve{Owner: "alice", Request: sched.Request{GPUs: []sched.GPURequest{{Model: "titan"}}}}
	if at := w.ledger.WouldStand(asks, w.at); at != 3 {
		t.Errorf("a container would be %s", protocol.Ordinal(at))
	}

	asks.Job = &Job{Name: "try"}
	told := w.ledger.WouldStand(asks, w.at)
	w.submit("alice", "try", "")
	if at := w.ledger.Position(w.ledger.Placement("try"), w.at); told != 1 || at != 1 {
		t.Errorf("a job is told that it would be %s, and is %s", protocol.Ordinal(told), protocol.Ordinal(at))
	}
}
