package user_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestNoticesComeBelowTheOutputOnATerminal(t *testing.T) {
	g := clitest.NewAgentWithNotice(t)
	const line = "! job x?[2J? is done\n"
	environment := map[string]string{"DDOCKER_HOST": g.Socket}
	if code, shown := clitest.TypeCommand(t, environment, nil, "nodes", "-q"); code != 0 || shown != "h1\n"+line {
		t.Errorf("%d: %q", code, shown)
	}
	var told []string
	if g.Body(t, "POST "+protocol.PathUnseen, &told); !slices.Equal(told, []string{"a"}) {
		t.Errorf("the agent gets %q", told)
	}
	if code, shown := clitest.TypeCommand(t, environment, nil, "top", "nosuch"); code != 1 || !strings.HasPrefix(shown, "Error: ") || !strings.HasSuffix(shown, line) {
		t.Errorf("after one of docker's commands, which fails, %d: %q", code, shown)
	}
}

func TestNoticesAreNotAskedForElsewhere(t *testing.T) {
	g := clitest.NewAgentWithNotice(t)
	environment := map[string]string{"DDOCKER_HOST": g.Socket}
	g.Runs(t, "", "nodes", "-q").Wants(t, 0, "h1\n")
	clitest.TypeCommand(t, environment, io.Discard, "nodes", "-q")
	clitest.TypeCommand(t, environment, nil, "__complete", "node", "drain", "")
	clitest.TypeCommand(t, environment, nil, "config", "template")
	clitest.TypeCommand(t, map[string]string{"DDOCKER_HOST": g.Socket, "DDOCKER_NOTICES": "off"}, nil, "nodes")
	if g.Received("GET " + protocol.PathUnseen) {
		t.Error(g.Asked)
	}
}

func TestAFailingOrStuckAgentHasNoNotices(t *testing.T) {
	failing, stuck := clitest.NewAgent(t), clitest.NewAgent(t)
	stuck.HandleFunc(protocol.PathUnseen, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	for _, g := range []*clitest.Agent{failing, stuck} {
		g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
		u := g.SitsDown(t, "nodes", "-q")
		u.LeavesWith(0)
		io.WriteString(u.Tty, "END")
		if u.WaitsFor("END"); u.Screen() != "h1\nEND" {
			t.Errorf("%q", u.Screen())
		}
	}
}
