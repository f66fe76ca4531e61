package runner

import (
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
)

func TestAJobThatItsEngineHasInterruptedIsNoSuccess(t *testing.T) {
	ran, job := engine.Fixed{Started: "then"}, &ledger.Job{}
	for name, c := range map[string]struct {
		placement ledger.Placement
		has       engine.Fixed
		run       lastRun
		want      ledger.Cause
	}{
		"a shutdown":                  {ledger.Placement{Job: job}, ran, lastRun{killed: true, terminated: true}, ledger.CauseEngine},
		"a start that was forgotten":  {ledger.Placement{Job: job}, engine.Fixed{}, lastRun{}, ledger.CauseEngine},
		"a user's stop":               {ledger.Placement{Job: job, Stopped: true}, ran, lastRun{killed: true, terminated: true}, ""},
		"a signal for a checkpoint":   {ledger.Placement{Job: job}, ran, lastRun{killed: true}, ""},
		"a container that is not one": {ledger.Placement{}, ran, lastRun{killed: true, terminated: true}, ""},
	} {
		if end := endOf(&c.placement, &c.has, c.run, gpu.State{}); end == nil || end.Cause != c.want {
			t.Errorf("%s: got %+v, want the cause %q", name, end, c.want)
		}
	}
}
