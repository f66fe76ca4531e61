package ledger

import (
	"strings"
	"testing"

	"ddocker/protocol"
	"ddocker/sched"
)

func TestTheReasonForADrainIsOneShortLine(t *testing.T) {
	longest := strings.Repeat("é", protocol.MaxDrainReason)
	for reason, isValid := range map[string]bool{
		"": true, longest: true, `100%s <b>hot</b>`: true,
		longest + "!": false, "two\nlines": false, "\x1b[2J": false, "\u009b2J": false, "a\u202eb": false, "a\u2028b": false,
	} {
		l := New()
		must(t, l, Command{Register: &Register{Node: "n1", Name: "gpu1"}})
		ofHost := l.drain(&Drain{Node: "n1", Reason: &reason})
		ofGPU := l.drainGPUs(&DrainGPUs{Node: "n1", GPUs: []DrainedGPU{{UUID: "g0", Reason: reason}}})

		n := l.Node("n1")
		for _, isDrained := range []bool{ofHost.Refusal == nil, ofGPU.Refusal == nil, n.Drained != "", n.DrainedGPU("g0") != nil} {
			if isDrained != isValid {
				t.Errorf("%q: the host has %v, and the GPU %v", reason, ofHost.Refusal, ofGPU.Refusal)
			}
		}
	}
}

func TestADrainDoesNotHideWhoUsesTheGPU(t *testing.T) {
	l, busy := New(), sched.BusyWithProcess("python (pid 7, eve)")
	must(t, l, Command{Register: &Register{Node: "n1", Name: "gpu1", Capacity: Capacity{GPUs: []sched.GPU{{UUID: "g0"}, {UUID: "g1"}}}}})
	must(t, l, Command{Observe: &Observe{Node: "n1", GPUs: []UnavailableGPU{{UUID: "g0", Why: busy.String()}}}})
	must(t, l, Command{DrainGPUs: &DrainGPUs{Node: "n1", GPUs: []DrainedGPU{{UUID: "g0"}, {UUID: "g1"}}}})

	for i, want := range []sched.Unavailability{busy, {}} {
		g := &l.Host("n1").GPUs[i]
		if got := l.Node("n1").BeneathDrain(g); got != want || g.Unavailable.Fault != sched.GPUDrained {
			t.Errorf("%s is %q, and beneath that %q", g.UUID, g.Unavailable, got)
		}
	}
}
