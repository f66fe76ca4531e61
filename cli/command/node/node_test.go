package node_test

import (
	"io"
	"net/http"
	"testing"

	"ddocker/cli/clitest"
)

func TestNodesAreDrainedLabelledAndInspected(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/drain", http.StatusNoContent, "")
	g.Answers("POST /ddocker/nodes/h1/activate", http.StatusNoContent, "")
	var labels string
	g.HandleFunc("POST /ddocker/nodes/h1/labels", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		labels = string(body)
		w.WriteHeader(http.StatusNoContent)
	})
	g.Answers("GET /ddocker/nodes/h1", http.StatusOK, `{"Name":"h1","Placements":[{"Name":"web"},{"Name":"db"}]}`)
	g.Runs(t, "", "node", "drain", "h1").Wants(t, 0, "h1\n")
	g.Runs(t, "", "node", "activate", "h1").Wants(t, 0, "h1\n")
	g.Runs(t, "", "node", "label", "h1", "zone=a", "rack=").Wants(t, 0, "h1\n")
	if labels != `{"rack":"","zone":"a"}` {
		t.Errorf("labels were %s", labels)
	}
	g.Runs(t, "", "node", "label", "h1", "zone").Wants(t, 125, "", "write KEY=VALUE")
	g.Runs(t, "", "node", "inspect", "--format", "{{range .Placements}}{{.Name}} {{end}}", "h1").Wants(t, 0, "web db \n")
}
