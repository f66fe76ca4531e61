package cli_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
)

func TestACommandLineThatIsWrongLeavesWithDockersCode(t *testing.T) {
	g := clitest.NewAgent(t)
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"ps --bad", 125, "Error: unknown flag: --bad\n\nUsage:  ddocker ps [OPTIONS]\n\nRun 'ddocker ps --help' for more information\n"},
		{"ps extra", 1, "Error: 'ddocker ps' accepts no arguments\n\nUsage:  ddocker ps [OPTIONS]\n\n"},
		{"rm", 1, "Error: 'ddocker rm' requires at least 1 argument\n"},
		{"commit a", 1, "Error: 'ddocker commit' requires 2 arguments\n"},
		{"logs a b", 1, "Error: 'ddocker logs' requires 1 argument\n"},
		{"foo", 1, "Error: unknown command: ddocker foo\n\nRun 'ddocker --help' for more information\n"},
		{"raft statsu", 1, "Error: unknown command: ddocker raft statsu, did you mean status?\n"},
		{"-H ftp://h1 ps", 1, `Error: "ftp://h1" is not a host: write a socket's path`},
	} {
		g.Runs(t, "", strings.Fields(c.args)...).Wants(t, c.code, "", c.want)
	}
}

func TestAnAgentThatIsNotThereIsToldOnce(t *testing.T) {
	for _, args := range []string{"ps", "images", "rm a b c", "logs a", "nodes", "exec a ls", "create --type x --ports 0 --name a b"} {
		r := clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": "unix:///nosuch.sock"}, strings.Fields(args)...)
		r.Stderr = strings.TrimPrefix(r.Stderr, "Start to create\n")
		const want = "Error: cannot reach the ddocker agent at unix:///nosuch.sock: is it running? " +
			`If this machine is not one of the cluster's hosts, log in with "ddocker login ssh://HOST". ` +
			`On a host, start the agent with "sudo systemctl start ddocker". To create a cluster, use "ddocker agent" or "ddocker setup"` + "\n"
		if r.Code == 0 || r.Stdout != "" || r.Stderr != want {
			t.Errorf("%s: exit code %d, stdout %q, stderr:\n%s\nwant:\n%s", args, r.Code, r.Stdout, r.Stderr, want)
		}
	}
}

func TestAConnectionThatBreaksIsTold(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("/", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	for _, args := range []string{"ps", "logs a"} {
		g.Runs(t, "", strings.Fields(args)...).Wants(t, 1, "", "Error: the ddocker agent closed the connection (EOF): check the result")
	}
}

func TestAnAgentThatHangsIsTold(t *testing.T) {
	hung := &url.Error{Op: "Get", URL: "http://ddocker/v1.47/containers/json", Err: context.DeadlineExceeded}
	if got := command.Describe(fmt.Errorf("list: %w", hung)); !strings.HasPrefix(got, "the ddocker agent did not answer in time") {
		t.Error(got)
	}
}

func TestAnExtraCommandSpeaksForItself(t *testing.T) {
	other := &url.Error{Op: "Post", URL: "https://gpu1:7722/join", Err: context.DeadlineExceeded}
	extra := &cobra.Command{Use: "agent", RunE: func(*cobra.Command, []string) error { return fmt.Errorf("join gpu1: %w", other) }}
	var stderr strings.Builder
	code := cli.Execute(t.Context(), command.Env{Args: []string{"agent"}, Stdin: clitest.Unread{T: t}, Stdout: io.Discard, Stderr: &stderr,
		Getenv: func(string) string { return "" }, Extra: []*cobra.Command{extra}})
	if want := "Error: join gpu1: Post \"https://gpu1:7722/join\": context deadline exceeded\n"; code != 1 || stderr.String() != want {
		t.Errorf("exit code %d, stderr %q, want %q", code, &stderr, want)
	}
}

func TestARefusalThatIsNotJSONIsShownAsItIs(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusServiceUnavailable, "no leader: 2 of 3 voters are down\n")
	g.Answers("GET /ddocker/raft", http.StatusBadGateway, "")
	g.Runs(t, "", "nodes").Wants(t, 1, "", "Error: no leader: 2 of 3 voters are down\n")
	g.Runs(t, "", "raft", "status").Wants(t, 1, "", "Error: 502 Bad Gateway\n")
}

func TestAFileThatEndsEarlyIsNoFaultOfAnAgent(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/config.json", []byte(`{"auths": {`), 0o600); err != nil {
		t.Fatal(err)
	}
	extra := &cobra.Command{Use: "agent", RunE: func(*cobra.Command, []string) error { return fmt.Errorf("config.json: %w", io.ErrUnexpectedEOF) }}
	env := map[string]string{"DOCKER_CONFIG": dir, "HOME": dir, "DDOCKER_HOST": dir + "/socket"}
	for _, typed := range []string{"agent", "context uninstall"} {
		var stderr strings.Builder
		code := cli.Execute(t.Context(), command.Env{Args: strings.Fields(typed), Stdin: clitest.Unread{T: t}, Stdout: io.Discard, Stderr: &stderr,
			Getenv: func(name string) string { return env[name] }, Extra: []*cobra.Command{extra}})
		if code != 1 || !strings.Contains(stderr.String(), "config.json") {
			t.Errorf("%s: exit code %d, stderr %q", typed, code, &stderr)
		}
	}
}
