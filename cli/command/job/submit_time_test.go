package job_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/apiclient"
	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestATimeLimitIsCheckedBeforeAnythingIsSent(t *testing.T) {
	g := clitest.NewJobCluster(t)
	for _, flag := range []string{"--time-limit=12", "--time-limit=12:00", "--time-limit=1-00:00:00", "--time-limit=0s", "--time-limit=", "--time=12:00:00"} {
		name, _, _ := strings.Cut(flag, "=")
		g.Submits(t, "--dry-run --no-code "+flag+" img true").Wants(t, 125, "", "invalid "+name+":", "write it like 90m, 8h or 3d")
	}
	g.Submits(t, "--name fit --no-code --time-limit 1d12h img true").Wants(t, 0, "fit\n", "Job fit is running.\n")
	if labels := g.Members("")["fit"].Labels; labels[protocol.LabelJobTimeLimit] != "1d12h" || labels[protocol.LabelTime] != "" {
		t.Errorf("its labels are %v", labels)
	}
}

func TestAllMembersOfASweepAreSignalledBeforeAnyIsAwaited(t *testing.T) {
	g, job := clitest.NewJobCluster(t), protocol.Job{Name: "big", Runs: 3 * apiclient.AtOnce}
	for i := range job.Runs {
		job.Members = append(job.Members, protocol.Member{Name: fmt.Sprint("big-", i), State: protocol.JobRuns})
	}
	text, _ := json.Marshal(job)
	g.Answers("GET /ddocker/jobs/big", http.StatusOK, string(text))
	g.Answers("POST /containers/{name}/stop", http.StatusNoContent, "")
	g.Runs(t, "", "jobs", "stop", "-t", "30", "big").Wants(t, 0, "big\n")
	changes := g.Changes()
	for i, change := range changes {
		if begins := strings.HasSuffix(change, "/stop?ddocker.detach=1&t=30"); begins != (i < job.Runs) || len(changes) != 2*job.Runs {
			t.Fatalf("the requests were %q", changes)
		}
	}
}
