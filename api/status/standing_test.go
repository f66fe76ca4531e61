package status_test

import (
	"net/http"
	"reflect"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestAStandingHasOnlyReasonsThatCanStopTheContainer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{Idle: time.Hour})
		w.RunAs("bob", "nb", apitest.BodyWithGPUs(1, "", ""))
		w.RunAs("bob", "db", apitest.BodyWithGPUs(1, `,"com.docker.compose.project":"shop"`, ""))
		w.RunAs("bob", "tiny", apitest.Busybox)
		check := func(what, name string, says *protocol.Activity, want *protocol.Standing) {
			p, running := w.Placement(name), status.Runs{}
			if says != nil {
				running.Add(map[string]protocol.Activity{p.Container: *says}, time.Now())
			}
			got := ledger.See(w.Hosts[0].Replica, func(l *ledger.Ledger) *protocol.Standing { return status.NewStandings(l, running, time.Now()).Of(p) })
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %s, want %s", what, wire.Raw(got), wire.Raw(want))
			}
		}
		time.Sleep(time.Until(time.Now().Add(time.Second).Truncate(time.Second)))
		in := func(d time.Duration) time.Time { return time.Now().Add(d).UTC() }
		long := &protocol.Activity{Idle: 2 * time.Hour}
		check("at work", "nb", &protocol.Activity{}, nil)
		check("in a pause", "nb", &protocol.Activity{Idle: 30 * time.Second}, nil)
		check("without an answer", "nb", nil, nil)
		check("asleep", "nb", &protocol.Activity{Idle: 20 * time.Minute}, &protocol.Standing{IdleSince: in(-20 * time.Minute), IdleAt: in(40 * time.Minute)})
		check("long asleep", "nb", long, &protocol.Standing{IdleSince: in(-2 * time.Hour), IdleAt: in(-time.Hour), Reasons: []protocol.Reason{protocol.ReasonIdle}})
		check("with --rm", "nb", &protocol.Activity{Idle: 2 * time.Hour, AutoRemove: true}, &protocol.Standing{IdleSince: in(-2 * time.Hour), Exempt: protocol.ExemptAutoRemove})
		check("of compose", "db", long, &protocol.Standing{IdleSince: in(-2 * time.Hour), Exempt: protocol.ExemptCompose})
		check("without resources", "tiny", long, &protocol.Standing{Exempt: protocol.ExemptSmall})
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/ddocker/keep/nb", "")
		check("kept", "nb", long, &protocol.Standing{IdleSince: in(-2 * time.Hour), IdleAt: in(time.Hour), Kept: 1})
		w.Configure(settings.Default())
		check("without limits", "nb", long, nil)
	})
}
