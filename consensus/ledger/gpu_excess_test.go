package ledger

import (
	"fmt"
	"testing"

	"ddocker/settings"
)

func TestAnExcessClosesItsGPUAndALateReportChangesNothing(t *testing.T) {
	l := sharing(t, settings.Limit{}, 1)
	must(t, l, Command{Reserve: share("big", 2, "n1")})
	must(t, l, Command{Confirm: &Confirm{Placement: "big", Node: "n1", Container: "c"}})
	above, stopped := Excess{Container: "c", Started: "then"}, Excess{Container: "c", Started: "then", Stopped: true}
	for i, step := range []struct {
		excess           Excess
		over             bool
		closed, hasEnded bool
	}{
		{excess: Excess{Container: "other"}},
		{excess: above, closed: true},
		{excess: Excess{Container: "c", Started: "earlier"}, over: true, closed: true},
		{excess: stopped, hasEnded: true},
		{excess: above, hasEnded: true},
		{excess: above, over: true, hasEnded: true},
		{excess: stopped, over: true},
	} {
		c := Command{Outgrow: &Outgrow{Placement: "big", Node: "n1", Excess: step.excess, Over: step.over}}
		must(t, l, c)
		l = restored(t, l)
		why := l.Host("n1").GPUs[0].Unavailable
		if why.IsZero() == step.closed || l.Placement("big").Excess.IsStop() != step.hasEnded {
			t.Errorf("step %d: the GPU is %q, and the excess %+v", i, why, l.Placement("big").Excess)
		}
		if step.closed && why.Nameless().String() != "somebody uses more than its share" {
			t.Errorf("other users read %q", why.Nameless())
		}
	}
}

func TestTheNewestRemovedContainersAreRememberedOnce(t *testing.T) {
	l := sharing(t, settings.Limit{}, 1)
	for i := range 2 * (maxOutgrown + 1) {
		name := fmt.Sprint("c", i/2)
		must(t, l, Command{Outgrow: &Outgrow{Placement: name, Node: "n1", Excess: Excess{Container: name, Name: name, Stopped: true}}})
	}
	if list := restored(t, l).Outgrown(); len(list) != maxOutgrown || list[0].Name != "c1" {
		t.Errorf("%d are remembered, first %+v", len(list), list[0])
	}
}
