package job_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// twoJobs has the job "short", which has failed, and the job "long", which runs.
func twoJobs(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathJobs+"/short", http.StatusOK, `{"Name":"short","Failed":1,"Members":[{"Name":"short","State":"failed","ExitCode":3}]}`)
	g.Answers("GET "+protocol.PathJobs+"/long", http.StatusOK, `{"Name":"long","Runs":2,"Members":[{"Name":"long-1","State":"runs"},{"Name":"long-2","State":"runs"}]}`)
	g.Answers("GET "+protocol.PathJobs+"/none", http.StatusNotFound, "No such job: none")
	g.Answers("GET /containers/none/json", http.StatusNotFound, "No such container: none")
	return g
}

func TestAWaitWithATimeoutReportsTheJobsThatHaveEnded(t *testing.T) {
	g := twoJobs(t)
	for _, timeout := range []string{"0s", "0.1s"} {
		g.Types(t, "jobs wait --format {{.Name}} --timeout "+timeout+" long short").Wants(t, 124, "short\n", "long: not ended within --timeout", "short: 1 failed")
	}
	g.Types(t, "jobs wait --timeout 1d short").Wants(t, 3, "", "short: 1 failed")
	g.Types(t, "jobs wait --timeout 0s none").Wants(t, 1, "", "No such job")
	g.Types(t, "jobs wait --timeout 60 long").Wants(t, 125, "", "write it with a unit")
	if changes := g.Changes(); len(changes) > 0 {
		t.Error("a wait has changed something:", changes)
	}
}

func TestSeveralJobsGiveOneListOfMembers(t *testing.T) {
	g := twoJobs(t)
	g.Types(t, "jobs --format {{.Job}}/{{.Name}} long short").Wants(t, 0, "long/long-1\nlong/long-2\nshort/short\n")
	g.Types(t, "jobs ls -q --filter state=failed long short").Wants(t, 0, "short\n")
	g.Types(t, "jobs -q short none").Wants(t, 1, "short\n", "No such job: none")
	g.Types(t, "jobs none short").Wants(t, 1, "", "unknown command: ddocker jobs none")
}
