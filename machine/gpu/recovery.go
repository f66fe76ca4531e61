package gpu

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// recovery is what the driver says must be done before a GPU can be used again. Old drivers do not say it.
type recovery nvml.DeviceGpuRecoveryAction

const noRecovery = recovery(nvml.GPU_RECOVERY_ACTION_NONE)

// unavailability returns why a GPU is unavailable while the driver asks for this, and the kind of that reason.
func (r recovery) unavailability() (string, Fault) {
	const asks = "its driver asks for "
	switch nvml.DeviceGpuRecoveryAction(r) {
	case nvml.GPU_RECOVERY_ACTION_NONE:
		return "", ""
	case nvml.GPU_RECOVERY_ACTION_GPU_RESET, nvml.GPU_RECOVERY_ACTION_DRAIN_AND_RESET, nvml.GPU_RECOVERY_ACTION_BUS_RESET:
		return asks + "a reset", FaultNeedsReset
	case nvml.GPU_RECOVERY_ACTION_NODE_REBOOT, nvml.GPU_RECOVERY_ACTION_SYSTEM_REBOOT:
		return asks + "a reboot of the host", FaultNeedsReboot
	case nvml.GPU_RECOVERY_ACTION_DRAIN_P2P:
		return asks + "the end of all programs that use it together with other GPUs", ""
	}
	return fmt.Sprintf(asks+"recovery action %d", r), ""
}

// readRecoveries returns the recovery actions that the driver tells, by the UUID of the whole GPU.
func (d *driver) readRecoveries(devices []device) map[string]recovery {
	found, asked := map[string]recovery{}, map[int]bool{}
	for _, v := range devices {
		if asked[v.gpu] {
			continue
		}
		asked[v.gpu] = true
		whole := v.Device
		if v.whole != nil {
			whole = v.whole
		}
		field, ret := ask(d, "nvmlDeviceGetFieldValues", v.index, func() (nvml.FieldValue, nvml.Return) {
			fields := []nvml.FieldValue{{FieldId: nvml.FI_DEV_GET_GPU_RECOVERY_ACTION}}
			ret := whole.GetFieldValues(fields)
			return fields[0], ret
		})
		if ret == nvml.SUCCESS && nvml.Return(field.NvmlReturn) == nvml.SUCCESS {
			found[cmp.Or(v.of, v.uuid)] = recovery(binary.NativeEndian.Uint32(field.Value[:]))
		}
	}
	return found
}
