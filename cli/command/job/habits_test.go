package job_test

import (
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
	"ddocker/test/require"
)

func TestAWordThatNoImageCanBeNamedIsRefused(t *testing.T) {
	g := clitest.NewJobCluster(t)
	for line, advice := range map[string]string{
		"submit --each seed=1":           "--each seed=1..3",
		"submit --dry-run --each seed=1": "--each seed=1..3",
		"submit":                         "-e seed=VALUE",
		"run":                            "-e seed=VALUE",
		"create -d":                      "-e seed=VALUE",
	} {
		g.Runs(t, "", strings.Fields(line+" seed=2 img true")...).Wants(t, 125, "", `"seed=2" stands in the place of the image`, advice)
	}
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("it has sent %q", changes)
	}
}

func TestFlagsThatAreEasilyMistakenAreExplained(t *testing.T) {
	g := clitest.NewJobCluster(t)
	require.NoError(t, os.WriteFile("vars", []byte("A=\"hidden\"\nB=it's\nC='x' # note\n"), 0o666))
	for flags, words := range map[string]string{
		"--gpus 0":        "--gpus 0 gives the container no GPU",
		"--time 2h":       "submit --time-limit 2h",
		"--env-file vars": "remove those of A, C unless",
	} {
		for _, verb := range []string{"submit", "run -d"} {
			said := g.Runs(t, "", strings.Fields(verb+" "+flags+" img true")...).Stderr
			if !strings.Contains(said, words) || strings.Contains(said, "hidden") {
				t.Errorf("%s %s says: %s", verb, flags, said)
			}
		}
	}

	said := g.Runs(t, "", strings.Fields("submit --gpus device=0 --time 1h --time-limit 2h img true")...).Stderr
	if strings.Contains(said, "--") {
		t.Errorf("flags that are meant as they work get: %s", said)
	}
}

func TestNoMemberIsMadeIfALaterOneHidesItsGPU(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.HandleFunc("POST "+protocol.PathWhyNew, func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Env []string }
		if json.NewDecoder(r.Body).Decode(&body) != nil || slices.Contains(body.Env, "CUDA_VISIBLE_DEVICES=1") {
			http.Error(w, "it hides the GPU", http.StatusBadRequest)
			return
		}
		_, _ = w.Write([]byte("{}")) // the client reports a failure
	})

	g.Submits(t, "--name s --gpus 1 --each gpu=0,1 -e CUDA_VISIBLE_DEVICES={gpu} img true").Wants(t, 125, "", "s-2: it hides the GPU")
	if len(g.Made) > 0 {
		t.Errorf("%d members were made", len(g.Made))
	}
}

func TestSubmitSaysThatItsCommandCannotStart(t *testing.T) {
	g := clitest.NewJobCluster(t)
	for _, member := range []string{"one", "many-1"} {
		g.Answers("GET /containers/"+member+"/json", http.StatusOK, `{"State":{"Status":"created","Error":"exec: pyton: not found"}}`)
	}

	g.Submits(t, "--name one img pyton").Wants(t, 0, "one\n", "Job one could not start: exec: pyton: not found")
	g.Submits(t, "--name many --each i=1,2 img pyton").Wants(t, 0, "many\n", "many-1 could not start")
}

// serveJobs answers for jobs with two members each, and for their containers.
func serveJobs(t *testing.T, jobs ...protocol.Job) *clitest.Agent {
	g := clitest.NewAgent(t)
	for _, job := range jobs {
		state := map[bool]protocol.JobState{true: protocol.JobRuns, false: protocol.JobDone}[job.IsActive()]
		for _, name := range []string{job.Name + "-1", job.Name + "-2"} {
			job.Members = append(job.Members, protocol.Member{Name: name, State: state})
			g.Answers("POST /containers/"+name+"/stop", http.StatusNoContent, "")
			g.Answers("DELETE /containers/"+name, http.StatusNoContent, "")
		}
		g.Answers("GET "+protocol.FillPath(protocol.PathJob, job.Name), http.StatusOK, clitest.AsJSON(job))
	}
	g.Answers("GET "+protocol.PathJobs, http.StatusOK, clitest.AsJSON(jobs))
	g.Answers("GET "+protocol.PathAccount, http.StatusOK, `{"User":"ann"}`)
	return g
}

func TestJobsStopMineStopsOnlyOwnJobsAndTheNewestFirst(t *testing.T) {
	g := serveJobs(t, protocol.Job{Name: "old", User: "ann", Runs: 2}, protocol.Job{Name: "bobs", User: "bob", Runs: 2},
		protocol.Job{Name: "ended", User: "ann", Done: 2}, protocol.Job{Name: "new", User: "ann", Runs: 2})

	g.Runs(t, "", "jobs", "stop", "--mine", "old").Wants(t, 1, "", "either --mine or names")
	g.Runs(t, "", "jobs", "stop", "--mine").Wants(t, 0, "new\nold\n")
	if changes := g.Changes(); len(changes) != 4 {
		t.Errorf("it has sent %q", changes)
	}
}

func TestRmLeavesAColleaguesSweepOfThatName(t *testing.T) {
	g := serveJobs(t, protocol.Job{Name: "mine", Own: new(true), Done: 2}, protocol.Job{Name: "train", Own: new(false), Done: 2})
	g.Answers("DELETE /containers/train", http.StatusNotFound, `{"message":"No such container: train"}`)

	g.Runs(t, "", "rm", "-f", "train", "mine").Wants(t, 0, "mine\n", "train")
	if g.Received("DELETE /containers/train-1?force=1") || !g.Received("DELETE /containers/mine-1?force=1") {
		t.Errorf("it has sent %q", g.Changes())
	}
}

func TestRmTakesASweepAsAWholeOrNotAtAll(t *testing.T) {
	g := serveJobs(t, protocol.Job{Name: "busy", Own: new(true), Runs: 2}, protocol.Job{Name: "ended", Own: new(true), Done: 2})

	g.Runs(t, "", "rm", "busy").Wants(t, 1, "", "nothing was removed")
	g.Runs(t, "", "rm", "ended").Wants(t, 0, "ended\n")
	if g.Received("DELETE /containers/busy-1") || !g.Received("DELETE /containers/ended-1") || !g.Received("DELETE /containers/ended-2") {
		t.Errorf("it has sent %q", g.Changes())
	}
}
