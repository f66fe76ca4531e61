package cli

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	"ddocker/protocol"
)

// typeCommand runs a command whose standard error is a terminal, and returns its exit code and what that shows.
// Standard output is the terminal, too, unless it is given.
func typeCommand(t *testing.T, environment map[string]string, stdout io.Writer, args ...string) (int, string) {
	screen, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	if stdout == nil {
		stdout = tty
	}
	code := Execute(t.Context(), Env{Args: args, Stdin: tty, Stdout: stdout, Stderr: tty, Getenv: func(name string) string { return environment[name] }, noticeTime: time.Minute})
	io.WriteString(tty, "END")
	defer tty.Close()
	var shown []byte
	for piece := make([]byte, 4096); !strings.HasSuffix(string(shown), "END"); {
		n, err := screen.Read(piece)
		if shown = append(shown, piece[:n]...); err != nil {
			t.Fatal(err)
		}
	}
	return code, strings.ReplaceAll(strings.TrimSuffix(string(shown), "END"), "\r\n", "\n")
}

func newAgentWithNotice(t *testing.T) *agent {
	g := newAgent(t)
	g.answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
	g.answers("GET "+protocol.PathUnseen, http.StatusOK, `[{"ID":"a","Text":"job x\u001b[2J\n is done"}]`)
	g.answers("POST "+protocol.PathUnseen, http.StatusNoContent, "")
	return g
}

func TestNoticesComeBelowTheOutputOnATerminal(t *testing.T) {
	g := newAgentWithNotice(t)
	const line = "! job x?[2J? is done\n"
	environment := map[string]string{"DDOCKER_HOST": g.socket}
	if code, shown := typeCommand(t, environment, nil, "nodes", "-q"); code != 0 || shown != "h1\n"+line {
		t.Errorf("%d: %q", code, shown)
	}
	var told []string
	if g.body(t, "POST "+protocol.PathUnseen, &told); !slices.Equal(told, []string{"a"}) {
		t.Errorf("the agent gets %q", told)
	}
	if code, shown := typeCommand(t, environment, nil, "top", "nosuch"); code != 1 || !strings.HasPrefix(shown, "Error: ") || !strings.HasSuffix(shown, line) {
		t.Errorf("after one of docker's commands, which fails, %d: %q", code, shown)
	}
}

func TestNoticesAreNotAskedForElsewhere(t *testing.T) {
	g := newAgentWithNotice(t)
	environment := map[string]string{"DDOCKER_HOST": g.socket}
	g.runs(t, "", "nodes", "-q").wants(t, 0, "h1\n")
	typeCommand(t, environment, io.Discard, "nodes", "-q")
	typeCommand(t, environment, nil, "__complete", "node", "drain", "")
	typeCommand(t, environment, nil, "config", "template")
	typeCommand(t, map[string]string{"DDOCKER_HOST": g.socket, "DDOCKER_NOTICES": "off"}, nil, "nodes")
	if g.received("GET " + protocol.PathUnseen) {
		t.Error(g.asked)
	}
}

func TestAnOlderOrStuckAgentHasNoNotices(t *testing.T) {
	older, stuck := newAgent(t), newAgent(t)
	stuck.HandleFunc(protocol.PathUnseen, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	for _, g := range []*agent{older, stuck} {
		g.answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
		u := g.sitsDown(t, "nodes", "-q")
		u.leavesWith(0)
		io.WriteString(u.tty, "END")
		if u.waitsFor("END"); u.screen() != "h1\nEND" {
			t.Errorf("%q", u.screen())
		}
	}
}

func TestNoticesNeedNoSecondLogin(t *testing.T) {
	s := newSite(t)
	g := newAgentWithNotice(t)
	g.HandleFunc("GET "+protocol.PathSettings, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") })
	environment := map[string]string{"DDOCKER_HOST": "ssh://gpu1" + g.socket}
	_, open := typeCommand(t, environment, nil, "nodes", "-q")
	_, closed := typeCommand(t, environment, nil, "config", "show")
	if calls := s.calls(); !strings.Contains(open, "! job") || closed != "" || strings.Count(calls, "dial-stdio") != 2 {
		t.Errorf("%q, then %q, with:\n%s", open, closed, calls)
	}
}

func TestManyNoticesAreCounted(t *testing.T) {
	now := time.Now()
	list := []protocol.Notice{{ID: "w", Event: protocol.NoticeMakeWay, User: "bob", At: now.Add(-100 * time.Hour), Due: now, Text: "warning"}}
	for i := range 7 {
		list = append(list, protocol.Notice{ID: fmt.Sprint(i), User: "bob", At: now.Add(time.Duration(i-6) * 24 * time.Hour), Text: fmt.Sprint("n", i)})
	}
	lines, told := formatNotices(list, now)
	want := "! 3 more notices: see \"ddocker notices\"\n! 3 days ago: n3\n! 2 days ago: n4\n! 24 hours ago: n5\n! n6\n! warning\n"
	if lines != want || len(told) != len(list) {
		t.Errorf("%s%q", lines, told)
	}
}
