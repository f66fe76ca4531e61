package node_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
)

func TestTheDrainOfGPUsNamesTheirHolders(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/drain", http.StatusOK, `[{"UUID":"GPU-a","Index":"0","By":"ann"},
		{"UUID":"GPU-b","Index":"1","By":"ann","Holders":[{"Name":"nb","User":"bob"},{"Name":"plain"}]}]`)
	g.Answers("POST /ddocker/nodes/h1/activate", http.StatusOK, `[{"UUID":"GPU-a","Index":"0"},{"UUID":"GPU-b"}]`)

	g.Runs(t, "", "node", "drain", "h1", "--gpu", "0", "--gpu", "GPU-b", "--reason", "a, b").Wants(t, 0, `GPU 0 of h1 is drained, and no container holds it.
GPU 1 of h1 is drained, but still held by nb (bob), plain. A container keeps the GPU until it stops or moves.
`)
	g.Runs(t, "", "node", "activate", "h1", "--gpu", "0,1").Wants(t, 0, `GPU 0 of h1 is not drained any more.
The drain of GPU-b of h1 is forgotten. The host does not offer that GPU.
`)
	if !g.Received("POST /ddocker/nodes/h1/drain?gpu=0&gpu=GPU-b&reason=a%2C+b") || !g.Received("POST /ddocker/nodes/h1/activate?gpu=0&gpu=1") {
		t.Errorf("sent %q", g.Changes())
	}
}

func TestASlipWithTheGPUFlagLeavesTheHostAlone(t *testing.T) {
	g := clitest.NewAgent(t)
	for _, verb := range []string{"drain", "activate"} {
		g.Runs(t, "", "node", verb, "h1", "--gpu", "").Wants(t, 125, "", "--gpu needs an index")
	}
	for _, flag := range []string{"--move", "--cancel", "--by=now"} {
		g.Runs(t, "", "node", "drain", "h1", "--gpu", "0", flag).Wants(t, 125, "", "ddocker move NAME")
	}
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("sent %q", changes)
	}
}

func TestADrainWithMovesGivesEveryHostItsReason(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h2/drain", http.StatusNoContent, "")
	for _, host := range []string{"h1", "h2"} {
		g.Answers("POST /ddocker/nodes/"+host+"/evacuation", http.StatusOK, `{"Host":"`+host+`"}`)
	}

	g.Runs(t, "", "node", "drain", "h1", "h2", "--move", "-d", "--by", "never", "--reason", "fans").Wants(t, 0, "")
	if !g.Received("POST /ddocker/nodes/h1/evacuation?by=never&reason=fans&typed=never") || !g.Received("POST /ddocker/nodes/h2/drain?reason=fans") {
		t.Errorf("sent %q", g.Changes())
	}
}
