package sched

import (
	"testing"

	"pgregory.net/rapid"
)

func TestAnUnavailabilityComesBackFromItsText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		words := rapid.StringMatching(`(busy: |lost: |used by |, outside any container|[a-z ]){0,6}`).Draw(t, "words")
		if got := ParseUnavailability(words); got.String() != words || got.IsZero() {
			t.Fatalf("%q is read as %+v", words, got)
		}
		for _, c := range []Unavailability{BusyWithProcess(words), BusyWithContainer(words + "."), {Fault: GPULost, Why: words}, {Fault: GPUUnknown, Why: words}, {Fault: GPUWithheld, Why: words}} {
			if got := ParseUnavailability(c.String()); got != c {
				t.Fatalf("%+v is read as %+v", c, got)
			}
		}
	})
}

func TestAnUnknownReasonForABusyGPUIsHiddenWhole(t *testing.T) {
	if got := ParseUnavailability("busy: carol has it").Nameless().String(); got != "busy: somebody" {
		t.Errorf("got %q", got)
	}
}
