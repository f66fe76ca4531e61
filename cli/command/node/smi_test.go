package node_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestNvidiaSMIShowsOneGPUOfTheClusterALine(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/gpus", http.StatusOK, clitest.FourGPUs())
	g.Runs(t, "", "nvidia-smi").Wants(t, 0, ""+
		"HOST   GPU   MODEL                               UTIL   MEMORY             TEMP   CONTAINER                       OWNER   IDLE      REASON\n"+
		"h1     0     TITAN Xp                            87%    3072 / 12288 MiB   65C    web                             alice   -         \n"+
		"h1     1     TITAN Xp                            12%    1024 / 12288 MiB   -      pid 312 python (1024 MiB), db   bob     -         used by python\n"+
		"h2     0:1   NVIDIA A100-SXM4-80GB MIG 3g.40gb   -      0 / 40960 MiB      31C    -                               -       3 hours   \n"+
		"h3     0     H100                                -      - / 81920 MiB      -      far                             carol   -         host h3 does not answer\n")
	g.Runs(t, "", "nvidia-smi", "--format", "{{.UUID}} {{.State}} {{.Power}} {{.NUMA}}").Wants(t, 0,
		"GPU-1 held 181W -\nGPU-2 busy - 0\nMIG-3 free 90W -\nGPU-4 unknown - -\n")
	clitest.WantWords(t, g.Runs(t, "", "nvidia-smi", "--format", "json", "h2").Stdout, `{"Bus":"-","CUDA":"-","Container":"-","Driver":"-","GPU":"0:1","Host":"h2","Idle":"3 hours",`+
		`"Memory":"0 / 40960 MiB","Model":"NVIDIA A100-SXM4-80GB MIG 3g.40gb","NUMA":"-","Owner":"-","Power":"90W","Processes":[],"Profile":"3g.40gb","Reason":"","State":"free","Temp":"31C","UUID":"MIG-3","Util":"-",`+
		`"IsFree":true,"MemoryUsedBytes":0,"MemoryTotalBytes":42949672960,"UtilPercent":null,"TempCelsius":31,"PowerWatts":90.5,"IdleSinceTime":"2`, `"IdleSeconds":108`)
	g.Runs(t, "", "nvidia-smi", "--format", "table {{.Host}}", "h1").Wants(t, 0, "HOST\nh1\nh1\n")
}

func TestNvidiaSMITellsTheGPUOfAHiddenContainerFromAFreeOne(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/gpus", http.StatusOK, `[{"Index":"0","State":"held","Container":{"ID":"","Name":"","Owner":""}},{"Index":"1","State":"free"}]`)
	g.Runs(t, "", "nvidia-smi", "--format", "{{.GPU}} {{.Container}} {{.Owner}}").Wants(t, 0, "0 - somebody\n1 - -\n")
}

func TestNvidiaSMIOfAClusterWithoutGPUsSaysSo(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/gpus", http.StatusOK, `[]`)
	for _, args := range [][]string{{"nvidia-smi"}, {"nvidia-smi", "--format", "json"}, {"nvidia-smi", "--", "-q"}} {
		g.Runs(t, "", args...).Wants(t, 0, "", "no host has a GPU")
	}
}

func TestNvidiaSMIRefusesWhatMakesNoSense(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Runs(t, "", "nvidia-smi", "-l", "-1").Wants(t, 1, "", "Error: invalid --loop -1")
	g.Runs(t, "", "nvidia-smi", "-l", "soon").Wants(t, 125, "", `invalid argument "soon" for "-l, --loop" flag`)
	g.Runs(t, "", "nvidia-smi", "--format", "json", "h1", "--", "-q").Wants(t, 1, "", "Error: --format is for the cluster's own table")
	g.Runs(t, "", "nvidia-smi", "--format", "{{").Wants(t, 64, "", "Error: understand --format")
	g.Runs(t, "", "nvidia-smi", "--format", "{{.Nope}}").Wants(t, 1, "", "Error: apply --format")
	if len(g.Asked) > 0 {
		t.Errorf("it asked %q", g.Asked)
	}
}

func TestNvidiaSMIPrintsEveryHostsTable(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /ddocker/nvidia-smi", func(w http.ResponseWriter, r *http.Request) {
		if host := r.URL.Query().Get("host"); host == "h2" {
			http.Error(w, "no host h2 in the cluster", http.StatusNotFound)
		} else {
			w.Write([]byte("| table of " + host + " |\n"))
		}
	})
	g.Runs(t, "", "nvidia-smi", "h1").Wants(t, 0, "| table of h1 |\n")
	g.Runs(t, "", "nvidia-smi", "h1", "h2", "h3").Wants(t, 1, "h1:\n| table of h1 |\nh3:\n| table of h3 |\n",
		"Error: no host h2 in the cluster\n")
	g.Answers("GET /ddocker/gpus", http.StatusOK, clitest.FourGPUs())
	if g.Runs(t, "", "nvidia-smi", "h1", "--", "-q", "-d", "MEMORY"); !g.Received("GET /ddocker/nvidia-smi?arg=-q&arg=-d&arg=MEMORY&host=h1") {
		t.Errorf("it asked %q", g.Asked)
	}
	g.Runs(t, "", "nvidia-smi", "--", "-L").Wants(t, 1, "h1:\n| table of h1 |\nh3:\n| table of h3 |\n", "Error: no host h2 in the cluster\n")
	if !g.Received("GET /ddocker/nvidia-smi?arg=-L&host=h3") {
		t.Errorf("it asked %q", g.Asked)
	}
}

func TestNvidiaSMIIsShownAgainUntilItCannotBe(t *testing.T) {
	g := clitest.NewAgent(t)
	asked := 0
	g.HandleFunc("GET /ddocker/gpus", func(w http.ResponseWriter, _ *http.Request) {
		if asked++; asked > 2 {
			http.Error(w, "enough", http.StatusTeapot)
			return
		}
		w.Write([]byte(clitest.FourGPUs()))
	})
	r := g.Runs(t, "", "nvidia-smi", "-l", "1", "--format", "{{.UUID}}", "h1")
	r.Wants(t, 1, strings.Repeat("GPU-1\nGPU-2\n", 2), "Error: enough\n")
}
