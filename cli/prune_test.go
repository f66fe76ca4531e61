package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"ddocker/protocol"
)

// prunes lets a route answer dry runs with things, and real prunes with a report. It returns where those are collected.
func (g *agent) prunes(path, report string, things ...protocol.Prunable) (done chan protocol.Prune) {
	done = make(chan protocol.Prune, 8)
	g.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var asked protocol.Prune
		if json.NewDecoder(r.Body).Decode(&asked); asked.DryRun {
			io.WriteString(w, asJSON(protocol.PrunePlan{Things: things}))
			return
		}
		done <- asked
		io.WriteString(w, report)
	})
	return done
}

// lacksDryRuns makes it an agent of a release that only has Docker's prunes.
func (g *agent) lacksDryRuns() {
	g.HandleFunc("POST /ddocker/{kind}/prune", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderRefusal, string(protocol.KindNoRoute))
		w.WriteHeader(http.StatusNotFound)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.asked = g.asked[:len(g.asked)-1] // it is no change
	})
}

func TestAPruneAsksWithOwnersAndHostsAndRemovesOnlyThat(t *testing.T) {
	g := newAgent(t)
	containers := g.prunes(protocol.PathPruneContainers, `{"ContainersDeleted":["1"]}`,
		protocol.Prunable{Key: "1", Name: "nb", Owner: "kim", Hosts: []string{"h2"}, KeepsBackup: true},
		protocol.Prunable{Key: "2", Name: "fit", Owner: "kim", Hosts: []string{"h3"}})
	images := g.prunes(protocol.PathPruneImages, `{}`, protocol.Prunable{Key: "3", Name: "abc", Hosts: []string{"h2"}})
	g.prunes(protocol.PathPruneNetworks, `{}`)
	g.prunes(protocol.PathPruneBuilds, `{}`)
	const question = "  - 2 stopped containers of kim on h2, h3: fit, nb (1 backup will be kept)\n  - 1 image without an owner on h2: abc\n"
	for _, answer := range []string{"n\n", ""} {
		g.runs(t, answer, "system", "prune").wants(t, 0, "", question)
	}
	var plan protocol.Prune
	if g.body(t, "POST "+protocol.PathPruneImages, &plan); len(plan.Without) != 2 {
		t.Errorf("the dry run of images is %+v", plan)
	}
	g.runs(t, "y\n", "image", "prune", "-f", "--dry-run").wants(t, 0, "KIND    NAME   OWNER   HOST   BACKUP\nimage   abc    -       h2     -\n")
	g.runs(t, "", "container", "prune", "--dry-run", "--format", "{{.Name}} {{.Backup}}").wants(t, 0, "nb kept\nfit -\n")
	g.runs(t, "", "container", "prune", "-f", "--format", "json").wants(t, 125, "", "--format needs --dry-run")
	if len(containers)+len(images) > 0 {
		t.Fatal("it has pruned")
	}
	g.runs(t, "y\n", "system", "prune", "--all-users").wants(t, 0, "Deleted Containers:\n1\n\nTotal reclaimed space: 0B\n", question)
	g.runs(t, "", "image", "prune", "-f", "--mine", "--node", "h2").wants(t, 0, "Total reclaimed space: 0B\n")
	if len(containers) != 1 || len(images) != 2 {
		t.Fatalf("it did %q", g.changes())
	}
	want := []protocol.Prune{{AllUsers: true, Only: []string{"1", "2"}}, {AllUsers: true, Only: []string{"3"}}, {Mine: true, Nodes: []string{"h2"}, Only: []string{"3"}}}
	if got := []protocol.Prune{<-containers, <-images, <-images}; !reflect.DeepEqual(got, want) {
		t.Errorf("it has asked for %+v", got)
	}
}

func TestTheFlagsOfAPruneDoNothingOnAnOlderAgent(t *testing.T) {
	g := newAgent(t)
	g.lacksDryRuns()
	for _, line := range []string{"system prune --dry-run", "container prune --mine", "volume prune --node h1", "network prune --all-users", "image prune --dry-run", "builder prune --node h1"} {
		g.runs(t, "", strings.Fields(line+" -f")...).wants(t, 1, "", "the agent is too old", "nothing was done")
	}
	if changes := g.changes(); len(changes) > 0 {
		t.Errorf("it did %q", changes)
	}
}
