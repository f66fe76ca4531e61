package cluster_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/protocol"
)

func TestDoctor(t *testing.T) {
	answering := func(status int, body string) *clitest.Agent {
		g := clitest.NewAgent(t)
		g.Answers("/", status, body)
		return g
	}
	g := answering(http.StatusOK, `{"Hosts":3,"Complaints":[]}`)
	if g.Runs(t, "", "doctor").Wants(t, 0, ""); !g.Received("GET /ddocker/checks?now=1") {
		t.Error("the hosts were not asked to look")
	}
	g.Runs(t, "", "doctor", "--format", "{{").Wants(t, 64, "", "--format")
	g.Runs(t, "", "doctor", "--format", "{{.Nope}}").Wants(t, 1, "", "Nope")

	long := strings.Repeat("word ", 30) + "end"
	g = answering(http.StatusOK, `{"Names":["a","b"],"Hosts":3,"Complaints":[{"Host":"h2","Check":"a","Problem":"bad","Command":"`+long+`","Advice":"take care"}]}`)
	g.Runs(t, "", "doctor").Wants(t, 1, `HOST   WHAT IS WRONG   WHAT TO DO
h2     bad             $ `+long+`
                       take care
2 checks on 3 hosts, 1 complaint
`)
	g.Runs(t, "", "doctor", "--format", "{{.Host}} {{.Check}}").Wants(t, 1, "h2 a\n")
	g = answering(http.StatusOK, `{"Names":["a"],"Hosts":3,"Complaints":[],"Notes":[{"Host":"h1","Check":"a","Problem":"slow","Advice":"wait","Note":true}]}`)
	if said := g.Runs(t, "", "doctor"); said.Stdout != "" {
		t.Errorf("cron gets %q", said.Stdout)
	}
	g.Runs(t, "", "doctor", "--notes").Wants(t, 0, `HOST   WHAT IS WRONG   WHAT TO DO
h1     note: slow      wait
1 check on 3 hosts, 0 complaints, 1 note
`)
	g.Runs(t, "", "doctor", "--notes", "--format", "{{.Host}} {{.Note}}").Wants(t, 0, "h1 true\n")

	for socket, want := range map[string]string{
		t.TempDir() + "/none": "does not answer at unix://",
		answering(http.StatusServiceUnavailable, `{"message":"its log is damaged"}`).Socket: "its log is damaged",
	} {
		var out strings.Builder
		code := cli.Execute(t.Context(), command.Env{
			Args: []string{"-H", socket, "doctor", "--format", "json"}, Stdout: &out, Stderr: &out, Getenv: func(string) string { return "" },
			CheckAlone: func(_ context.Context, why string) ([]byte, error) {
				return fmt.Appendf(nil, `{"Complaints":[{"Problem":%q}]}`, why), nil
			},
		})
		if code != 1 || !strings.HasPrefix(out.String(), "{") || !strings.Contains(out.String(), want) {
			t.Errorf("without an agent: exit code %d: %s", code, &out)
		}
	}
}

// The checks of a machine without an agent would advise to set it up.
func TestDoctorPassesOnWhyAnAgentWaits(t *testing.T) {
	g := clitest.NewAgent(t)
	for _, path := range []string{protocol.PathRaft, protocol.PathChecks} {
		g.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(protocol.HeaderRefusal, string(protocol.KindLevel))
			http.Error(w, "host h1 waits", http.StatusServiceUnavailable)
		})
	}

	var out strings.Builder
	code := cli.Execute(t.Context(), command.Env{
		Args: []string{"-H", g.Socket, "doctor"}, Stdout: &out, Stderr: &out, Getenv: func(string) string { return "" },
		CheckAlone: func(context.Context, string) ([]byte, error) {
			return []byte(`{"Complaints":[{"Problem":"alone"}]}`), nil
		},
	})
	if code == 0 || !strings.Contains(out.String(), "host h1 waits") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
