package job_test

import (
	"net/http"
	"testing"

	"ddocker/protocol"
)

func TestAJobIsNotHalfRemovedWhileOneOfItsHostsIsAway(t *testing.T) {
	g := endedSweep(t, func(job *protocol.Job) {
		for i, host := range []string{"n1", "n2"} {
			job.Members[i].Host, job.Members[i].State = host, protocol.JobDone
		}
	})
	g.Answers("POST "+protocol.PathPlan, http.StatusServiceUnavailable, `{"message":"container lr-2 is on host n2, which does not answer"}`)

	before := len(g.Changes())
	g.Runs(t, "", "jobs", "rm", "lr").Wants(t, 1, "", "no member of job lr was removed", "host n2")
	if changes := g.Changes()[before:]; len(changes) > 0 {
		t.Errorf("it has sent %q", changes)
	}
}
