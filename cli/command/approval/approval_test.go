package approval_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

const thesis = `{"Change":"removed","Kind":"volume","Name":"thesis","Owner":"kim","Hosts":["h1"]}`

func commandsWithPlans() []string {
	return []string{"user rm kim", "user rm kim --purge", "user rm kim --to bob", "user role kim admin", "chown bob --from kim", "dataset rm rows@1", "backup nb off", "volume backup thesis off"}
}

// obligingAgent accepts every request.
func obligingAgent(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("/", http.StatusOK, "null")
	return g
}

func TestADryRunListsAndOnlyAYesGoesOn(t *testing.T) {
	const warning = "WARNING! This will remove:\n  - 1 volume of kim on h1: thesis\n"
	for _, line := range commandsWithPlans() {
		t.Run(line, func(t *testing.T) {
			g := obligingAgent(t)
			g.Answers(protocol.PathPlan, http.StatusOK, `{"Effects":[`+thesis+`]}`)

			g.Types(t, line+" --dry-run --format {{.Change}}:{{.Name}}:{{.Owner}}").Wants(t, 0, "removed:thesis:kim\n")
			person := g.SitsDown(t, strings.Fields(line)...)
			person.WaitsFor("1 volume of kim on h1: thesis")
			person.Types("n\n")
			person.LeavesWith(0)
			g.Runs(t, "n\n", strings.Fields(line)...).Wants(t, 0, "", warning, "Nothing was changed.")
			g.Types(t, line).Wants(t, 1, "", warning, "--yes")
			g.Runs(t, "thesis\n", strings.Fields(line)...).Wants(t, 1, "", warning, "--yes")
			if changes := g.Changes(); len(changes) > 0 {
				t.Fatalf("without a yes, the command has sent %q", changes)
			}

			clitest.WantWords(t, g.Runs(t, "y\n", strings.Fields(line)...).Stderr, warning)
			byScript := len(g.Changes())
			g.SitsDown(t, strings.Fields(line+" --yes")...).LeavesWith(0)
			if byScript == 0 || len(g.Changes()) != 2*byScript {
				t.Errorf("a pipe and --yes have sent %q", g.Changes())
			}
		})
	}
}

func TestEachQuestionGetsItsOwnLineOfAPipe(t *testing.T) {
	g := obligingAgent(t)
	g.Answers(protocol.PathPlan, http.StatusOK, `{"Effects":[`+thesis+`]}`)

	g.Runs(t, "n\ny\n", "dataset", "rm", "rows", "columns").Wants(t, 0, "", "Nothing was changed.")
	if changes := g.Changes(); len(changes) != 1 || !strings.Contains(changes[0], "/columns") {
		t.Errorf("the command has sent %q", changes)
	}
}

func TestADryRunDoesNothingWithoutAPlan(t *testing.T) {
	g := obligingAgent(t)
	g.Answers(protocol.PathPlan, http.StatusServiceUnavailable, `{"message":"no leader"}`)
	for _, line := range commandsWithPlans() {
		g.Types(t, line+" --dry-run").Wants(t, 1, "", "no leader")
	}
	g.Types(t, "backup nb 1h --keep 1 --dry-run").Wants(t, 1, "", "nothing was done")
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("the dry runs have sent %q", changes)
	}
}

func TestAYesDoesNotCoverWhatHasComeDuringTheQuestion(t *testing.T) {
	g := obligingAgent(t)
	var asked atomic.Int32
	g.HandleFunc(protocol.PathPlan, func(w http.ResponseWriter, _ *http.Request) {
		effects := thesis
		if asked.Add(1) > 1 {
			effects += "," + strings.Replace(thesis, "thesis", "results", 1)
		}
		io.WriteString(w, `{"Effects":[`+effects+`]}`)
	})

	person := g.SitsDown(t, "user", "rm", "kim", "--purge")
	person.WaitsFor("[y/N] ")
	person.Types("y\n")
	person.WaitsFor("2 volumes of kim on h1: results, thesis")
	person.Types("n\n")
	person.LeavesWith(0)
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("the command has sent %q", changes)
	}
}
