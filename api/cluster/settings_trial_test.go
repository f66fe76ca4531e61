package cluster_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestATrialSaysWhomLimitsWouldTouchAndChangesNothing(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		h := w.Hosts[0]
		w.RunAs("bob", "old", apitest.BodyWithGPUs(1, "", ""))
		time.Sleep(2 * time.Hour)
		w.RunAs("bob", "new", apitest.BodyWithGPUs(1, "", ""))
		w.As("carol", ledger.Member)
		h.Create("train", apitest.BodyWithGPUs(1, `,"ddocker.wait":""`, ""))
		const file = `{"limits": {"*": {"gpus": 1, "time": "1h"}, "carol": {"gpus": 2}, "karol": {"gpus": 4}}, "stopped": "hold"}`
		h.Want(http.StatusForbidden, "", wire.Post, protocol.PathTrial, file)
		w.As("alice", ledger.Admin)
		h.Want(http.StatusBadRequest, "/limits/*/time", wire.Post, protocol.PathTrial, `{"limits": {"*": {"time": 3}}}`)
		w.Settle()
		before := ledger.See(h.Replica, (*ledger.Ledger).Index)
		trial := apitest.Read[protocol.Trial](w, h.Want(http.StatusOK, "", wire.Post, protocol.PathTrial, file))
		if len(trial.Touched) != 2 || ledger.See(h.Replica, (*ledger.Ledger).Index) != before {
			t.Fatalf("the log has grown, or the trial is %s", wire.Raw(trial))
		}
		young, old := trial.Touched[0].Standing, trial.Touched[1].Standing
		if young.Stop == nil || young.Stop.Reason != protocol.ReasonShare || young.Stop.For != "train" || old.Stop != nil || old.Reasons[0] != protocol.ReasonTime {
			t.Errorf("the trial is %s", wire.Raw(trial))
		}
		applied := apitest.Read[protocol.Settings](w, h.Want(http.StatusOK, "", wire.Post, protocol.PathSettings, file))
		for _, warnings := range [][]string{trial.Warnings, applied.Warnings} {
			if w.WantWords(strings.Join(warnings, "\n"), `an entry for "karol"`, "stopped containers keep their GPUs", "quotas of 4 users"); len(warnings) != 3 {
				t.Errorf("the warnings are %q", warnings)
			}
		}
	})
}

func TestOwnersFindTheStopsOfTheirContainersInTheAuditLog(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		args := url.Values{"reason": {"asleep"}, "owner": {"bob"}, "for": {"train"}, "user": {"carol"}}.Encode()
		if err := h.Audit.Append(protocol.AuditEntry{Time: time.Now(), User: protocol.ClusterUser, Owner: "bob", Object: "nb", Args: args}); err != nil {
			t.Fatal(err)
		}
		found := func(user string, role ledger.Role, query string) (all []string) {
			w.As(user, role)
			for _, e := range h.AuditEntries(query) {
				all = append(all, e.Args)
			}
			return all
		}
		apitest.WantList(t, "for its owner", found("bob", ledger.Member, ""), args)
		apitest.WantList(t, "for others", found("carol", ledger.Member, ""))
		apitest.WantList(t, "by the cluster, for others", found("carol", ledger.Member, "user=(cluster)"))
		h.Want(http.StatusForbidden, "only administrators", wire.Get, "/ddocker/audit?user=bob", "")
		if err := h.Audit.Append(protocol.AuditEntry{Time: time.Now(), User: "bob", Args: "own=1"}); err != nil {
			t.Fatal(err)
		}
		apitest.WantList(t, "by the cluster, for its owner", found("bob", ledger.Member, "user=(cluster)&tail=1"), args)
		apitest.WantList(t, "by owner", found("alice", ledger.Admin, "user=bob"), args, "own=1")
		apitest.WantList(t, "by the cluster", found("alice", ledger.Admin, "user=(cluster)"), args)
		w.SetVisibility("own")
		apitest.WantList(t, "without names", found("bob", ledger.Member, ""), "reason=asleep", "own=1")
	})
}
