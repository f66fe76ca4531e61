package job_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestASweepWithAMemberThatWasGivenUpHasNotSucceeded(t *testing.T) {
	const note = "sw-2 was given up: the same submit with --name sw adds it again"
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/sw", http.StatusOK, `{"Name":"sw","Done":1,"Failed":1,"Removed":[{"Name":"sw-2"}],"Note":"`+note+`","Members":[{"Name":"sw-1","Index":1,"State":"done"}]}`)
	g.Runs(t, "", "jobs", "wait", "sw").Wants(t, 1, "", "sw: 1 done, 1 failed ("+note+")")
	g.Runs(t, "", "jobs", "-q", "sw").Wants(t, 0, "sw-1\n", note)
	g.Runs(t, "", "jobs", "retry", "sw").Wants(t, 1, "", note)
}

func TestJobsShowsWhatHasFailedAndWhy(t *testing.T) {
	g := clitest.SweepCluster(t)
	g.Runs(t, "", "jobs").Wants(t, 0, `NAME   USER   WAITS   RUNS   DONE   FAILED   STOPPED   CREATED       NOTE
lr     ann    1       1      1      1        1         2 weeks ago   lr-2: out of memory
old    ann    0       0      1      0        0         2 weeks ago   -
new    ann    0       0      0      1        0         2 weeks ago   -
his    bob    0       0      1      0        0         2 weeks ago   -
`)
	g.Runs(t, "", "jobs", "lr").Wants(t, 0, `NAME   VALUES   STATE     HOST   TIME    NOTE
lr-1   lr=1?    done      h1     1m30s   -
lr-2   lr=2     failed    h2     0s      out of memory, retried 2 times
lr-3   lr=3     runs      h1     -       -
lr-4   lr=4     waits     -      -       -
lr-5   lr=5     stopped   h1     -       -
`)
	g.Runs(t, "", "jobs", "-q", "--filter", "node=h2").Wants(t, 0, "lr\n")
	g.Runs(t, "", "jobs", "-q", "--filter", "node=h1", "lr").Wants(t, 0, "lr-1\nlr-3\nlr-5\n")
	g.Runs(t, "", "jobs", "-q").Wants(t, 0, "lr\nold\nnew\nhis\n")
	g.Runs(t, "", "jobs", "new", "--format", "json").Wants(t, 0,
		`{"Name":"new","ID":"","Host":"-","Index":0,"Values":"-","State":"failed","ExitCode":3,"Retried":0,"Time":"-","Note":"-","Job":"new","User":"ann",`+
			`"FullID":"","SweptValues":{},"IsQueued":false,"IsRunning":false,"HasFailed":true,"IsOutOfMemory":false,"HasTimedOut":false,"StartedTime":null,"EndedTime":null,"RunSeconds":null,"PeakMemory":"-","PeakGPUMemory":"-","LastLine":"","PeakMemoryBytes":null,"PeakGPUMemoryBytes":null,"AtWork":"-","GPUWorkedRatio":null,"CPUSeconds":null,"Limit":"",`+
			`"PreemptReasons":[],"PreemptTime":null,"IsPreempted":false,"IdleSinceTime":null,"TimeLimitTime":null,"KeptUntilTime":null}`+"\n")
	g.Runs(t, "", "jobs", "lr", "--format", "{{if .HasFailed}}{{.Host}} {{.ExitCode}} {{.IsOutOfMemory}} {{.SweptValues.lr}}{{end}}").Wants(t, 0, "\nh2 137 true 2\n\n\n\n")
	g.Runs(t, "", "jobs", "wait", "--format", "{{.ExitCode}} {{.HasSucceeded}} {{len .Members}}", "new", "old").Wants(t, 3, "3 false 1\n0 true 1\n", "new: 1 failed")
	g.Runs(t, "", "jobs", "none").Wants(t, 1, "", "Error: No such job")
	g.Runs(t, "", "__completeNoDesc", "jobs", "stop", "lr", "").Wants(t, 0, "old\nnew\nhis\n:4\n", "")
	g.Runs(t, "", "jobs", "wait", "old").Wants(t, 0, "", "old: 1 done\n")
	g.Runs(t, "", "jobs", "wait", "new", "old").Wants(t, 3, "", "new: 1 failed\nold: 1 done\n")
}

func TestJobsChangesTheRightMembersInTheRightOrder(t *testing.T) {
	for _, c := range []struct {
		line, stdin string
		code        int
		first       []string // in this order
		rest        []string // in any order
	}{
		{"stop -t 1 lr", "", 0, []string{"POST /containers/lr-4/stop?t=1", "POST /containers/lr-3/stop?t=1"}, nil},
		{"retry lr", "", 0, []string{"POST /ddocker/queue/lr-2/join"}, nil},
		{"retry --stopped lr", "", 0, []string{"POST /ddocker/queue/lr-2/join", "POST /ddocker/queue/lr-5/join"}, nil},
		{"rm lr none old", "", 1, []string{"DELETE /containers/old"}, nil},
		{"rm -f lr", "", 0, []string{"DELETE /containers/lr-4?force=1", "DELETE /containers/lr-3?force=1"},
			[]string{"DELETE /containers/lr-1?force=1", "DELETE /containers/lr-2?force=1", "DELETE /containers/lr-5?force=1"}},
		{"prune -f --all-users", "", 125, nil, nil},
		{"prune -f --older 14", "", 125, nil, nil},
		{"prune -f --older=", "", 125, nil, nil},
	} {
		g := clitest.SweepCluster(t)
		r := g.Runs(t, c.stdin, strings.Fields("jobs "+c.line)...)
		got := g.Changes()
		if slices.Sort(got[min(len(c.first), len(got)):]); r.Code != c.code || !slices.Equal(got, slices.Concat(c.first, c.rest)) {
			t.Errorf("jobs %s did %q: %+v", c.line, got, r)
		}
	}
}

func TestPsNotesFailures(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Status":"Exited (0) 1 second ago"},{"Status":"Exited (3) 1 second ago"},
		{"Status":"Exited (137) 1 second ago"},{"Status":"Exited (137) 1 second ago","Ddocker":{"Failure":"out of memory"}}]`)
	g.Runs(t, "", "ps", "-a", "--format", "{{.Note}}").Wants(t, 0, "-\nexit code 3\n-\nexit code 137, out of memory\n")
}

func TestTheLogOfASingleJobEndsWithItsRun(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("/ddocker/jobs/fit", func(w http.ResponseWriter, _ *http.Request) {
		t.Error("it looks for another run")
		w.WriteHeader(http.StatusNotFound)
	})
	g.Answers("/containers/fit/json", http.StatusOK, `{"Id":"fit","Config":{"Tty":true}}`)
	g.Answers("/containers/fit/logs", http.StatusOK, "epoch 1\n")
	g.Runs(t, "", "logs", "-f", "fit").Wants(t, 0, "epoch 1\n")
}
