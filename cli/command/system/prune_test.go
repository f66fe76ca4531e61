package system_test

import (
	"encoding/json"
	"io"
	"net/http"
	"reflect"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// prunes lets a route answer dry runs with things, and real prunes with a report. It returns where those are collected.
func prunes(g *clitest.Agent, path, report string, things ...protocol.Prunable) (done chan protocol.Prune) {
	done = make(chan protocol.Prune, 8)
	g.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var asked protocol.Prune
		if json.NewDecoder(r.Body).Decode(&asked); asked.DryRun {
			io.WriteString(w, clitest.AsJSON(protocol.PrunePlan{Things: things}))
			return
		}
		done <- asked
		io.WriteString(w, report)
	})
	return done
}

func TestAPruneAsksWithOwnersAndHostsAndRemovesOnlyThat(t *testing.T) {
	g := clitest.NewAgent(t)
	containers := prunes(g, protocol.PathPruneContainers, `{"ContainersDeleted":["1"]}`,
		protocol.Prunable{Key: "1", Name: "nb", Owner: "kim", Hosts: []string{"h2"}, KeepsBackup: true},
		protocol.Prunable{Key: "2", Name: "fit", Owner: "kim", Hosts: []string{"h3"}})
	images := prunes(g, protocol.PathPruneImages, `{}`, protocol.Prunable{Key: "3", Name: "abc", Hosts: []string{"h2"}})
	prunes(g, protocol.PathPruneNetworks, `{}`)
	prunes(g, protocol.PathPruneBuilds, `{}`)
	const question = "  - 2 containers of kim on h2, h3: fit, nb (with files and logs)\n  - 1 image without an owner on h2: abc\n" +
		"These are kept:\n  - 1 backup of kim: nb\n"
	for _, answer := range []string{"n\n", ""} {
		g.Runs(t, answer, "system", "prune").Wants(t, 0, "", question)
	}
	var plan protocol.Prune
	if g.Body(t, "POST "+protocol.PathPruneImages, &plan); len(plan.Without) != 2 {
		t.Errorf("the dry run of images is %+v", plan)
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
	want := []protocol.Prune{{AllUsers: true, Only: []string{"1", "2"}}, {AllUsers: true, Only: []string{"3"}}, {Mine: true, Nodes: []string{"h2"}, Only: []string{"3"}}}
	if got := []protocol.Prune{<-containers, <-images, <-images}; !reflect.DeepEqual(got, want) {
		t.Errorf("it has asked for %+v", got)
	}
}
