package job_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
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
