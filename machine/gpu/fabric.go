package gpu

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// GPUs behind NVSwitches, as in HGX and DGX machines, compute only once NVIDIA's fabric manager has set up the switches.
// Until then all other readings look healthy, and CUDA fails with error 802.

const (
	// switchesDir has an entry for each NVSwitch that the host's driver runs, below /proc.
	switchesDir = "driver/nvidia-nvswitch/devices"
	// fabricManager is the program nv-fabricmanager, as the kernel truncates it.
	fabricManager = "nv-fabricmanage"
)

// fabric is what one reading knows of the whole host's fabric.
type fabric struct {
	hasSwitches bool
	// lacksManager is true only if that is certain.
	lacksManager bool
	managerPID   string // kept for the next reading
}

// readFabric looks for the host's switches and their manager.
func (d *driver) readFabric() {
	switches, _ := os.ReadDir(filepath.Join(d.procs.root, switchesDir)) // without the directory there are none
	d.fabric.hasSwitches, d.fabric.lacksManager = len(switches) > 0, false
	if !d.fabric.hasSwitches || d.readCommand(d.fabric.managerPID) == fabricManager {
		return
	}

	// With hidepid, or in a container, the agent does not see the kernel's own thread, nor a manager.
	all, err := os.ReadDir(d.procs.root)
	if err != nil || d.readCommand("2") != "kthreadd" {
		return
	}
	for _, entry := range all {
		if d.readCommand(entry.Name()) == fabricManager {
			d.fabric.managerPID = entry.Name()
			return
		}
	}
	d.fabric.lacksManager = true
}

// readCommand returns the name of a process's program, or "".
func (d *driver) readCommand(pid string) string {
	name, _ := os.ReadFile(filepath.Join(d.procs.root, pid, "comm")) // it has ended, or is no process
	return strings.TrimSpace(string(name))
}

// whyNoFabric returns why no program can compute on the device before its fabric is ready, or "".
func (d *driver) whyNoFabric(v device) string {
	// The driver suspends the registration of a GPU that is divided into MIG devices, so its state says nothing.
	if v.whole != nil {
		return ""
	}

	state, status := d.readRegistration(v)
	switch {
	// A GPU that has given up its links has the status "not supported", and computes without them.
	case state == nvml.GPU_FABRIC_STATE_COMPLETED && status != nvml.SUCCESS && status != nvml.ERROR_NOT_SUPPORTED:
		return NoFabric + ": its registration has failed (" + status.Error() + ")"
	case state == nvml.GPU_FABRIC_STATE_IN_PROGRESS, state == nvml.GPU_FABRIC_STATE_NOT_STARTED && d.fabric.hasSwitches:
		return NoFabric + ": it waits for the fabric manager"
	// GPUs before Hopper do not register.
	case state == nvml.GPU_FABRIC_STATE_NOT_SUPPORTED && d.fabric.lacksManager:
		return NoFabric + ": the fabric manager does not run"
	}
	return ""
}

// readRegistration returns how far a GPU has joined the fabric. The status counts only once that is completed. A GPU that
// does not tell has the state "not supported".
func (d *driver) readRegistration(v device) (state uint8, status nvml.Return) {
	info, ret := ask(d, "nvmlDeviceGetGpuFabricInfo", v.index, v.GetGpuFabricInfo)
	if ret == nvml.SUCCESS {
		return info.State, nvml.Return(info.Status)
	}

	// NVIDIA means to drop that function, which is the only one before driver 550.
	if ret == nvml.ERROR_FUNCTION_NOT_FOUND || ret == nvml.ERROR_DEPRECATED {
		info, ret := ask(d, "nvmlDeviceGetGpuFabricInfoV", v.index, func() (nvml.GpuFabricInfo_v2, nvml.Return) { return v.GetGpuFabricInfoV().V2() })
		if ret == nvml.SUCCESS {
			return info.State, nvml.Return(info.Status)
		}
	}
	return nvml.GPU_FABRIC_STATE_NOT_SUPPORTED, nvml.SUCCESS
}
