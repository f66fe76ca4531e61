package gpu

import (
	"maps"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

func TestLimitsAreReadForEachContainer(t *testing.T) {
	limited, free, unread := strings.Repeat("a", 64), strings.Repeat("b", 64), strings.Repeat("c", 64)
	proc := files(t, map[string]string{
		"1/status": "", "1/cgroup": "0::/docker/" + limited + "/workers\n",
		"2/status": "", "2/cgroup": "0::/docker/" + free + "\n",
		"3/status": "", "3/cgroup": "0::/docker/" + unread + "\n",
	})
	modern, old := titan("GPU-a", 1, nvml.SUCCESS), titan("GPU-b", 2, nvml.SUCCESS)
	running(modern, nvml.ProcessInfo{Pid: 1}, nvml.ProcessInfo{Pid: 2}, nvml.ProcessInfo{Pid: 3})
	modern.GetMemoryLimits_v1Func = func(group string) (nvml.MemoryLimits_v1, nvml.Return) {
		switch strings.TrimPrefix(group, "/sys/fs/cgroup/docker/") {
		case limited:
			return nvml.MemoryLimits_v1{HardLimit: 2 << 30}, nvml.SUCCESS
		case unread:
			return nvml.MemoryLimits_v1{}, nvml.ERROR_OPERATING_SYSTEM
		}
		return nvml.MemoryLimits_v1{}, nvml.ERROR_NOT_FOUND
	}
	old.GetComputeModeFunc = func() (nvml.ComputeMode, nvml.Return) { return nvml.COMPUTEMODE_PROHIBITED, nvml.SUCCESS }
	gpus := look(t, host(modern, old), proc, "").GPUs
	if g := gpus[0]; !g.TakesLimits || g.Exclusive || !maps.Equal(g.Limits, map[string]int64{limited: 2 << 30, free: 0}) {
		t.Errorf("with limits: %+v", g)
	}
	if g := gpus[1]; g.TakesLimits || !g.Exclusive {
		t.Errorf("without: %+v", g)
	}
}
