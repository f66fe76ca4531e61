package job_test

import (
	"net/http"
	"slices"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestJobsPruneShowsTheAgentsPlanAndApprovesOnlyThat(t *testing.T) {
	member := func(name, host string) protocol.Effect {
		return protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemContainer, Name: name, Owner: "bob", Hosts: []string{host}, Job: "lr", State: name}
	}
	plan := protocol.Plan{Effects: []protocol.Effect{member("lr-1", "h1"), member("lr-2", "h2").As(protocol.ChangeKept, "host h2 is down"), member("lr-3", "h3")}}
	const prune = "POST " + protocol.PathPruneJobs
	newAgent := func(done string) *clitest.Agent {
		g := clitest.NewAgent(t)
		g.Answers(protocol.PathPlan, http.StatusOK, clitest.AsJSON(plan))
		g.Answers(prune, http.StatusOK, `{"Effects":[`+done+`]}`)
		return g
	}

	g := newAgent(`{"Change":"removed"}`)
	g.Types(t, "jobs prune --all-users --older 30d --dry-run").Wants(t, 0, "NAME   OWNER   MEMBERS   HOST\nlr     bob     2         h1,h3\n", "host h2 is down")
	g.Types(t, "jobs prune -f --dry-run --format json").Wants(t, 0, `{"Name":"lr","Owner":"bob","Host":"h1,h3","Members":2}`+"\n", "host h2 is down")
	g.Runs(t, "n\n", "jobs", "prune").Wants(t, 0, "", "2 job members of bob on h1, h3: lr")
	g.Types(t, "jobs prune").Wants(t, 1, "", "--yes")
	if changes := g.Changes(); len(changes) > 0 {
		t.Fatalf("without a yes, it did %q", changes)
	}

	g.Runs(t, "y\n", "jobs", "prune", "--older", "14d").Wants(t, 0, "lr\n", "host h2 is down")
	var asked protocol.Prune
	g.Body(t, prune, &asked)
	if !slices.Equal(asked.Only, plan.Keys()) || !g.Received(prune+"?filters=%7B%7D&name=lr&older=14d") {
		t.Errorf("it has approved %q with %q", asked.Only, g.Changes())
	}

	newAgent(`{"Change":"kept","Detail":"it has been retried"}`).Types(t, "jobs prune -f").Wants(t, 1, "", "job lr was not removed, because it has been retried")
}
