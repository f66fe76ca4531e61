package cli

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/protocol"
)

const (
	previewTime = "0001-01-01T00:00:00.000000000Z "
	firstTime   = "1970-01-01T00:00:05.000000000Z "
	secondTime  = "1970-01-01T00:00:06.000000000Z "
)

func TestTheBarsOfSeveralMembersKeepApart(t *testing.T) {
	const erase = "\r\033[2A\033[J"
	for terminal, want := range map[bool]string{
		false: "a | 1%\ra | 2%\nb | 7%\nb | 8%\na | done\n",
		true:  "a | 2%\nb | 7%\n" + erase + "b | 8%\na | 2%\n\r\033[1A\033[Ja | 2%\na | done\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			f := (&app{Env: Env{Stdout: &out, Stderr: &out}}).newFollower(nil)
			f.screen.terminal = terminal
			a, b := f.logOf("a"), f.logOf("b")
			a.resume("a | ", container.LogsOptions{})
			b.resume("b | ", container.LogsOptions{})
			io.WriteString(a.stderr, previewTime+"\r1%")
			io.WriteString(b.stderr, previewTime+"\r7%")
			io.WriteString(a.stderr, previewTime+"\r2%")
			time.Sleep(2 * drawElsewhere)
			io.WriteString(b.stderr, firstTime+"\r8%\n")
			io.WriteString(a.stderr, firstTime+"\n")
			io.WriteString(a.stdout, secondTime+"done\n")
			if out.String() != want {
				t.Errorf("on a terminal: %t: got %q, want %q", terminal, &out, want)
			}
		})
	}
}

func TestLogsFollowsALargeSweepToItsEndWithWholeLines(t *testing.T) {
	g := newAgent(t)
	const size = maxFollowed + 2
	var fetched atomic.Int32
	over := make(chan struct{})
	g.answers("/containers/lr/json", http.StatusNotFound, `{"message":"No such container: lr"}`)
	g.HandleFunc("/ddocker/jobs/lr", func(w http.ResponseWriter, _ *http.Request) {
		job, state := protocol.Job{Name: "lr", Runs: size}, protocol.JobRuns
		select {
		case <-over:
			job.Runs, job.Failed, state = 0, size, protocol.JobFailed
		default:
		}
		for i := range size {
			job.Members = append(job.Members, protocol.Member{Name: protocol.MemberName("lr", i+1), ID: "0", Index: i + 1, State: state})
			if i >= maxFollowed && fetched.Load() < maxFollowed { // these start later
				job.Members[i].State = protocol.JobWaits
			}
		}
		fmt.Fprint(w, asJSON(job))
	})
	g.HandleFunc("/containers/{name}/logs", func(w http.ResponseWriter, r *http.Request) {
		log := stdcopy.NewStdWriter(w, stdcopy.Stdout)
		if r.FormValue("since") == "5.000000001" {
			return
		}
		io.WriteString(log, firstTime+"a long ") // the parts of a line have the same time
		if r.FormValue("follow") == "true" {
			<-over
		}
		if r.FormValue("since") != "" {
			io.WriteString(log, firstTime+"line\n")
		} else if fetched.Add(1) == size {
			close(over)
		}
	})
	got := g.runs(t, "", "logs", "-f", "lr")
	if got.code != 0 || strings.Count(got.stdout, " | a long line\n") != size || strings.Count(got.stdout, "\n") != size || got.stderr != "lr: 66 failed\n" {
		t.Errorf("%+v", got)
	}
}

func TestJobsAndWaitShowLastLinesAndPeaks(t *testing.T) {
	g := newAgent(t)
	g.HandleFunc("/ddocker/jobs/lr", func(w http.ResponseWriter, r *http.Request) {
		failed := protocol.Member{Name: "lr-1", State: protocol.JobFailed, ExitCode: new(3), Why: "exit code 3", PeakMemory: 3 << 29, PeakGPUMemory: 2 << 30}
		if r.FormValue(protocol.QueryDetails) != "" {
			failed.LastLine = "KeyError: 'lr'"
		}
		fmt.Fprint(w, asJSON(protocol.Job{Name: "lr", Failed: 1, Done: 1, Members: []protocol.Member{failed, {Name: "lr-2", State: protocol.JobDone}}}))
	})
	if got := g.runs(t, "", "jobs", "lr"); !strings.Contains(got.stdout, "exit code 3, peak memory 1.5GiB, peak GPU memory 2GiB, last line: KeyError: 'lr'") {
		t.Errorf("%+v", got)
	}
	g.runs(t, "", "jobs", "lr", "--format", "{{.Note}};{{.PeakMemory}};{{json .PeakMemoryBytes}}").wants(t, 0, "exit code 3;1.5GiB;1610612736\n-;-;null\n")
	g.runs(t, "", "jobs", "wait", "lr").wants(t, 3, "", "lr: 1 done, 1 failed\n  last line of lr-1: KeyError: 'lr'\n")
}
