package container_test

import (
	"io"
	"net/http"
	"reflect"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/cli/clitest"
)

// echoes lets an exec in container abc print one line of its input, and exit with code.
func echoes(g *clitest.Agent, code string) {
	g.Answers("POST /containers/abc/exec", http.StatusCreated, `{"Id":"e1"}`)
	g.Answers("GET /exec/e1/json", http.StatusOK, `{"ExitCode":`+code+`}`)
	g.Hijacks("POST /exec/e1/start", func(in io.Reader, out io.Writer) {
		io.WriteString(stdcopy.NewStdWriter(out, stdcopy.Stderr), "warned\n")
		io.WriteString(stdcopy.NewStdWriter(out, stdcopy.Stdout), "got "+lineOf(in))
	})
}

func TestExecPassesInputOutputAndExitCodeOn(t *testing.T) {
	for _, code := range []int{0, 7, 126, 127} {
		g := clitest.NewAgent(t)
		echoes(g, map[int]string{0: "0", 7: "7", 126: "126", 127: "127"}[code])
		g.Runs(t, "data\n", "exec", "-i", "abc", "cat", "-n").Wants(t, code, "got data\n", "warned\n")
	}
}

func TestExecReadsNothingWithoutInteractive(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/abc/exec", http.StatusCreated, `{"Id":"e1"}`)
	g.Answers("GET /exec/e1/json", http.StatusOK, `{}`)
	g.Hijacks("POST /exec/e1/start", func(_ io.Reader, out io.Writer) {
		io.WriteString(stdcopy.NewStdWriter(out, stdcopy.Stdout), "hi\n")
	})
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": g.Socket}, "exec", "abc", "echo", "hi").Wants(t, 0, "hi\n")
}

func TestExecSendsItsFlags(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/abc/exec", http.StatusCreated, `{"Id":"e1"}`)
	g.Answers("POST /exec/e1/start", http.StatusOK, "")
	g.Runs(t, "", "exec", "-d", "-t", "--privileged", "-u", "1000", "-w", "/src", "-e", "A=1", "-e", "USER", "-e", "UNSET",
		"abc", "ls", "-l").Wants(t, 0, "")
	var got container.ExecOptions
	g.Body(t, "POST /containers/abc/exec", &got)
	want := container.ExecOptions{User: "1000", Privileged: true, Tty: true, Env: []string{"A=1", "USER=jsikyoon", "UNSET"},
		WorkingDir: "/src", Cmd: []string{"ls", "-l"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("exec asked for %+v\nwant %+v", got, want)
	}
}

func TestExecRefusals(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/nosuch/exec", http.StatusNotFound, `{"message":"No such container: nosuch"}`)
	g.Runs(t, "", "exec", "nosuch", "ls").Wants(t, 125, "", "Error: No such container: nosuch\n")
	g.Runs(t, "", "exec", "-it", "abc", "ls").Wants(t, 1, "", "Error: the input device is not a TTY")
	g.Runs(t, "", "exec", "--detach-keys", "ctrl-", "abc", "ls").Wants(t, 125, "", "Error: understand --detach-keys")
	g.Runs(t, "", "exec", "-e", "=x", "abc", "ls").Wants(t, 125, "", "Error: invalid environment variable: =x")
	g.Runs(t, "", "exec", "--env-file", "/nosuch", "abc", "ls").Wants(t, 125, "", "Error: read --env-file")
}

func TestStartAttachedPassesOutputAndExitCodeOn(t *testing.T) {
	g := clitest.NewAgent(t)
	started := make(chan struct{})
	g.Answers("GET /containers/abc/json", http.StatusOK, `{"Id":"0123","Config":{"OpenStdin":true}}`)
	g.Hijacks("POST /containers/0123/attach", func(in io.Reader, out io.Writer) {
		<-started
		io.WriteString(stdcopy.NewStdWriter(out, stdcopy.Stdout), "got "+lineOf(in))
	})
	g.Answers("POST /containers/0123/wait", http.StatusOK, `{"StatusCode":5}`)
	g.HandleFunc("POST /containers/0123/start", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
		close(started)
	})
	g.Runs(t, "data\n", "start", "-ai", "abc").Wants(t, 5, "got data\n")
	g.Runs(t, "", "start", "-a", "abc", "def").Wants(t, 1, "", "Error: cannot attach to several containers at once")
}
