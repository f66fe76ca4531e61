package gpu

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

func TestOnlyComputationsUseAGPU(t *testing.T) {
	type process struct {
		command, kind string // the kind as in nvidia-smi
		mib           uint64
		boxed, uses   bool
	}
	for name, c := range map[string]struct {
		utilization uint32
		all         []process
	}{
		"a remote desktop":          {70, []process{{"gnome-remote-de", "C+G", 176, false, false}}},
		"one that only encodes":     {3, []process{{"gnome-remote-de", "C", 504, false, false}}},
		"large screens":             {10, []process{{"Xorg", "G", 1400, false, false}, {"chrome", "C+G", 1100, false, false}}},
		"an unknown video player":   {12, []process{{"totem", "C+G", 200, false, false}}},
		"that player beside a job":  {99, []process{{"totem", "C+G", 200, false, false}, {"train", "C", 9000, true, true}}},
		"a small simulation":        {99, []process{{"Xorg", "G", 90, false, false}, {"nbody", "C+G", 200, false, true}}},
		"a large one that pauses":   {0, []process{{"nbody", "C+G", 4000, false, true}}},
		"a notebook that plots":     {0, []process{{"python3.12", "C+G", 400, false, true}}},
		"one in a container":        {0, []process{{"nbody", "C+G", 200, true, true}}},
		"one without a window":      {0, []process{{"nbody", "C", 200, false, true}}},
		"one with a desktop's name": {0, []process{{"code", "C", 9000, false, true}}},
	} {
		var compute, graphics []nvml.ProcessInfo
		var want, got []bool
		proc := map[string]string{}
		for i, p := range c.all {
			proc[fmt.Sprint(i+1, "/status")], proc[fmt.Sprint(i+1, "/cgroup")] = "Name:\t"+p.command+"\n", "0::/user.slice\n"
			if p.boxed {
				proc[fmt.Sprint(i+1, "/cgroup")] = "0::/docker/" + outer + "\n"
			}
			info := nvml.ProcessInfo{Pid: uint32(i + 1), UsedGpuMemory: p.mib << 20}
			if strings.Contains(p.kind, "C") {
				compute = append(compute, info)
			}
			if strings.Contains(p.kind, "G") {
				graphics = append(graphics, info)
			}
			want = append(want, p.uses)
		}
		gpu := titan("GPU-a", 1, nvml.SUCCESS)
		running(gpu, compute...)
		gpu.GetGraphicsRunningProcessesFunc = func() ([]nvml.ProcessInfo, nvml.Return) { return graphics, nvml.SUCCESS }
		gpu.GetUtilizationRatesFunc = func() (nvml.Utilization, nvml.Return) { return nvml.Utilization{Gpu: c.utilization}, nvml.SUCCESS }
		for _, p := range look(t, host(gpu), files(t, proc), "").GPUs[0].Processes {
			got = append(got, !p.Bystander())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the processes use the GPU: %v, want %v", name, got, want)
		}
	}
}
