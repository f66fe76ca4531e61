package blackbox

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/cli/command"
)

func TestAHostCanBeWrittenInManyWays(t *testing.T) {
	for text, want := range map[string]string{
		"/run/x.sock":         "unix:///run/x.sock",
		"./x.sock":            "unix://./x.sock",
		"unix:///run/x.sock":  "unix:///run/x.sock",
		"h1":                  "tcp://h1:7722",
		"h1:80":               "tcp://h1:80",
		"tcp://h1":            "tcp://h1:7722",
		"tcp://10.0.0.1:80/":  "tcp://10.0.0.1:80",
		"::1":                 "tcp://[::1]:7722",
		"[::1]:80":            "tcp://[::1]:80",
		"tcp://[fe80::1]":     "tcp://[fe80::1]:7722",
		"ssh://a@h1:22/s":     "ssh://a@h1:22/s",
		"h1, tcp://h2:80,/s ": "tcp://h1:7722 tcp://h2:80 unix:///s",
	} {
		hosts, err := command.ParseHosts(text)
		var got []string
		for _, h := range hosts {
			got = append(got, h.String())
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q means %q (%v), want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "unix://", "tcp://", "http://h1", "h1,,h2", "ssh://", "ssh://a:password@h1", "ssh://h1?x=y"} {
		if hosts, err := command.ParseHosts(text); err == nil {
			t.Errorf("%q means %v, want an error", text, hosts)
		}
	}
}

func TestTheFlagGoesBeforeTheEnvironment(t *testing.T) {
	environment := map[string]string{}
	a := &command.App{Env: command.Env{Getenv: func(name string) string { return environment[name] }}}
	for _, step := range []struct {
		set  func()
		want string
	}{
		{func() {}, "unix:///run/ddocker/ddocker.sock"},
		{func() { environment["DOCKER_HOST"] = "/docker" }, "unix:///docker"},
		{func() { environment["DDOCKER_HOST"] = "/ddocker" }, "unix:///ddocker"},
		{func() { a.Host = "/flag" }, "unix:///flag"},
	} {
		step.set()
		if got, err := a.Hosts(); err != nil || got[0].String() != step.want {
			t.Errorf("got %v (%v), want %s", got, err, step.want)
		}
	}
}

func TestTheNextHostIsTriedWhenOneIsDown(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
	g.Runs(t, "", "-H", "/nosuch.sock,"+g.Socket, "nodes", "-q").Wants(t, 0, "h1\n")
	g.Runs(t, "", "nodes", "-q", "-H", "/nosuch.sock,/neither.sock").Wants(t, 1, "",
		"unix:///nosuch.sock: is it running?", "; cannot reach the ddocker agent at unix:///neither.sock: is it running?")
}
