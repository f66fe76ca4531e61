package container_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/cli/clitest"
	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

func TestCommandsSayWhoIsPreempted(t *testing.T) {
	g := clitest.NewAgent(t)
	stop := &protocol.Stop{Stage: protocol.StopNoticed, Reason: protocol.ReasonIdle, At: clitest.FarAhead, For: "train", User: "alice"}
	noticed := protocol.Standing{IdleSince: clitest.LongAgo, Reasons: []protocol.Reason{protocol.ReasonIdle}, Stop: stop}
	stopped := &protocol.Standing{Stop: &protocol.Stop{Stage: protocol.StopStopped, Reason: protocol.ReasonShare, At: clitest.LongAgo}}
	prospect := &protocol.Prospect{Leaving: []protocol.Leaver{{Name: "nb", User: "bob"}, {User: "somebody"}}, At: clitest.FarAhead}
	row := func(name, status string, x protocol.ContainerExtra) any {
		return map[string]any{"Names": []string{name}, "Status": status, "Ddocker": x}
	}
	for route, answer := range map[string]any{
		"/containers/json": []any{
			row("nb", "Up", protocol.ContainerExtra{Standing: &noticed}), row("hog", "Exited (1)", protocol.ContainerExtra{Standing: stopped}),
			row("kept", "Up", protocol.ContainerExtra{Until: &clitest.LongAgo, Standing: &protocol.Standing{Kept: 2, KeptUntil: clitest.FarAhead}}),
			row("train", "Created", protocol.ContainerExtra{Waits: 1, Prospect: prospect}),
		},
		protocol.PathQueue:   []protocol.Waiting{{Name: "train", Prospect: prospect}, {Name: "more", Why: "no room", Prospect: &protocol.Prospect{OverQuota: true}}},
		"/ddocker/why/nb":    protocol.Explanation{Name: "nb", Standing: &noticed},
		"/ddocker/why/train": protocol.Explanation{Name: "train", Prospect: prospect, Hosts: []protocol.HostReason{{InWay: []protocol.InWay{{Name: "db", Standing: &protocol.Standing{Exempt: protocol.ExemptCompose}}}}}},
		protocol.PathJobs:    []protocol.Job{{Name: "lr", Stop: stop, StopOf: "lr-3"}},
		"/ddocker/jobs/lr":   protocol.Job{Members: []protocol.Member{{Name: "lr-1", State: protocol.JobWaits, Retried: 1, Standing: stopped}}},
		protocol.PathTrial:   protocol.Trial{Limited: true, Touched: []protocol.Touched{{Name: "nb", Standing: noticed}, {Name: "hog", Standing: protocol.Standing{Reasons: []protocol.Reason{protocol.ReasonTime}}}}},
		protocol.PathAudit:   protocol.AuditEntry{User: protocol.ClusterUser, Owner: "bob", Object: "nb", Args: "for=train&reason=time&user=alice"},

		protocol.PathSettings: protocol.Settings{},
	} {
		g.Answers(route, http.StatusOK, clitest.AsJSON(answer))
	}
	const stops, leave = "stops at 4 Mar 14:20 for train (alice): asleep", "nb (bob) and a container of somebody make way at 4 Mar 14:20"
	const idle = "will be preempted at 4 Mar 14:20 for train (alice): idle"
	const preempted = "nb (bob) and a container of somebody will be preempted at 4 Mar 14:20"
	screen := strings.Join(strings.Fields(g.ShowsOnTerminal(t, "ps")), " ")
	clitest.WantWords(t, screen, "will be preempted at 4 Mar 14:20 for train (alice): idle since", "was preempted at 4 Mar 12:00 for another user: over quota", "Queued, 1st", preempted)
	for command, words := range map[string][]string{
		// JSON and templates keep their values.
		"ps --format json":                       {stops, "made way", "beyond share", "waits, 1st, " + leave},
		"queue --format json":                    {leave, "it is beyond its owner's share, so none makes way for it; no room"},
		"why --format json train":                {"db, never makes way (compose)"},
		"jobs --format json":                     {"lr-3 " + stops},
		"jobs --format json lr":                  {`"State":"waits"`, "for another user: beyond share"},
		"audit --format json":                    {"stop nb (bob) for train (alice): over its time"},
		"config apply --dry-run --format json -": {stops, "over its time", "runs on"},
		"ps --format {{.Note}}":                  {stops + " since 4 Mar 12:00\nmade way at 4 Mar 12:00 for another user: beyond share\nkept 2 times until 4 Mar 14:20\nwaits, 1st, " + leave + "\n"},

		// A pipe has the phrases of a terminal.
		"ps":                       {idle + " since", "was preempted at 4 Mar 12:00 for another user: over quota", "queued, 1st, " + preempted},
		"ps --no-trunc":            {idle},
		"ps --format table":        {idle},
		"queue":                    {"ROOM", preempted, "it would put its owner over quota, so nothing is preempted for it; no room"},
		"why nb":                   {"nb has been idle since 4 Mar 12:00. nb will be preempted at 4 Mar 14:20 for train (alice)", `"ddocker keep nb"`},
		"why train":                {"To free resources for train, " + preempted, "db, never preempted (a compose service)"},
		"jobs":                     {"lr-3 " + idle},
		"jobs lr":                  {" waits ", "for another user: over quota, retried 1 time"},
		"config apply --dry-run -": {"make 2 containers preemptible. For the containers that are queued now, 1 would be preempted", idle, "past its time limit", "keeps running"},
		"audit":                    {"preempt nb (bob) for train (alice): past its time limit"},
	} {
		got := g.Runs(t, "{}", strings.Fields(command)...)
		clitest.WantWords(t, got.Stdout+got.Stderr, words...)
	}
}

