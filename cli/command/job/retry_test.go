package job_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestARetryWithCodeGivesItToTheFailedAndQueuedMembersFirst(t *testing.T) {
	t.Chdir(clitest.WriteCode(t, map[string]int64{"train.py": 1, "lib/a.py": 1, "out/keep": 1}))
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Code":"code.ddocker/ann:old","Done":1,"Failed":1,"Waits":1,"Members":[
		{"Name":"lr-1","State":"done"},{"Name":"lr-2","State":"failed"},{"Name":"lr-3","State":"waits"}]}`)
	g.Answers("GET /ddocker/jobs/bare", http.StatusOK, `{"Name":"bare","Failed":1,"Members":[{"Name":"bare","State":"failed"}]}`)
	g.Answers("GET /containers/lr-1/json", http.StatusOK, `{"Config":{"Labels":{"`+protocol.LabelJobDir+`":"project"}}}`)
	g.Answers("GET /containers/lr-2/changes", http.StatusOK, `[{"Path":"/workspace/out"},{"Path":"/workspace/out/x","Kind":1}]`)
	g.Answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
	g.Answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")

	g.Runs(t, "", "jobs", "retry", "--code", "lr").Wants(t, 1, "", `submitted from a directory named "project"`)
	g.Runs(t, "", "jobs", "retry", "--code", "lib", "lr").Wants(t, 125, "", `write --code="lib"`)
	g.Runs(t, "", "jobs", "retry", "--code=", "lr").Wants(t, 125, "", "--code= is empty")
	g.Runs(t, "", "jobs", "retry", "--code", "bare").Wants(t, 1, "", "submitted without a directory")
	r := g.Runs(t, "", "jobs", "retry", "--code=./", "lr")
	for _, said := range []string{"goes to 2 members", "0 running and 1 done", "Queued 1 member"} {
		r.Wants(t, 0, "lr\n", said)
	}
	want := []string{"POST /ddocker/queue/lr-3/code?image=new", "POST /ddocker/queue/lr-2/code?image=new", "POST /ddocker/queue/lr-2/join"}
	if got := g.Changes(); !slices.Equal(got, want) || strings.Contains(r.Stderr, "keep") {
		t.Errorf("it did %q: %+v", got, r)
	}
}

func TestAMemberThatCannotGetNewCodeKeepsNoOtherFromItsRetry(t *testing.T) {
	t.Chdir(clitest.WriteCode(t, map[string]int64{"train.py": 1}))
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Code":"code.ddocker/ann:old","Failed":2,"Members":[
		{"Name":"lr-1","State":"failed"},{"Name":"lr-2","State":"failed"}]}`)
	g.Answers("GET /containers/lr-2/json", http.StatusOK, `{}`)
	g.Answers("GET /containers/lr-2/changes", http.StatusOK, `[]`)
	g.Answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
	g.Answers("POST /ddocker/queue/lr-1/code", http.StatusNotFound, `{"message":"it is lost"}`)
	g.Answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")

	r := g.Runs(t, "", "jobs", "retry", "--code=./", "lr")
	for _, said := range []string{"goes to 1 member", "Queued 1 member", "lr-1: it is lost"} {
		r.Wants(t, 1, "", said)
	}
	if got := g.Changes(); !slices.Contains(got, "POST /ddocker/queue/lr-2/join") || slices.Contains(got, "POST /ddocker/queue/lr-1/join") {
		t.Errorf("it did %q", got)
	}
}

func TestAMemberThatHidesNewCodeIsNotQueued(t *testing.T) {
	t.Chdir(clitest.WriteCode(t, map[string]int64{"train.py": 1, "run.sh": 1, "lib/a.py": 1, "lib/b.py": 1, "log": 1, "copied": 1}))
	sum := func(name string) string {
		text, _ := os.ReadFile(name)
		return fmt.Sprintf("%x", sha256.Sum256(text))
	}
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/cx", http.StatusOK, `{"Name":"cx","Code":"code.ddocker/ann:old","Stopped":1,"Members":[{"Name":"cx","State":"stopped"}]}`)
	g.Answers("GET /containers/cx/json", http.StatusOK, `{}`)
	g.Answers("GET /containers/cx/changes", http.StatusOK, `[{"Path":"/workspace/train.py"},{"Path":"/workspace/run.sh"},{"Path":"/workspace/lib","Kind":2},
		{"Path":"/workspace/log"},{"Path":"/workspace/copied"}]`)
	g.Answers("GET /ddocker/queue/cx/code", http.StatusOK, clitest.AsJSON(map[string]protocol.SentFile{
		"/workspace/train.py": {Sent: "old", Own: "edited"}, "/workspace/run.sh": {Sent: "old", Own: "old"}, "/workspace/lib/a.py": {Sent: "old"},
		"/workspace/log": {Sent: sum("log"), Own: "grown"}, "/workspace/copied": {Sent: "old", Own: sum("copied")},
	}))
	g.Answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
	g.Answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")

	r := g.Runs(t, "", "jobs", "retry", "--stopped", "--code", "cx")
	r.Wants(t, 1, "", string(filepath.Separator)+"train.py", " cx:/workspace/\n", string(filepath.Separator)+"lib", `"ddocker jobs retry --stopped cx"`)
	if got := g.Changes(); slices.Contains(got, "POST /ddocker/queue/cx/join") || strings.Count(r.Stderr, "ddocker cp ") != 2 {
		t.Errorf("it did %q: %+v", got, r)
	}
}

