package node_test

import (
	"net/http"
	"slices"
	"testing"

	"ddocker/cli/clitest"
)

const departureOfGPU2 = `{"Node":"gpu2","Role":"leader","Containers":[{"Name":"web","ID":"1"},{"Name":"db","ID":"2"}],"Networks":["net"],"Volumes":[],"Images":["a:latest"],"Backups":["nb"]}`

func TestLeaveListsWhatLeavesBeforeItAsks(t *testing.T) {
	const list = "Containers on gpu2 only: web, db\nNetworks on gpu2 only: net\nImages on gpu2 only: a:latest\nBackups on gpu2 only: nb\n"
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/leave", http.StatusOK, departureOfGPU2)
	g.HandleFunc("POST /ddocker/leave", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("force") == "" {
			w.WriteHeader(http.StatusConflict)
			w.Write([]byte(`{"message":"host gpu2 holds web and db"}`))
			return
		}
		w.Write([]byte(departureOfGPU2))
	})
	g.Runs(t, "", "leave").Wants(t, 1, "", list+"Error: host gpu2 holds web and db\n")
	g.Runs(t, "", "leave", "--force").Wants(t, 0, "gpu2\n", list)
	g.Runs(t, "", "leave", "--dry-run").Wants(t, 0, "", list)
	g.Runs(t, "", "leave", "-f").Wants(t, 0, "gpu2\n", list)
	if got := g.Runs(t, "", "leave", "gpu2"); got.Code == 0 {
		t.Errorf("with a name: %+v", got)
	}
}

func TestNodeRmGoesOnPastAHostThatIsUp(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("DELETE /ddocker/nodes/gpu2", http.StatusOK, departureOfGPU2)
	g.Answers("DELETE /ddocker/nodes/gpu1", http.StatusConflict, `{"message":"host gpu1 is up"}`)
	g.Answers("DELETE /ddocker/nodes/gpu3", http.StatusOK, `{"Node":"gpu3","Role":"","Containers":[],"Networks":[],"Volumes":[],"Images":[]}`)
	g.Runs(t, "", "node", "rm", "gpu1", "gpu2", "gpu3").Wants(t, 1, "gpu2\ngpu3\n",
		"Error: host gpu1 is up\nContainers on gpu2 only: web, db\nNetworks on gpu2 only: net\nImages on gpu2 only: a:latest\nBackups on gpu2 only: nb\n")
	g.Runs(t, "", "node", "rm", "--force", "gpu3").Wants(t, 0, "gpu3\n", "")
	for _, want := range []string{"DELETE /ddocker/nodes/gpu2?with=gpu3", "DELETE /ddocker/nodes/gpu3?force=1"} {
		if !slices.Contains(g.Changes(), want) {
			t.Errorf("the requests were %q, want %s among them", g.Changes(), want)
		}
	}
}

func TestInspectSaysWhatBecameOfALostContainer(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/web/json", http.StatusNotFound, `{"message":"No such container: web: it was on host gpu2, which left at 2026-01-02 03:04 UTC"}`)
	g.Answers("/", http.StatusNotFound, `{"message":"No such image: web"}`)
	g.Runs(t, "", "inspect", "web").Wants(t, 1, "[]\n", "Error: No such object: web: it was on host gpu2, which left at 2026-01-02 03:04 UTC\n")
}

func TestNodeRmSaysWhichContainersHaveCopies(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("DELETE /ddocker/nodes/gpu2", http.StatusOK, `{"Node":"gpu2","Containers":[{"Name":"web"},{"Name":"db"}],"Copied":["db"]}`)
	g.Runs(t, "", "node", "rm", "gpu2").Wants(t, 0, "gpu2\n", `"ddocker start --from-backup NAME": db`, "Containers on gpu2 only: web\n")
}
