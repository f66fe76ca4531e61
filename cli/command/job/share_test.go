package job_test

import (
	"io"
	"net/http"
	"slices"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

const shareRoute = "/ddocker/jobs/lr/share"

func letShare(g *clitest.JobCluster) *clitest.JobCluster {
	g.HandleFunc(shareRoute, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			io.WriteString(w, `{"Name":"lr","Shared":true,"Output":"model"}`)
		} else {
			io.WriteString(w, `{"Name":"lr","Output":"model","OutputShared":true,"EarlierRuns":["lr.1"]}`)
		}
	})
	return g
}

func TestSharingAJobSaysWhatItOpensAndWhatItDoesNot(t *testing.T) {
	g := letShare(endedSweep(t, func(job *protocol.Job) { job.Shared = true }))
	g.Runs(t, "", "jobs", "share", "lr").Wants(t, 0, "lr\n", "All users can read job lr: its logs", "secrets and image stay private", `"ddocker dataset share model"`)
	g.Runs(t, "", "jobs", "unshare", "lr").Wants(t, 0, "lr\n", "earlier runs are private too: lr.1", `"ddocker dataset unshare model"`)

	g.HandleFunc("GET "+protocol.PathJobs+"/lr-1", http.NotFound)
	g.HandleFunc("GET /containers/lr-1/json", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"Config":{"Labels":{"ddocker.job":"lr"}}}`)
	})
	g.Runs(t, "", "jobs", "share", "lr-1").Wants(t, 1, "", "only a whole job")
}

func TestARerunIsSharedIfItsEarlierRunIs(t *testing.T) {
	for answer, want := range map[string]bool{`{"Name":"lr.1","Shared":true}`: true, `{"Name":"lr.1"}`: false} {
		g := letShare(endedSweep(t, nil))
		g.HandleFunc(renameRoute, func(w http.ResponseWriter, r *http.Request) {
			g.Mu.Lock()
			defer g.Mu.Unlock()
			if r.Method == http.MethodPost {
				clear(g.Made)
			}
			io.WriteString(w, answer)
		})

		g.Submits(t, "--rerun "+sweepLine).Wants(t, 0, "lr\n", "has 2 members")
		if slices.Contains(g.Changes(), "POST "+shareRoute) != want {
			t.Errorf("after %s, the requests are %q", answer, g.Changes())
		}
	}
}
