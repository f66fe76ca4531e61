package standing_test

import (
	"net/http"
	"reflect"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/standing"
	"ddocker/api/types"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

func TestAStandingHasOnlyReasonsThatCanStopTheContainer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{Idle: time.Hour})
		w.RunAs("bob", "nb", apitest.BodyWithGPUs(1, "", ""))
		w.RunAs("bob", "db", apitest.BodyWithGPUs(1, `,"com.docker.compose.project":"shop"`, ""))
		w.RunAs("bob", "tiny", apitest.Busybox)
		check := func(what, name string, says *types.Activity, want *types.Standing) {
			p, running := w.Placement(name), standing.Running{}
			if says != nil {
				running.Add(map[string]types.Activity{p.Container: *says}, time.Now())
			}
			got := ledger.See(w.Hosts[0].Replica, func(l *ledger.Ledger) *types.Standing { return standing.NewView(l, running, time.Now()).Of(p) })
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %s, want %s", what, wire.Raw(got), wire.Raw(want))
			}
		}
		time.Sleep(time.Until(time.Now().Add(time.Second).Truncate(time.Second)))
		in := func(d time.Duration) time.Time { return time.Now().Add(d).UTC() }
		long := &types.Activity{Asleep: 2 * time.Hour}
		check("at work", "nb", &types.Activity{}, nil)
		check("in a pause", "nb", &types.Activity{Asleep: 30 * time.Second}, nil)
		check("without an answer", "nb", nil, nil)
		check("asleep", "nb", &types.Activity{Asleep: 20 * time.Minute}, &types.Standing{AsleepSince: in(-20 * time.Minute), SleepsAt: in(40 * time.Minute)})
		check("long asleep", "nb", long, &types.Standing{AsleepSince: in(-2 * time.Hour), SleepsAt: in(-time.Hour), Reasons: []types.Reason{types.ReasonAsleep}})
		check("with --rm", "nb", &types.Activity{Asleep: 2 * time.Hour, AutoRemove: true}, &types.Standing{AsleepSince: in(-2 * time.Hour), Exempt: types.ExemptAutoRemove})
		check("of compose", "db", long, &types.Standing{AsleepSince: in(-2 * time.Hour), Exempt: types.ExemptCompose})
		check("without resources", "tiny", long, &types.Standing{Exempt: types.ExemptSmall})
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/ddocker/keep/nb", "")
		check("kept", "nb", long, &types.Standing{AsleepSince: in(-2 * time.Hour), SleepsAt: in(time.Hour), Kept: 1})
		w.Configure(settings.Default())
		check("without limits", "nb", long, nil)
	})
}
