package system_test

import (
	"encoding/json"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// prunes lets a route answer with a report. It returns where the requests are collected.
func prunes(g *clitest.Agent, path, report string) (done chan protocol.Prune) {
	done = make(chan protocol.Prune, 8)
	g.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var asked protocol.Prune
		_ = json.NewDecoder(r.Body).Decode(&asked) // the test compares it
		done <- asked
		io.WriteString(w, report)
	})
	return done
}

func TestAPruneAsksWithOwnersAndHostsAndRemovesOnlyThat(t *testing.T) {
	nb := protocol.Effect{Kind: protocol.ItemContainer, ID: "1", Name: "nb", Owner: "kim", Hosts: []string{"h2"}}
	fit := protocol.Effect{Kind: protocol.ItemContainer, ID: "2", Name: "fit", Owner: "kim", Hosts: []string{"h3"}}
	abc := protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemImage, ID: "3", Name: "abc", Hosts: []string{"h2"}}
	removed := func(e protocol.Effect) protocol.Effect { return e.As(protocol.ChangeRemoved, "with files and logs") }
	effects := map[string][]protocol.Effect{
		protocol.PathPruneContainers: {removed(nb), nb.Backup().As(protocol.ChangeKept, ""), removed(fit)},
		protocol.PathPruneImages:     {abc},
	}

	g := clitest.NewAgent(t)
	g.HandleFunc("POST "+protocol.PathPlan, func(w http.ResponseWriter, r *http.Request) {
		var requests []protocol.PlannedRequest
		_ = json.NewDecoder(r.Body).Decode(&requests) // otherwise the plan is empty, and the test fails
		var plan protocol.Plan
		for _, request := range requests {
			path, _, _ := strings.Cut(request.URL, "?")
			plan.Add(effects[path]...)
		}
		io.WriteString(w, clitest.AsJSON(plan))
	})
	containers := prunes(g, protocol.PathPruneContainers, `{"ContainersDeleted":["1"]}`)
	images := prunes(g, protocol.PathPruneImages, `{}`)
	prunes(g, protocol.PathPruneNetworks, `{}`)
	prunes(g, protocol.PathPruneBuilds, `{}`)
	const question = "  - 2 containers of kim on h2, h3: fit, nb (with files and logs)\n  - 1 image without an owner on h2: abc\n" +
		"These are kept:\n  - 1 backup of kim: nb\n"
	for _, answer := range []string{"n\n", ""} {
		g.Runs(t, answer, "system", "prune").Wants(t, 0, "", question)
	}
	g.Runs(t, "y\n", "image", "prune", "-f", "--dry-run").Wants(t, 0, "KIND    NAME   OWNER   HOST   BACKUP\nimage   abc    -       h2     -\n")
	g.Runs(t, "", "container", "prune", "--dry-run", "--format", "{{.Name}} {{.Backup}}").Wants(t, 0, "nb kept\nfit -\n")
	g.Runs(t, "", "container", "prune", "-f", "--format", "json").Wants(t, 125, "", "--format needs --dry-run")
	if len(containers)+len(images) > 0 {
		t.Fatal("it has pruned")
	}
	g.Runs(t, "y\n", "system", "prune", "--all-users").Wants(t, 0, "Deleted Containers:\n1\n\nTotal reclaimed space: 0B\n", question)
	g.Runs(t, "", "image", "prune", "-f", "--mine", "--node", "h2").Wants(t, 0, "Total reclaimed space: 0B\n", "1 image without an owner on h2: abc")
	if len(containers) != 1 || len(images) != 2 {
		t.Fatalf("it did %q", g.Changes())
	}
	all := []string{nb.RemovalKey(), fit.RemovalKey(), abc.RemovalKey()}
	want := []protocol.Prune{{AllUsers: true, Only: all}, {AllUsers: true, Only: all}, {Mine: true, Nodes: []string{"h2"}, Only: all[2:]}}
	if got := []protocol.Prune{<-containers, <-images, <-images}; !reflect.DeepEqual(got, want) {
		t.Errorf("it has asked for %+v", got)
	}
}