func TestStartPassesOnTheWarningAboutTheShare(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("POST /containers/nb/start", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderWarning, "bob%20has%202")
		w.WriteHeader(http.StatusNoContent)
	})
	for _, args := range [][]string{{"start", "nb"}, {"start", "--time", "2h", "nb"}} {
		if got := g.Runs(t, "", args...); got != (clitest.Result{Code: 0, Stdout: "nb\n", Stderr: "WARNING: bob has 2\n"}) {
			t.Errorf("%q: %+v", args, got)
		}
	}
}

func TestTheWarningAboutTheShareComesOnce(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("POST /containers/create", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderWarning, "bob%20has%202")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, `{"Id":"nb","Warnings":["bob has 2"]}`)
	})
	g.HandleFunc("POST /containers/nb/start", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderWarning, "bob%20has%202")
		w.WriteHeader(http.StatusNoContent)
	})
	if got := g.Runs(t, "", "run", "-d", "busybox"); got.Stderr != "WARNING: bob has 2\n" {
		t.Errorf("%+v", got)
	}
}

func TestTheLogsOfAJobAreFollowedThroughItsStop(t *testing.T) {
	g := clitest.NewAgent(t)
	var looks atomic.Int32
	away := &protocol.Stop{Stage: protocol.StopStopped, Reason: protocol.ReasonSpare, At: clitest.LongAgo}
	g.HandleFunc("/ddocker/jobs/llm", func(w http.ResponseWriter, _ *http.Request) {
		job := protocol.Job{Name: "llm", Nodes: 1, Waits: 1, Stop: away, Members: []protocol.Member{{Name: "llm-0", ID: "0", Host: "h1", State: protocol.JobWaits, Started: clitest.LongAgo}}}
		if looks.Add(1) > 2 {
			job.Waits, job.Done, job.Stop, job.Members[0].State, job.Members[0].Ended = 0, 1, nil, protocol.JobDone, clitest.LongAgo
		}
		fmt.Fprint(w, clitest.AsJSON(job))
	})
	g.Answers("/containers/llm/json", http.StatusNotFound, `{"message":"No such container: llm"}`)
	var readings atomic.Int32
	g.HandleFunc("/containers/llm-0/logs", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "2020-01-01T00:00:0%dZ run %[1]d, goes on: %t\n", readings.Add(1), r.URL.Query().Get("since") != "")
	})
	got := g.Runs(t, "", "logs", "-f", "llm")
	if want := (clitest.Result{Code: 0, Stdout: "llm-0 (h1) | run 1, goes on: false\nllm-0 (h1) | run 2, goes on: true\n", Stderr: "llm: " + queuetext.Plain.DescribeStop(away, time.Now()) + "\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAWaitNamesAllThatArePreempted(t *testing.T) {
	g := clitest.NewAgent(t)
	away := &protocol.Standing{Stop: &protocol.Stop{Stage: protocol.StopStopped, Reason: protocol.ReasonSpare, At: clitest.LongAgo}}
	var looks atomic.Int32 // at the second job, which the first one outlasts
	g.HandleFunc("/ddocker/jobs/first", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, clitest.AsJSON(protocol.Job{Name: "first", Done: 1, Runs: max(0, 3-int(looks.Load()))}))
	})
	g.HandleFunc("/ddocker/jobs/lr", func(w http.ResponseWriter, _ *http.Request) {
		job := protocol.Job{Name: "lr", Done: 2}
		if looks.Add(1) < 3 {
			job = protocol.Job{Name: "lr", Waits: 2, Stop: away.Stop, StopOf: "lr-1"}
			job.Members = []protocol.Member{{Name: "lr-1", State: protocol.JobWaits, Standing: away}, {Name: "lr-2", State: protocol.JobWaits, Standing: away}}
		}
		fmt.Fprint(w, clitest.AsJSON(job))
	})
	if got := g.Runs(t, "", "jobs", "wait", "first", "lr"); strings.Count(got.Stderr, "lr-1 was preempted") != 1 || strings.Count(got.Stderr, "lr-2 was preempted") != 1 {
		t.Errorf("%+v", got)
	}
}
