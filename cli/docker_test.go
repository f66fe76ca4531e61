package cli_test

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestRunAsksWhatDockersRunAsks(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/create", http.StatusCreated, `{"Id":"0123","Warnings":[]}`)
	g.Answers("POST /containers/0123/wait", http.StatusOK, `{"StatusCode":7}`)
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	g.Hijacks("POST /containers/0123/attach", func(_ io.Reader, out io.Writer) {
		io.WriteString(out, "\x01\x00\x00\x00\x00\x00\x00\x04out\n\x02\x00\x00\x00\x00\x00\x00\x04err\n")
	})
	g.Runs(t, "", "run", "--cpus", "2", "--label", "a=b", "busybox", "sh", "-c", "exit 7").Wants(t, 7, "out\n", "err\n")
	var body struct {
		Image      string
		Cmd        []string
		Labels     map[string]string
		HostConfig struct{ NanoCpus int64 }
	}
	g.Body(t, "POST /containers/create", &body)
	if body.Image != "busybox" || len(body.Cmd) != 3 || body.Labels["a"] != "b" || body.HostConfig.NanoCpus != 2e9 {
		t.Errorf("it created %+v", body)
	}
	g.Runs(t, "", "run", "-d", "busybox").Wants(t, 0, "0123\n")
}

func TestRunsOwnRefusalsAreToldInThisProgramsName(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/create", http.StatusConflict, `{"message":"no host has 2 GPUs free"}`)
	g.Runs(t, "", "run", "busybox").Wants(t, 125, "",
		"Error: no host has 2 GPUs free\n\nRun 'ddocker run --help' for more information\n")
	g.Answers("DELETE /networks/{name}", http.StatusNotFound, `{"message":"network n1 not found"}`)
	g.Answers("POST /containers/{name}/kill", http.StatusNotFound, `{"message":"No such container: x"}`)
	g.Runs(t, "", "kill", "a", "b").Wants(t, 1, "", "Error: No such container: x\nError: No such container: x\n")
	g.Runs(t, "", "run").Wants(t, 1, "", "Error: 'ddocker run' requires at least 1 argument\n")
	g.Runs(t, "", "volume", "creat").Wants(t, 1, "", "Error: unknown command: ddocker volume creat, did you mean create?\n")
}

func TestWhatTheEnginesAreTooOldForIsRefused(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("HEAD /_ping", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.41") })
	g.Runs(t, "", "history", "--platform", "linux/amd64", "busybox").Wants(t, 1, "",
		`Error: "--platform" requires API version 1.48, but the cluster's Docker Engines support only 1.41`)
	g.Answers("GET /containers/a/top", http.StatusOK, `{"Titles":["PID"],"Processes":[["1"]]}`)
	g.Runs(t, "", "top", "a").Wants(t, 0, "PID\n1\n")
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("it did %q", changes)
	}
}

func TestAQuestionThatIsAnsweredWithNoIsNoFailure(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST "+protocol.PathPlan, http.StatusOK, `{"Effects":[{"Change":"removed","Kind":"volume","Name":"v"}]}`)
	g.Runs(t, "n\n", "volume", "prune").Wants(t, 0, "", "[y/N] ")
	g.Runs(t, "", "volume", "prune").Wants(t, 0, "", "give --yes") // as docker's own
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("it did %q", changes)
	}
}

func TestDockersContextsAndHostHaveNoSay(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/a/top", http.StatusOK, `{"Titles":["PID"],"Processes":[["1"]]}`)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config.json"), []byte(`{"currentContext":"nosuch"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DOCKER_HOST", "tcp://nosuch.invalid:1")
	t.Setenv("DOCKER_CONTEXT", "nosuch")
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": "/nosuch," + g.Socket, "DOCKER_CONFIG": dir}, "top", "a").Wants(t, 0, "PID\n1\n")
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": "/nosuch", "DOCKER_CONFIG": dir}, "top", "a").
		Wants(t, 1, "", "Error: cannot reach the ddocker agent at unix:///nosuch: is it running?")
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": "ftp://x"}, "top", "a").Wants(t, 1, "", `Error: "ftp://x" is not a host`)
}

func TestDockersCommandsCompleteNamesOfTheCluster(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Id":"0123","Names":["/abc"],"State":"running"}]`)
	g.Answers("GET "+protocol.PathNow, http.StatusOK, `{"Admin":true}`)
	g.Answers("GET /networks", http.StatusOK, `[{"Name":"lab","Id":"1"}]`)
	g.Runs(t, "", "__complete", "logs", "").Wants(t, 0, "abc\n:4\n", "Completion ended")
	g.Runs(t, "", "-H", g.Socket, "__completeNoDesc", "run", "--network", "").Wants(t, 0, "lab\n:4\n", "Completion ended")
}

func TestContextInstallIsDoneAgainWithTheSameEnd(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
	dir := t.TempDir()
	config := filepath.Join(dir, "config.json")
	if err := os.WriteFile(config, []byte(`{"auths":{"x":{"auth":"YTpi"}},"currentContext":"lab"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	environment := map[string]string{"DDOCKER_HOST": g.Socket, "DOCKER_CONFIG": dir}
	current := func() any {
		text, err := os.ReadFile(config)
		var file map[string]any
		if err != nil || json.Unmarshal(text, &file) != nil || file["auths"] == nil {
			t.Fatalf("config.json: %s %v", text, err)
		}
		return file["currentContext"]
	}
	done := "docker now uses the cluster at unix://" + g.Socket + `, by its context "ddocker"` + "\n"
	clitest.Execute(t, clitest.Unread{T: t}, environment, "context", "install").Wants(t, 0, done, "To switch back for a while: docker context use lab; for good: ddocker context uninstall")
	clitest.Execute(t, clitest.Unread{T: t}, environment, "context", "install").Wants(t, 0, done, "docker context use default;")
	if current() != "ddocker" {
		t.Errorf("docker's context is %v", current())
	}
	found, err := filepath.Glob(filepath.Join(dir, "contexts", "meta", "*", "meta.json"))
	if err != nil || len(found) != 1 {
		t.Fatalf("contexts: %v, %v", found, err)
	}
	if text, err := os.ReadFile(found[0]); err != nil || !strings.Contains(string(text), `"Host":"unix://`+g.Socket+`"`) {
		t.Errorf("the context is %s, %v", text, err)
	}
	clitest.Execute(t, clitest.Unread{T: t}, environment, "context", "uninstall").Wants(t, 0, `docker's context "ddocker" is removed; docker uses "default"`+"\n")
	clitest.Execute(t, clitest.Unread{T: t}, environment, "context", "uninstall").Wants(t, 0, `docker has no context "ddocker": nothing to remove`+"\n")
	if current() != nil {
		t.Errorf("docker's context is %v", current())
	}
}

func TestContextInstallLooksBeforeItChangesAnything(t *testing.T) {
	dir := t.TempDir()
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": "/nosuch", "DOCKER_CONFIG": dir}, "context", "install").
		Wants(t, 1, "", "Error: cannot reach the ddocker agent at unix:///nosuch")
	g := clitest.NewAgent(t)
	g.IsPlainEngine()
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": g.Socket, "DOCKER_CONFIG": dir}, "context", "install").
		Wants(t, 1, "", "Error: unix://"+g.Socket+" is a Docker Engine, not a ddocker agent")
	if files, _ := os.ReadDir(dir); len(files) > 0 {
		t.Errorf("it made %v", files)
	}
}
