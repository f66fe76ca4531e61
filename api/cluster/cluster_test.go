package cluster_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

func TestNodesAreListedWithWhatIsFree(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"NanoCpus":1000000000}}`)
		w.Hosts[1].Fail()
		rows := apitest.Read[[]protocol.Node](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/nodes", ""))
		if len(rows) != 2 {
			t.Fatalf("%d rows", len(rows))
		}
		first, second := rows[0], rows[1]
		if first.State != "alive" || first.Role != "leader" || first.FreeMilliCPU != 3*sched.Core || first.Cores != 4 || first.Containers != 1 {
			t.Errorf("n1 is %+v", first)
		}
		if second.State != "down" || second.Role != "nonvoter" {
			t.Errorf("n2 is %+v", second)
		}
	})
}

func TestSettingsAreShownAndAppliedFromEveryHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		text := strings.TrimSpace(w.Hosts[0].Want(http.StatusOK, "25000", wire.Get, "/ddocker/settings?format=file", "").Body)
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, "/ddocker/settings?name=info.json", strings.Replace(text, "25000", "30000", 1))
		w.Hosts[0].Want(http.StatusOK, `"StartPort":30000`, wire.Get, "/ddocker/settings", "")
		w.Hosts[0].Want(http.StatusBadRequest, "info.json:1", wire.Post, "/ddocker/settings", "x")
	})
}

func TestTokenIsKnownToTheLedgerByItsHashAlone(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusCreated, `"Token":"the token"`, wire.Post, "/ddocker/tokens", "")
		for hash, known := range map[string]bool{"its hash": true, "the token": false} {
			_, _, err := w.Hosts[0].Replica.Propose(w.Context(), ledger.Command{UseToken: &ledger.UseToken{Hash: hash}})
			if ledger.ExceptRefusal(err) != nil || (err == nil) != known {
				t.Errorf("%q: %v", hash, err)
			}
		}
	})
}

func TestRaftIsShownAndMoved(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusOK, `"Leader":"n1"`, wire.Get, "/ddocker/raft", "")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/transfer-leader?to=n2", "")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/transfer-leader", "")
		w.Hosts[0].Want(http.StatusNotFound, "No such node: n9", wire.Post, "/ddocker/raft/transfer-leader?to=n9", "")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/ddocker/raft/snapshot", "")
		apitest.WantList(t, "what raft did", w.Raft.Did, "transfer to id-n2", "transfer to ", "snapshot")
	})
}

func TestSMIIsAskedOfTheHost(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, host := range []string{"n1", "n2"} {
			w.Hosts[0].Want(http.StatusOK, "cards of "+host, wire.Get, "/v1.41/ddocker/nvidia-smi?host="+host, "")
		}
		w.Hosts[2].Fail()
		w.Hosts[0].Want(http.StatusServiceUnavailable, "host n3 does not answer", wire.Get, "/ddocker/nvidia-smi?host=n3", "")
		w.Hosts[0].Want(http.StatusNotFound, "No such node: n9", wire.Get, "/ddocker/nvidia-smi?host=n9", "")
		w.Hosts[0].API.Local.Cfg.SMI = func(context.Context, []string) (string, error) { return "", errors.New("no GPU here") }
		w.Hosts[0].Want(http.StatusNotFound, "no GPU here", wire.Get, "/ddocker/nvidia-smi?host=n1", "")
	})
}

func TestSwarmIsRefusedAsByAnEngineInNone(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		for _, path := range []string{"swarm", "services", "nodes", "tasks", "secrets", "configs"} {
			w.Hosts[0].Want(http.StatusServiceUnavailable, "This node is not a swarm manager", wire.Get, "/v1.41/"+path, "")
		}
		w.Hosts[0].Want(http.StatusOK, "[]", wire.Get, "/plugins", "")
		w.Hosts[0].Want(http.StatusNotFound, "page not found: the cluster does not serve", wire.Post, "/plugins/pull", "")
	})
}

func TestPingTellsTheEnginesVersion(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		for _, method := range []string{wire.Get, wire.Head} {
			if got := w.Hosts[0].Want(http.StatusOK, "", method, "/_ping", ""); got.Header.Get("Api-Version") != "1.41" {
				t.Errorf("%s: %v", method, got.Header)
			}
		}
	})
}

func TestVersionIsClampedToTheEngines(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		for asked, want := range map[string]string{"": "", "1.41": "1.41", "1.52": "1.41", "1.30": "1.30", "1.5": "1.12", "1.100": "1.41"} {
			if got, err := w.Hosts[0].API.Local.Clamp(w.Context(), asked); got != want || err != nil {
				t.Errorf("%q becomes %q, %v; want %q", asked, got, err, want)
			}
		}
		w.Hosts[0].Want(http.StatusOK, "[]", wire.Get, "/v1.99/containers/json", "")
		w.Hosts[0].Want(http.StatusOK, "[]", wire.Get, "/v1.2/containers/json", "")
	})
}

func TestWithoutAQuorumChangesAreRefusedAndListsAreNot(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		w.Hosts[0].Replica.Cut(true)
		w.Hosts[0].Want(http.StatusServiceUnavailable, "the log has no leader", wire.Post, "/containers/create?name=db", apitest.Busybox)
		w.Hosts[0].Want(http.StatusServiceUnavailable, "the log has no leader", wire.Post, "/ddocker/tokens", "")
		w.Hosts[0].Want(http.StatusServiceUnavailable, "the log has no leader", wire.Post, "/containers/web/rename?name=www", "")
		apitest.WantList(t, "rows", apitest.FormatContainers(w.Hosts[0].Ps("all=1")), "web on n2")
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
	})
}
