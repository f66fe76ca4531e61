package cli_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestAnOldAgentGetsNoShare(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Features = string(protocol.FeatureSecrets)
	const tooOld = "the agent is too old for shares of a GPU"
	g.Submits(t, "--gpus 1,share=8g img true").Wants(t, 125, "", tooOld)
	for _, args := range [][]string{{"run", "-d", "--gpus", "share = 8g", "img"}, {"why", "--gpus", "1,share=8g"}, {"move", "--dry-run", "--format", "json", "--gpus", "1,share=8g", "nb"}} {
		clitest.WantWords(t, g.Runs(t, "", args...).Stderr, tooOld)
	}
	for _, text := range []string{`{"type": {"a": [1, 2, "TITAN Xp, share=8g"]}}`, `{"limits": {"*": {"gpus": 0.25}}}`} {
		clitest.WantWords(t, g.Runs(t, text, "config", "apply", "-").Stderr, "the agent is too old for types with a share")
	}
	g.Answers("POST "+protocol.PathSettings, http.StatusOK, "{}")
	g.Runs(t, `{"type": {"share=8g": [1, 2, ""]} /* "b": [1, 2, "share=8g"] */}`, "config", "apply", "-").Wants(t, 0, "", "Applied")
}

func TestListsShowShares(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/gpus", http.StatusOK, `[{"Host":"h1","State":"held","Container":{"ID":"1","Name":"nb"},
	 "Processes":[{"PID":7,"Container":"2","Name":"pia"},{"PID":8,"Container":"3","Name":"intruder","Owner":"eve"}],"Shares":[
	 {"ID":"1","Name":"nb","Owner":"ann","Bytes":8589934592,"Used":5500000000},{"ID":"2","Name":"pia","Owner":"root","Account":"pia","Bytes":1610612736,"Used":0},{"Bytes":2147483648}]}]`)
	g.Runs(t, "", "nvidia-smi", "--format", "{{.Container}}; {{.Owner}}").Wants(t, 0, "nb 5.1 / 8 GiB, pia 0 / 1.5 GiB, - / 2 GiB, intruder; ann, pia, somebody, eve\n")

	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"GPUs":[{"Index":"0","Sharing":"watched","FreeForShares":1610612736},
	 {"Index":"1","WhyUnshared":"it is a MIG device"},{"Index":"2","Sharing":"watched"}]}]`)
	clitest.WantWords(t, g.Runs(t, "", "nodes", "--verbose").Stdout, "SHARES", "GPU 0,2 watched: 1.5, 0 GiB free; GPU 1 none: it is a MIG device")

	g.Answers("GET "+protocol.PathNow, http.StatusOK, `{"User":"ann"}`)
	g.Answers("GET "+protocol.PathAccount, http.StatusOK, `{"Held":{"GPUs":1},"Limits":{"GPUs":1,"GPUsUsed":1},"Exact":{"Held":0.333,"Quota":0.25,"QuotaUsed":0.333}}`)
	clitest.WantWords(t, g.Runs(t, "", "whoami").Stdout, "0.333 GPUs", "0.333 of 0.25 used: over quota")
}
