package cli

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestASweepWithAMemberThatWasGivenUpHasNotSucceeded(t *testing.T) {
	const note = "sw-2 was given up: the same submit with --name sw adds it again"
	g := newAgent(t)
	g.answers("GET /ddocker/jobs/sw", http.StatusOK, `{"Name":"sw","Done":1,"Failed":1,"Note":"`+note+`","Members":[{"Name":"sw-1","Index":1,"State":"done"}]}`)
	g.runs(t, "", "jobs", "wait", "sw").wants(t, 1, "", "sw: 1 done, 1 failed ("+note+")")
	g.runs(t, "", "jobs", "-q", "sw").wants(t, 0, "sw-1\n", note)
	g.runs(t, "", "jobs", "retry", "sw").wants(t, 0, "sw\n", note)
}

// sweepCluster has ann's job lr with a member in each state, her ended jobs old and new, and bob's ended job his.
func sweepCluster(t *testing.T) *agent {
	g, now := newAgent(t), time.Now()
	began := now.Add(-20 * 24 * time.Hour)
	ended := func(name, user string, at time.Time, state protocol.JobState, code int) protocol.Job {
		return protocol.Job{Name: name, User: user, Created: began, Ended: at, Done: 1 - min(code, 1), Failed: min(code, 1), Members: []protocol.Member{{Name: name, State: state, ExitCode: &code}}}
	}
	all := []protocol.Job{{Name: "lr", User: "ann", Created: began, Waits: 1, Runs: 1, Done: 1, Failed: 1, Stopped: 1, Note: "lr-2: out of memory", Members: []protocol.Member{
		{Name: "lr-1", Index: 1, Host: "h1", Values: "lr=1\x1b", State: protocol.JobDone, ExitCode: new(0), Started: began, Ended: began.Add(90 * time.Second)},
		{Name: "lr-2", Index: 2, Host: "h2", Values: "lr=2", State: protocol.JobFailed, ExitCode: new(137), Why: "out of memory", Retried: 2, Started: began, Ended: began},
		{Name: "lr-3", Index: 3, Host: "h1", Values: "lr=3", State: protocol.JobRuns},
		{Name: "lr-4", Index: 4, Host: "h1", Values: "lr=4", State: protocol.JobWaits},
		{Name: "lr-5", Index: 5, Host: "h1", Values: "lr=5", State: protocol.JobStopped},
	}}, ended("old", "ann", began, protocol.JobDone, 0), ended("new", "ann", now, protocol.JobFailed, 3), ended("his", "bob", began, protocol.JobDone, 0)}
	answer := func(path string, value any) {
		text, _ := json.Marshal(value)
		g.answers("GET "+path, http.StatusOK, string(text))
	}
	for _, job := range all {
		answer(protocol.PathJobs+"/"+job.Name, job)
	}
	answer(protocol.PathJobs, all)
	answer("/ddocker/now", protocol.Now{Time: now, User: "ann", Admin: true})
	g.answers("GET /ddocker/jobs/{name}", http.StatusNotFound, `{"message":"No such job"}`)
	for _, route := range []string{"POST /containers/{name}/stop", "DELETE /containers/{name}", "POST /ddocker/queue/{name}/join"} {
		g.answers(route, http.StatusNoContent, "")
	}
	return g
}

