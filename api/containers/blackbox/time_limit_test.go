package blackbox

import (
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/settings"
)

func TestAPreemptionGivesAJobNoMoreTime(t *testing.T) {
	// The second limit is reached during the grace.
	for limit, want := range map[string]ledger.State{"1h": ledger.StateWaiting, "15m": ledger.StateResting} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			w.SetLimits(settings.Limit{GPUs: new(1.0), Notice: time.Second, Grace: 10 * time.Minute})
			h := w.Hosts[0]
			h.Twin.HandleTerm(func(enginetest.Term) {})
			h.Create("fit", apitest.BodyWithGPUs(2, `,"ddocker.job":"fit","ddocker.job.time-limit":"`+limit+`"`, ""))
			time.Sleep(10 * time.Minute)
			w.As("carol", ledger.Member)
			h.Create("train", oneWaiting)
			w.GiveNotice()
			time.Sleep(11 * time.Minute)
			p := w.Placement("fit")
			if p.State() != want || p.HasTimedOut() == p.Waits() || p.Job.Spent.Truncate(time.Minute) != 20*time.Minute {
				t.Errorf("with %s it is %v: %s", limit, p.State(), wire.Raw(p))
			}
		})
	}
}
