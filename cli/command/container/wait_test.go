package container_test

import (
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestWaitingIsAdvisedOnlyWhereItHelps(t *testing.T) {
	const full, small = "no host has 2 cores free: h1 has 1 core free", "no host has 9 cores free: h1 has only 4 cores in all"
	for _, c := range []struct {
		kind    protocol.Kind
		message string
		advised bool
	}{
		{protocol.KindFull, small, true}, // the kind decides
		{"unfit", full, false},
		{"", full, false},
		{"", small, false},
	} {
		g := clitest.NewAgent(t)
		g.Refuses("POST /containers/create", c.kind, c.message)
		g.Refuses("POST /containers/abc/start", c.kind, c.message)
		want := "Error: " + c.message + "\n"
		if c.advised {
			want = "Error: " + c.message + ". Add --wait to join the queue\n"
		}
		for line, code := range map[string]int{"create --cpus 2 --ports 0 --name abc ubuntu sh": 125, "run ubuntu": 125, "start abc": 1, "start --time 2h abc": 1} {
			g.Runs(t, "", strings.Fields(line)...).Wants(t, code, "", want)
		}
	}
}
