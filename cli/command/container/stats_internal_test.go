package container

import (
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

func TestStatsPrefersANameToAnAmbiguousID(t *testing.T) {
	twins := []apiclient.ContainerSummary{{Summary: container.Summary{ID: "012a", Names: []string{"/a"}}}, {Summary: container.Summary{ID: "012b", Names: []string{"/b"}}}}
	if _, err := choose(twins, "012"); err == nil || err.Error() != "multiple IDs found with provided prefix: 012" {
		t.Errorf("got %v", err)
	}
	twins[1].Names[0] = "/012"
	if c, err := choose(twins, "012"); err != nil || c.ID != "012b" {
		t.Errorf("a name is found as %v, %v", c, err)
	}
}

func TestShareOfTheCPUIsDockers(t *testing.T) {
	sample := func(cpu, system uint64, online uint32, each int) (s container.CPUStats) {
		s.CPUUsage.TotalUsage, s.SystemUsage, s.OnlineCPUs = cpu, system, online
		s.CPUUsage.PercpuUsage = make([]uint64, each)
		return s
	}
	for _, c := range []struct {
		name              string
		last, engine, now container.CPUStats
		want              float64
	}{
		{"half of four cores", sample(100, 1000, 4, 0), container.CPUStats{}, sample(200, 1200, 4, 0), 200},
		{"an old engine only reports each core", sample(100, 1000, 0, 2), container.CPUStats{}, sample(200, 1200, 0, 2), 100},
		{"the engine's own sample, without one of ours", container.CPUStats{}, sample(100, 1000, 1, 0), sample(150, 1200, 1, 0), 25},
		{"the first", container.CPUStats{}, container.CPUStats{}, sample(150, 1200, 1, 0), 0},
		{"it was started again", sample(500, 1000, 1, 0), container.CPUStats{}, sample(10, 1200, 1, 0), 0},
		{"no time has passed", sample(100, 1000, 1, 0), container.CPUStats{}, sample(150, 1000, 1, 0), 0},
	} {
		if got := cpuPercent(c.last, &container.StatsResponse{CPUStats: c.now, PreCPUStats: c.engine}); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestUsedMemoryLeavesOutWhatTheKernelCanDrop(t *testing.T) {
	for _, c := range []struct {
		stats map[string]uint64
		want  float64
	}{
		{nil, 100},
		{map[string]uint64{"total_inactive_file": 30, "inactive_file": 99}, 70}, // cgroup v1
		{map[string]uint64{"inactive_file": 40}, 60},                            // v2
		{map[string]uint64{"inactive_file": 400}, 100},
	} {
		if got := memoryUsed(&container.MemoryStats{Usage: 100, Stats: c.stats}); got != c.want {
			t.Errorf("%v: got %v, want %v", c.stats, got, c.want)
		}
	}
}

func TestGPUMemoryIsUnknownWhereAProcessDoesNotTell(t *testing.T) {
	one, none := int64(1<<30), (*int64)(nil)
	for _, c := range []struct {
		gpus []*int64 // of one process each
		want string
	}{
		{nil, "--"},
		{[]*int64{&one}, "1GiB"},
		{[]*int64{&one, &one}, "2GiB"},
		{[]*int64{&one, none}, "--"},
	} {
		m := gpuMemory{"a": &gpuMemoryUse{}}
		for _, memory := range c.gpus {
			read := protocol.GPU{Used: &one, Processes: []protocol.GPUProcess{{Container: "a", Memory: memory}, {PID: 1}}}
			read.Container = &protocol.CardHolder{ID: "a"}
			m.add(&read)
		}
		if got := m.of(&apiclient.ContainerSummary{Summary: container.Summary{ID: "a"}}); got != c.want {
			t.Errorf("%d GPUs: got %s, want %s", len(c.gpus), got, c.want)
		}
	}
}
