package ledger

import (
	"fmt"
	"testing"

	"ddocker/sched"
	"ddocker/settings"
)

// limited returns a ledger with a hard limit of 2, in which host small has two GPUs and host large four.
func limited(t *testing.T) *Ledger {
	l := New()
	l.raise(&Raise{Version})
	setHardLimit(t, l, 2)
	for i, node := range []string{"small", "large"} {
		has := Capacity{Cores: sched.CPUs(0, 1), Memory: 8}
		for gpu := range 2 + 2*i {
			has.GPUs = append(has.GPUs, sched.GPU{UUID: fmt.Sprint("GPU-", node, gpu), Model: "T4"})
		}
		must(t, l, Command{Register: &Register{Node: node, Name: node, Speaks: Version, Capacity: has}})
		must(t, l, Command{Observe: &Observe{Node: node}})
	}
	return l
}

func setHardLimit(t *testing.T, l *Ledger, gpus int) {
	must(t, l, Command{Configure: &settings.Settings{StartPort: 25000, Stopped: settings.StoppedRests, Limits: settings.Limits{settings.Everybody: {HardGPUs: new(float64(gpus))}}}})
}

// composed returns the reservation of a service of alice's. Without a number it asks for all GPUs.
func composed(name string, gpus int, nodes ...string) *Reserve {
	return &Reserve{Placement: name, Name: name, Owner: "alice", Image: "debian", Candidates: nodes, Labels: map[string]string{labelProject: "shop"},
		Request: sched.Request{GPUs: make([]sched.GPURequest, gpus), AllGPUs: gpus == 0}}
}

func create(t *testing.T, l *Ledger, r *Reserve) *Placement {
	t.Helper()
	must(t, l, Command{Reserve: r})
	return must(t, l, Command{Confirm: &Confirm{Placement: r.Placement, Container: "id of " + r.Name}})
}

func wantOverLimit(t *testing.T, l *Ledger, prospect Prospect, c Command) {
	t.Helper()
	if r := do(t, l, c).Refusal; r == nil || !r.OverLimit || r.Prospect != prospect {
		t.Fatalf("%v is refused with %+v, want the hard limit and %s", verbsOf(&c), r, prospect)
	}
}

func TestTheHardLimitHoldsForACreateAStartAndADispatch(t *testing.T) {
	l := limited(t)
	stopped := create(t, l, composed("stopped", 2, "large"))
	must(t, l, Command{Rest: &Rest{Placement: "stopped", Node: "large", Container: stopped.Container}})
	create(t, l, composed("first", 1, "small"))
	wantOverLimit(t, l, Later, Command{Reserve: composed("second", 2, "large")})
	wantOverLimit(t, l, Later, Command{Wake: &Wake{Placement: "stopped", Node: "large"}})
	must(t, l, Command{Wake: &Wake{Placement: "stopped", Node: "large", Wait: true}})
	wantOverLimit(t, l, Later, Command{Dispatch: &Dispatch{Placement: "stopped", Candidates: []string{"large"}}})

	never := composed("never", 3, "large")
	never.Wait = true
	wantOverLimit(t, l, Unfit, Command{Reserve: never})
	never.Labels = nil // now it can be preempted
	create(t, l, never)
	for _, id := range []string{"never", "first"} {
		must(t, l, Command{Release: &Release{Placement: id}})
	}
	must(t, l, Command{Dispatch: &Dispatch{Placement: "stopped", Candidates: []string{"large"}}})
}

func TestAllGPUsOfAHostCountForTheHardLimit(t *testing.T) {
	l := limited(t)
	p := create(t, l, composed("all", 0, "large", "small"))
	if p.Node != "small" {
		t.Fatalf("it has %v", p.Grant.GPUs)
	}
	wantOverLimit(t, l, Unfit, Command{Migrate: &Migrate{Placement: p.ID, Container: p.Container, Request: p.Request, Candidates: []string{"large"}}})
	if do(t, l, Command{Move: &Move{Placements: []string{p.ID}, Candidates: []string{"large"}}}).Refusal == nil {
		t.Error("it has moved to four GPUs")
	}
}

func TestAMoveCountsOnceAndWithItsLargerSize(t *testing.T) {
	l := limited(t)
	p := create(t, l, composed("web", 1, "small"))
	resize := func(gpus int) Command {
		return Command{Migrate: &Migrate{Placement: p.ID, Container: p.Container, Request: composed("", gpus).Request, Candidates: []string{"large"}}}
	}
	wantOverLimit(t, l, Unfit, resize(3))
	must(t, l, resize(2))
	wantOverLimit(t, l, Later, Command{Reserve: composed("beside", 1, "small")})
}

func TestARecreateCountsOnceAlsoBeyondALoweredHardLimit(t *testing.T) {
	l := limited(t)
	create(t, l, composed("gone", 1, "large"))
	create(t, l, composed("web", 1, "large"))
	must(t, l, Command{Release: &Release{Placement: "gone"}}) // a new container would get its GPU
	recreate := func(name, old string, gpus int) *Reserve {
		r := composed(name, gpus, "large")
		r.Replaces = old
		return r
	}
	create(t, l, recreate("larger", "web", 2))
	must(t, l, Command{Release: &Release{Placement: "web"}})
	setHardLimit(t, l, 1)
	wantOverLimit(t, l, Unfit, Command{Reserve: recreate("largest", "larger", 3)})
	if !create(t, l, recreate("same", "larger", 2)).Exclusive(l.Placement("larger")) {
		t.Error("both could run at once")
	}
}

func TestAJobWithComposesLabelIsExemptBelowLevel16(t *testing.T) {
	l, job := New(), &Placement{Job: &Job{Name: "j"}, Labels: map[string]string{labelProject: "x"}}
	for _, level := range []int{15, 16} {
		if l.raise(&Raise{level}); l.NeverPreempted(job) != (level == 15) {
			t.Errorf("at level %d it is exempt: %t", level, l.NeverPreempted(job))
		}
	}
}