func TestNewCodeReachesQueuedDependentsFromTheSameDirectory(t *testing.T) {
	t.Chdir(clitest.WriteCode(t, map[string]int64{"lib.py": 1}))
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/fit", http.StatusOK, `{"Name":"fit","Code":"old","Failed":1,"AwaitedBy":["other","report"],"Members":[{"Name":"fit","State":"failed"}]}`)
	for name, later := range map[string][]string{"other": {"plot"}, "report": {"plot"}, "plot": nil} {
		job := protocol.Job{Name: name, Code: "old", Waits: 1, AwaitedBy: later, Members: []protocol.Member{{Name: name, State: protocol.JobWaits}}}
		g.Answers("GET /ddocker/jobs/"+name, http.StatusOK, clitest.AsJSON(job))
	}
	g.Answers("GET /containers/{name}/json", http.StatusOK, `{"Config":{"Labels":{"`+protocol.LabelJobDirHash+`":"here"}}}`)
	g.Answers("GET /containers/other/json", http.StatusOK, `{"Config":{"Labels":{"`+protocol.LabelJobDirHash+`":"elsewhere"}}}`)
	g.Answers("GET /containers/fit/changes", http.StatusOK, `[]`)
	g.Answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
	g.Answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")

	g.Runs(t, "", "jobs", "retry", "--code", "fit").Wants(t, 0, "fit\n", "Job other runs after fit, and keeps its code")
	want := []string{"POST /ddocker/queue/fit/code?image=new", "POST /ddocker/queue/report/code?image=new", "POST /ddocker/queue/plot/code?image=new", "POST /ddocker/queue/fit/join"}
	if got := g.Changes(); !slices.Equal(got, want) {
		t.Errorf("it did %q", got)
	}
}

func TestARetryThatMightRunOldCodeOrPackagesQueuesNothing(t *testing.T) {
	t.Chdir(clitest.WriteCode(t, map[string]int64{"lib.py": 1}))
	if err := os.WriteFile("requirements.txt", []byte("numpy"), 0o666); err != nil {
		t.Fatal(err)
	}
	withPackages := clitest.AsJSON(map[string]any{"Config": map[string]any{"Labels": map[string]string{
		protocol.LabelJobDirHash: "here", protocol.LabelPackages: "old", protocol.LabelPackagesFile: "requirements.txt",
		protocol.LabelPackagesBase: "img", protocol.LabelCodeBase: protocol.PackagesPrefix + "ann:1",
	}}})

	for _, c := range []struct {
		route        string
		status       int
		answer, want string
	}{
		{"GET /containers/fit/json", http.StatusOK, withPackages, "the flags of job fit are unknown"},
		{"GET /containers/plot/json", http.StatusOK, withPackages, "the flags of job plot are unknown"},
		{"GET /containers/plot/json", http.StatusBadGateway, `{}`, "no host of job plot answers"},
		{"POST /ddocker/queue/plot/code", http.StatusConflict, `{"message":"no"}`, "would keep old code"},
		{"GET /containers/fit/changes", http.StatusBadGateway, `{"message":"no"}`, "not all members could be checked"},
	} {
		g := clitest.NewAgent(t)
		g.Answers("GET /ddocker/jobs/fit", http.StatusOK, `{"Name":"fit","Code":"code.ddocker/ann:1","Failed":1,"AwaitedBy":["plot"],"Members":[{"Name":"fit","State":"failed"}]}`)
		g.Answers("GET /ddocker/jobs/plot", http.StatusOK, `{"Name":"plot","Code":"code.ddocker/ann:1","Waits":1,"Members":[{"Name":"plot","State":"waits"}]}`)
		g.Answers("GET /containers/{name}/json", http.StatusOK, `{"Config":{"Labels":{"`+protocol.LabelJobDirHash+`":"here"}}}`)
		g.Answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
		g.Answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")
		g.Answers(c.route, c.status, c.answer)

		g.Runs(t, "", "jobs", "retry", "--code", "fit").Wants(t, 1, "", c.want)
		if got := g.Changes(); slices.Contains(got, "POST /ddocker/queue/fit/join") {
			t.Errorf("%s: it did %q", c.route, got)
		}
	}
}