func TestJobsShowsWhatHasFailedAndWhy(t *testing.T) {
	g := sweepCluster(t)
	g.runs(t, "", "jobs").wants(t, 0, `NAME   USER   WAITS   RUNS   DONE   FAILED   STOPPED   CREATED       NOTE
lr     ann    1       1      1      1        1         2 weeks ago   lr-2: out of memory
old    ann    0       0      1      0        0         2 weeks ago   -
new    ann    0       0      0      1        0         2 weeks ago   -
his    bob    0       0      1      0        0         2 weeks ago   -
`)
	g.runs(t, "", "jobs", "lr").wants(t, 0, `NAME   VALUES   STATE     HOST   TIME    NOTE
lr-1   lr=1?    done      h1     1m30s   -
lr-2   lr=2     failed    h2     0s      out of memory, retried 2 times
lr-3   lr=3     runs      h1     -       -
lr-4   lr=4     waits     -      -       -
lr-5   lr=5     stopped   h1     -       -
`)
	g.runs(t, "", "jobs", "-q").wants(t, 0, "lr\nold\nnew\nhis\n")
	g.runs(t, "", "jobs", "new", "--format", "json").wants(t, 0,
		`{"Name":"new","ID":"","Host":"-","Index":0,"Values":"-","State":"failed","ExitCode":3,"Retried":0,"Time":"-","Note":"-","Job":"new","User":"ann",`+
			`"FullID":"","SweptValues":{},"IsQueued":false,"IsRunning":false,"HasFailed":true,"IsOutOfMemory":false,"HasTimedOut":false,"StartedTime":null,"EndedTime":null,"RunSeconds":null,"PeakMemory":"-","PeakGPUMemory":"-","LastLine":"","PeakMemoryBytes":null,"PeakGPUMemoryBytes":null,`+
			`"PreemptReasons":[],"PreemptTime":null,"IsPreempted":false,"IdleSinceTime":null,"TimeLimitTime":null,"KeptUntilTime":null}`+"\n")
	g.runs(t, "", "jobs", "lr", "--format", "{{if .HasFailed}}{{.Host}} {{.ExitCode}} {{.IsOutOfMemory}} {{.SweptValues.lr}}{{end}}").wants(t, 0, "\nh2 137 true 2\n\n\n\n")
	g.runs(t, "", "jobs", "wait", "--format", "{{.ExitCode}} {{.HasSucceeded}} {{len .Members}}", "new", "old").wants(t, 3, "3 false 1\n0 true 1\n", "new: 1 failed")
	g.runs(t, "", "jobs", "none").wants(t, 1, "", "Error: No such job")
	g.runs(t, "", "__completeNoDesc", "jobs", "stop", "lr", "").wants(t, 0, "old\nnew\nhis\n:4\n", "")
	g.runs(t, "", "jobs", "wait", "old").wants(t, 0, "", "old: 1 done\n")
	g.runs(t, "", "jobs", "wait", "new", "old").wants(t, 3, "", "new: 1 failed\nold: 1 done\n")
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
		{"prune -f --dry-run", "y\n", 0, nil, nil},
		{"prune", "n\n", 0, nil, nil},
		{"prune", "y\n", 0, []string{"DELETE /containers/old", "DELETE /containers/new"}, nil},
		{"prune -f --older 14d", "", 0, []string{"DELETE /containers/old"}, nil},
		{"prune -f --older 14", "", 125, nil, nil},
		{"prune -f --older=", "", 125, nil, nil},
	} {
		g := sweepCluster(t)
		r := g.runs(t, c.stdin, strings.Fields("jobs "+c.line)...)
		got := g.changes()
		if slices.Sort(got[min(len(c.first), len(got)):]); r.code != c.code || !slices.Equal(got, slices.Concat(c.first, c.rest)) {
			t.Errorf("jobs %s did %q: %+v", c.line, got, r)
		}
	}
}

func TestPsNotesFailures(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /containers/json", http.StatusOK, `[{"Status":"Exited (0) 1 second ago"},{"Status":"Exited (3) 1 second ago"},
		{"Status":"Exited (137) 1 second ago"},{"Status":"Exited (137) 1 second ago","Ddocker":{"Failure":"out of memory"}}]`)
	g.runs(t, "", "ps", "-a", "--format", "{{.Note}}").wants(t, 0, "-\nexit code 3\n-\nexit code 137, out of memory\n")
}

func TestTheLogOfASingleJobEndsWithItsRun(t *testing.T) {
	g := newAgent(t)
	g.HandleFunc("/ddocker/jobs/fit", func(w http.ResponseWriter, _ *http.Request) {
		t.Error("it looks for another run")
		w.WriteHeader(http.StatusNotFound)
	})
	g.answers("/containers/fit/json", http.StatusOK, `{"Id":"fit","Config":{"Tty":true}}`)
	g.answers("/containers/fit/logs", http.StatusOK, "epoch 1\n")
	g.runs(t, "", "logs", "-f", "fit").wants(t, 0, "epoch 1\n")
}
