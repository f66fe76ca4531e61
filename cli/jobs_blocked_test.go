package cli

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

// blockedCluster has the failed job prep, and the job fit, which runs after it.
func blockedCluster(t *testing.T) *agent {
	g := newAgent(t)
	b := &protocol.Blocked{Cause: "prep", Job: "prep", Fate: protocol.FateFailed, HasCode: true}
	all := []protocol.Job{
		{Name: "prep", User: "ann", Failed: 1, AwaitedBy: []string{"fit"}, Members: []protocol.Member{{Name: "prep", State: protocol.JobFailed}}},
		{Name: "fit", User: "ann", Waits: 1, Note: b.String(), Blocked: b, BlockedMembers: 1, Members: []protocol.Member{{Name: "fit", State: protocol.JobWaits, Why: b.String(), Blocked: b}}},
	}
	for _, job := range all {
		g.answers("GET "+protocol.FillPath(protocol.PathJob, job.Name), http.StatusOK, asJSON(job))
	}
	g.answers("GET "+protocol.PathJobs, http.StatusOK, asJSON(all))
	g.answers("GET "+protocol.PathQueue, http.StatusOK, asJSON([]protocol.Waiting{{Name: "fit", Why: b.String(), Blocked: b}}))
	g.answers("GET "+protocol.PathNow, http.StatusOK, asJSON(protocol.Now{Time: time.Now(), User: "ann"}))
	g.answers("GET /ddocker/jobs/{name}", http.StatusNotFound, `{"message":"No such job"}`)
	g.answers("DELETE /containers/{name}", http.StatusNoContent, "")
	g.answers("POST /ddocker/queue/{name}/unblock", http.StatusNoContent, "")
	return g
}

func TestCommandsNameTheWaysOutOfABlock(t *testing.T) {
	ways := []string{"fit is blocked: it runs after prep, which has failed", `"ddocker jobs retry prep"`, `"ddocker jobs retry --code prep"`, `"ddocker jobs unblock fit"`}
	const note = "blocked: runs after prep, which has failed\n"
	g := blockedCluster(t)
	g.runs(t, "", "jobs", "wait", "fit").wants(t, 1, "", append(ways, "fit: 1 blocked")...)
	g.runs(t, "", "jobs", "retry", "fit").wants(t, 1, "", ways...)
	g.runs(t, "", "jobs", "rm", "prep").wants(t, 0, "prep\n", ways...)
	if r := g.runs(t, "", "jobs", "stop", "prep", "prep"); strings.Count(r.stderr, ways[0]) != 1 {
		t.Errorf("two stops say %q", r.stderr)
	}
	g.runs(t, "", "jobs", "fit", "--format", "{{.Blocked.Fate}} {{.Note}}").wants(t, 0, "failed "+note)
	g.runs(t, "", "queue", "--format", "{{.Blocked.Cause}} {{.Why}}").wants(t, 0, "prep "+note)
	for _, line := range [][]string{{"jobs"}, {"jobs", "fit"}, {"queue"}} {
		r := g.runs(t, "", line...)
		r.wants(t, 0, r.stdout, ways...)
	}
}

func TestJobsPruneKeepsAnAwaitedJobAndUnblockTakesAWholeJob(t *testing.T) {
	g := blockedCluster(t)
	g.runs(t, "", "jobs", "prune", "-f").wants(t, 0, "", "Job prep is kept, because it is needed by fit")
	g.runs(t, "", "jobs", "unblock", "prep").wants(t, 1, "", "nothing to unblock")
	g.runs(t, "", "jobs", "unblock", "fit").wants(t, 0, "fit\n", "fit is still queued")
	if got := g.changes(); !slices.Equal(got, []string{"POST /ddocker/queue/fit/unblock?all=1"}) {
		t.Errorf("the changes are %q", got)
	}
	g.runs(t, "", "jobs", "unblock").wants(t, 1, "", "name a job")
	g.answers("GET /ddocker/jobs/unblock", http.StatusOK, `{"Name":"unblock","Members":[{"Name":"unblock-1"}]}`)
	g.runs(t, "", "jobs", "unblock", "-q").wants(t, 0, "unblock-1\n")
}

func TestAWaitReportsNoEndThatMayNotBeFinal(t *testing.T) {
	g := newAgent(t)
	answers := []string{`{"Name":"lr","Failed":1,"Outdated":true}`, `{"Name":"lr","Done":1,"MayGrow":true}`, `{"Name":"lr","Done":2}`}
	g.HandleFunc("GET /ddocker/jobs/lr", func(w http.ResponseWriter, _ *http.Request) {
		w.Write([]byte(answers[0]))
		answers = answers[1:]
	})
	g.runs(t, "", "jobs", "wait", "lr").wants(t, 0, "", "lr: 2 done")
}
