package container_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/cli/clitest"
)

const statsList = `[
 {"Id":"0123456789abcdef","Names":["/web"],"State":"running","Ddocker":{"Node":"h1","GPUs":[{"UUID":"GPU-1","Index":"0","Utilization":87},{"UUID":"GPU-2","Index":"1"}]}},
 {"Id":"1123456789abcdef","Names":["/db"],"State":"running","Ddocker":{"Node":"h2"}},
 {"Id":"2123456789abcdef","Names":["/far"],"State":"unreachable","Ddocker":{"Node":"h3","Unreachable":true,"GPUs":[{"UUID":"GPU-4","Index":"0"}]}},
 {"Id":"3123456789abcdef","Names":["/gone"],"State":"running","Ddocker":{"Node":"h2"}},
 {"Id":"4123456789abcdef","Names":["/old"],"State":"exited","Ddocker":{"Node":"h1"}}]`

// used returns the sample of a container with this CPU usage, in a system with two cores.
func used(cpu, system int64) string {
	return fmt.Sprintf(`{"cpu_stats":{"cpu_usage":{"total_usage":%d},"system_cpu_usage":%d,"online_cpus":2},
	 "memory_stats":{"usage":209715200,"limit":1073741824,"stats":{"inactive_file":104857600}},"pids_stats":{"current":3},
	 "networks":{"eth0":{"rx_bytes":1000,"tx_bytes":20},"eth1":{"rx_bytes":500,"tx_bytes":0}},
	 "blkio_stats":{"io_service_bytes_recursive":[{"op":"Read","value":4096},{"op":"write","value":10},{"op":"","value":7}]}}`, cpu, system)
}

// busyCluster returns a cluster where, from the second sample on, one container uses a quarter of
// two cores.
func busyCluster(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, statsList)
	var asked atomic.Int64
	g.HandleFunc("GET /containers/0123456789abcdef/stats", func(w http.ResponseWriter, _ *http.Request) {
		n := asked.Add(1)
		fmt.Fprint(w, used(1e9+n*5e8, 10e9+n*2e9))
	})
	g.Answers("GET /containers/1123456789abcdef/stats", http.StatusServiceUnavailable, `{"message":"host h2 does not answer"}`)
	g.Answers("GET /containers/3123456789abcdef/stats", http.StatusNotFound, `{"message":"No such container"}`)
	g.Answers("GET /ddocker/gpus", http.StatusOK, `[
	 {"UUID":"GPU-1","Used":5,"Container":{"ID":"0123456789abcdef"},"Processes":[{"PID":1,"Memory":1073741824,"Container":"0123456789abcdef"},{"PID":2,"Memory":7}]},
	 {"UUID":"GPU-2","Used":5,"Container":{"ID":"0123456789abcdef"},"Processes":[{"PID":1,"Memory":536870912,"Container":"0123456789abcdef"}]}]`)
	return g
}

func TestStatsShowsWhatEveryContainerUses(t *testing.T) {
	t.Parallel()
	g := busyCluster(t)
	r := g.Runs(t, "", "stats", "--no-stream")
	want := "" +
		"CONTAINER ID   NAME   CPU %    MEM USAGE / LIMIT   MEM %   NET I/O        BLOCK I/O      PIDS   HOST   GPU   GPU UTIL   GPU MEM\n" +
		"0123456789ab   web    50.00%   100MiB / 1GiB       9.77%   1.5kB / 20B    4.1kB / 10B    3      h1     0,1   87%,-      1.5GiB\n" +
		"1123456789ab   db     --       -- / --             --      --             --             --     h2     -     --         --\n" +
		"2123456789ab   far    --       -- / --             --      --             --             --     h3     0     --         --\n" +
		"4123456789ab   old    0.00%    0B / 0B             0.00%   0B / 0B        0B / 0B        0      h1     -     -          -\n"
	squeezed := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	if r.Code != 0 || r.Stderr != "" || strings.Count(r.Stdout, "\n") != 5 || squeezed(r.Stdout) != squeezed(want) {
		t.Errorf("exit code %d, got\n%s%s\nwant\n%s", r.Code, r.Stdout, r.Stderr, want)
	}
	if g.Received("GET /containers/4123456789abcdef/stats?one-shot=1&stream=0") || g.Received("GET /containers/2123456789abcdef/stats?one-shot=1&stream=0") {
		t.Errorf("it asked for samples of containers that cannot have any: %q", g.Asked)
	}
}

func TestStatsOfSomeContainers(t *testing.T) {
	t.Parallel()
	g := busyCluster(t)
	g.Runs(t, "", "stats", "--no-stream", "--format", "{{.Name}} {{.Host}} {{.GPU}} {{.GPUUtil}} {{.GPUMem}} {{.Container}} {{.IsMeasured}} {{.CPUPercent}} {{.MemoryBytes}} {{json .GPUMemoryBytes}}", "far", "h1/web").Wants(t, 0,
		"far h3 0 -- -- 2123456789ab false 0 0 null\nweb h1 0,1 87%,- 1.5GiB 0123456789ab true 50 104857600 1610612736\n")
	g.Runs(t, "", "container", "stats", "--no-stream", "--no-trunc", "--format", "json", "412").Wants(t, 0,
		`{"BlockIO":"0B / 0B","CPUPerc":"0.00%","Container":"4123456789abcdef","GPU":"-","GPUMem":"-","GPUUtil":"-","Host":"h1","ID":"4123456789abcdef",`+
			`"MemPerc":"0.00%","MemUsage":"0B / 0B","Name":"old","NetIO":"0B / 0B","PIDs":"0","FullID":"4123456789abcdef","IsMeasured":true,`+
			`"CPUPercent":0,"MemoryPercent":0,"MemoryBytes":0,"MemoryLimitBytes":0,"NetReceivedBytes":0,"NetSentBytes":0,"BlockReadBytes":0,"BlockWrittenBytes":0,"Processes":0}`+"\n")
}

func TestStatsRefusesWhatIsNotThere(t *testing.T) {
	g := busyCluster(t)
	g.Runs(t, "", "stats", "--no-stream", "web", "nope").Wants(t, 1, "", "Error: No such container: nope\n")
	g.Runs(t, "", "stats", "--format", "{{.Nope}}").Wants(t, 1, "", "Error: apply --format")
	g.Answers("GET /containers/{name}/json", http.StatusNotFound, "{}")
}

func TestStatsGoesOnWithContainersThatComeAndGo(t *testing.T) {
	t.Parallel()
	g := clitest.NewAgent(t)
	lists := []string{`[]`, `[{"Id":"aa","Names":["/one"],"State":"running"}]`, `[{"Id":"aa","Names":["/one"],"State":"running"},{"Id":"bb","Names":["/two"],"State":"running"}]`, `[{"Id":"bb","Names":["/two"],"State":"running"}]`}
	var asked atomic.Int64
	g.HandleFunc("GET /containers/json", func(w http.ResponseWriter, _ *http.Request) {
		if n := int(asked.Add(1)); n <= len(lists) {
			fmt.Fprint(w, lists[n-1])
			return
		}
		http.Error(w, "enough", http.StatusTeapot)
	})
	g.Answers("GET /containers/{id}/stats", http.StatusOK, used(1, 2))
	g.Runs(t, "", "stats", "--format", "{{.Name}} {{.CPUPerc}}").Wants(t, 1, "one 0.00%\none 0.00%\ntwo 0.00%\ntwo 0.00%\n", "Error: enough\n")
}
