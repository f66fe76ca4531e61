package job_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"ddocker/cli/apiclient"
	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestLogsPassesItsFlagsOn(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/abc/json", http.StatusOK, `{"Id":"0123","Config":{"Tty":true}}`)
	g.Answers("GET /containers/0123/logs", http.StatusOK, "epoch 1\n")
	g.Runs(t, "", "logs", "-f", "-t", "-n", "5", "abc").Wants(t, 0, "epoch 1\n")
	if !g.Received("GET /containers/0123/logs?follow=1&stderr=1&stdout=1&tail=5&timestamps=1") {
		t.Errorf("it asked %q", g.Asked)
	}
}

func TestTheLogsOfASweepAreReadAheadAndShownInOrder(t *testing.T) {
	const members = 3 * apiclient.AtOnce
	g, job, want := clitest.NewAgent(t), protocol.Job{Name: "lr", Done: members}, ""
	for i := 1; i <= members; i++ {
		name := protocol.MemberName("lr", i)
		job.Members = append(job.Members, protocol.Member{Name: name, ID: name, Index: i, State: protocol.JobDone})
		want += name + " | first\n" + name + " | second\n"
	}
	g.Answers("GET /ddocker/jobs/lr", http.StatusOK, clitest.AsJSON(job))
	g.Answers("GET /containers/lr/json", http.StatusNotFound, `{"message":"No such container: lr"}`)

	// The first member answers only when all that may be asked meanwhile are.
	var asked atomic.Int64
	allAsked := make(chan struct{})
	g.HandleFunc("GET /containers/{name}/logs", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("name") == "lr" {
			http.NotFound(w, r)
			return
		}
		if asked.Add(1) == apiclient.AtOnce {
			close(allAsked)
		}
		if r.PathValue("name") == "lr-1" {
			<-allAsked
			if n := asked.Load(); n != apiclient.AtOnce {
				t.Errorf("%d logs are being read", n)
			}
		}
		fmt.Fprint(w, "2027-01-01T00:00:01Z first\n2027-01-01T00:00:02Z second\n")
	})
	g.Runs(t, "", "logs", "lr").Wants(t, 0, want)
}
