package gpu_test

import (
	"strings"
	"testing"

	"ddocker/machine/gpu"
)

func TestWhichArgumentsNameProcesses(t *testing.T) {
	for args, names := range map[string]bool{
		"": true, "-i 0": true, "-q": true, "-q -d MEMORY,pids": true, "-q -x -d MEMORY": true, "pmon -c 1": true,
		"--query-compute-apps=name --format=csv": true, "-q --display=ACCOUNTING": true,
		"-L": false, "-q -d MEMORY": false, "topo -m": false, "--query-gpu=name --format=csv": false,
	} {
		if got := gpu.NamesProcesses(strings.Fields(args)); got != names {
			t.Errorf("nvidia-smi %s: %t", args, got)
		}
	}
}
