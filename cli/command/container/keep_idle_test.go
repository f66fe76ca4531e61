package container_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestKeepSaysWhatHoldsNow(t *testing.T) {
	g := clitest.NewAgent(t)
	for name, s := range map[string]protocol.Standing{
		"nb": {Kept: 1, KeptUntil: clitest.FarAhead, OverAt: clitest.FarAhead}, "hog": {Kept: 1, Reasons: []protocol.Reason{protocol.ReasonShare}}, "8h": {Exempt: protocol.ExemptNoLimits},
	} {
		g.Answers("POST /ddocker/keep/"+name, http.StatusOK, clitest.AsJSON(s))
	}
	clitest.WantWords(t, g.Runs(t, "", "keep", "nb", "hog", "1d12h").Stdout, "Kept nb until 4 Mar 14:20. nb reaches its time limit at", "hog is over its owner's GPU quota", "cannot prevent that")
	clitest.WantWords(t, g.Runs(t, "", "keep", "--format", "json", "nb", "hog").Stdout, `"KeptUntilTime":"2120-03-04T14:20:00`, `"KeptCount":1,"IsExempt":false,"PreemptReasons":["quota"]`)
	clitest.WantWords(t, g.Runs(t, "", "keep", "8h").Stdout, "8h does not need to be kept: it is never preempted, because the cluster has no limits.")
	clitest.WantWords(t, g.Runs(t, "", "keep", "nb", "8").Stderr, "lacks a unit: write 8m, 8h or 8d")
	if !g.Received("POST /ddocker/keep/hog?for=1d12h") || !g.Received("POST /ddocker/keep/8h") {
		t.Errorf("the agent got %q", g.Changes())
	}
}
