package cli_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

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
