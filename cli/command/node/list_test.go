package node_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestNodesShowsFreeAndTotal(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[
	 {"ID":"1f","Name":"h1","Address":"10.0.0.1:7722","State":"alive","Role":"leader","Cores":8,"FreeMilliCPU":5500,
	  "Memory":68719476736,"FreeMemory":34359738368,"GPUs":[{"UUID":"GPU-1","Model":"TITAN Xp","Free":true},
	  {"UUID":"GPU-2","Index":"1","Model":"TITAN Xp","Closed":"busy: used by python (pid 312, bob), outside any container"},{"UUID":"GPU-3","Model":"NVIDIA A100-SXM4-80GB"}]},
	 {"ID":"2f","Name":"h2","Address":"10.0.0.2:7722","State":"down","Role":"voter","Cores":4,"Memory":1073741824,"Reason":"no answer","Store":"overlay2"}]`)
	g.Runs(t, "", "nodes").Wants(t, 0, ""+
		"NAME   ADDRESS         STATE   ROLE     CORES   MEMORY        GPUS                               REASON\n"+
		"h1     10.0.0.1:7722   alive   leader   5.5/8   32GiB/64GiB   1/2 TITAN Xp, 0/1 A100-SXM4-80GB   GPU 1 busy: used by python (pid 312, bob), outside any container\n"+
		"h2     10.0.0.2:7722   down    voter    0/4     0B/1GiB       -                                  no answer\n")
	g.Runs(t, "", "nodes", "--verbose", "--format", "{{.Store}}|{{range .Cards}}{{.UUID}} {{end}}").Wants(t, 0, "|GPU-1 GPU-2 GPU-3 \noverlay2|\n")
	g.Runs(t, "", "nodes", "-q").Wants(t, 0, "h1\nh2\n")
	g.Runs(t, "", "nodes", "--format", "{{.Name}}: {{.Reason}}").Wants(t, 0, "h1: GPU 1 busy: used by python (pid 312, bob), outside any container\nh2: no answer\n")
}

func TestNodesTellsOfTwoHostsAtOneAddress(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1","Address":"172.17.0.1:7722"},{"Name":"h2","Address":"172.17.0.1:7722"}]`)
	g.Runs(t, "", "nodes", "--format", "{{.Name}}: {{.Reason}}").Wants(t, 0, "h1: \nh2: has the same address as h1: start its agent with --advertise and an address of its own\n")
}

func TestNodesWithNothingToSayHasNoReason(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"ID":"2f","Name":"h2","Address":"10.0.0.2:7722","State":"alive","Role":"voter","Cores":4,"Memory":1073741824,"Store":"overlay2"}]`)
	g.Runs(t, "", "nodes").Wants(t, 0, ""+
		"NAME   ADDRESS         STATE   ROLE    CORES   MEMORY    GPUS\n"+
		"h2     10.0.0.2:7722   alive   voter   0/4     0B/1GiB   -\n")
	g.Runs(t, "", "nodes", "--verbose").Wants(t, 0, ""+
		"NAME   ADDRESS         STATE   ROLE    CORES   MEMORY    GPUS   STORE\n"+
		"h2     10.0.0.2:7722   alive   voter   0/4     0B/1GiB   -      overlay2\n")
}

func TestVerboseNodesShowTheirDrivers(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1","Address":"a","State":"alive","Role":"voter","Store":"overlay2","Driver":"550.54.15","CUDA":"12.4"}]`)
	g.Runs(t, "", "nodes", "--verbose").Wants(t, 0, ""+
		"NAME   ADDRESS   STATE   ROLE    CORES   MEMORY   GPUS   STORE      DRIVER      CUDA\n"+
		"h1     a         alive   voter   0/0     0B/0B    -      overlay2   550.54.15   12.4\n")
}

func TestOnlyATerminalGetsAColumnAndAStateForTheDisk(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1","Address":"a","State":"alive","Role":"voter","Disk":{"Free":999900000,"Total":2000000000000,"Full":"space"}}]`)
	g.Runs(t, "", "nodes").Wants(t, 0, ""+
		"NAME   ADDRESS   STATE   ROLE    CORES   MEMORY   GPUS\n"+
		"h1     a         alive   voter   0/0     0B/0B    -\n")
	g.Runs(t, "", "nodes", "--format", "{{.IsDiskFull}} {{.DiskFreeBytes}}").Wants(t, 0, "true 999900000\n")
	if screen := g.ShowsOnTerminal(t, "nodes"); !strings.Contains(screen, "disk full") || !strings.Contains(screen, "1GB/2TB") {
		t.Error(screen)
	}
}
