package gpu

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

const aSwitch = switchesDir + "/0000:c4:00.0/information"

func TestGPUIsWithheldUntilItsFabricIsReady(t *testing.T) {
	managed := map[string]string{aSwitch: "", "2/comm": "kthreadd\n", "812/comm": fabricManager + "\n"}
	unmanaged := map[string]string{aSwitch: "", "2/comm": "kthreadd\n", "812/comm": "sshd\n"}
	hidden := map[string]string{aSwitch: "", "2/comm": "sh\n"}
	plain := map[string]string{"2/comm": "kthreadd\n"}

	for name, c := range map[string]struct {
		proc        map[string]string
		state       uint8
		status, ret nvml.Return
		want        string
	}{
		"registered":                 {proc: managed, state: nvml.GPU_FABRIC_STATE_COMPLETED},
		"registered, manager ended":  {proc: unmanaged, state: nvml.GPU_FABRIC_STATE_COMPLETED},
		"in progress":                {proc: unmanaged, state: nvml.GPU_FABRIC_STATE_IN_PROGRESS, want: "waits"},
		"in progress, in a rack":     {proc: plain, state: nvml.GPU_FABRIC_STATE_IN_PROGRESS, want: "waits"},
		"not started":                {proc: managed, state: nvml.GPU_FABRIC_STATE_NOT_STARTED, want: "waits"},
		"not started, no switches":   {proc: plain, state: nvml.GPU_FABRIC_STATE_NOT_STARTED},
		"failed":                     {proc: plain, state: nvml.GPU_FABRIC_STATE_COMPLETED, status: nvml.ERROR_INSUFFICIENT_RESOURCES, want: "has failed"},
		"without links":              {proc: managed, state: nvml.GPU_FABRIC_STATE_COMPLETED, status: nvml.ERROR_NOT_SUPPORTED},
		"a PCIe card":                {proc: plain},
		"an error":                   {proc: plain, state: nvml.GPU_FABRIC_STATE_IN_PROGRESS, ret: nvml.ERROR_UNKNOWN},
		"A100":                       {proc: managed, ret: nvml.ERROR_NOT_SUPPORTED},
		"A100 without a manager":     {proc: unmanaged, ret: nvml.ERROR_NOT_SUPPORTED, want: "does not run"},
		"A100 with hidden processes": {proc: hidden, ret: nvml.ERROR_NOT_SUPPORTED},
	} {
		v := titan("GPU-a", 1, nvml.SUCCESS)
		v.GetGpuFabricInfoFunc = func() (nvml.GpuFabricInfo, nvml.Return) {
			return nvml.GpuFabricInfo{State: c.state, Status: uint32(c.status)}, c.ret
		}

		g := look(t, host(v), files(t, c.proc), "").GPUs[0]
		isWithheld := c.want != ""
		if (g.Fault == FaultNoFabric) != isWithheld || (g.Unavailable != "") != isWithheld || !strings.Contains(g.Unavailable, c.want) {
			t.Errorf("%s: the fault is %q, because %q; want %q", name, g.Fault, g.Unavailable, c.want)
		}
	}
}

func TestGPUFollowsItsFabricManager(t *testing.T) {
	proc := files(t, map[string]string{aSwitch: "", "2/comm": "kthreadd\n", "812/comm": ""})
	d := newDriver(host(titan("GPU-a", 1, nvml.SUCCESS)), proc, "")

	for _, program := range []string{"sshd", fabricManager, fabricManager, "sshd"} {
		if err := os.WriteFile(filepath.Join(proc, "812/comm"), []byte(program), 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := d.read()
		if err != nil {
			t.Fatal(err)
		}
		if g := r.GPUs[0]; (g.Unavailable == "") != (program == fabricManager) {
			t.Errorf("beside %s, the GPU is unavailable because %q", program, g.Unavailable)
		}
	}
}
