package gpu

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// fatalXids are the driver's errors after which a GPU needs a reset. Most others are faults of the
// program that ran, and must not make a GPU unavailable.
var fatalXids = map[uint64]string{
	46:          "it has stopped processing",
	48:          "uncorrectable memory error",
	62:          "its microcontroller has halted",
	64:          "bad memory could not be replaced",
	79:          "fallen off the bus",
	95:          "uncontained memory error",
	110:         "security fault",
	119:         "its firmware does not answer",
	120:         "error of its firmware",
	136:         "a link could not be trained",
	140:         "unrecovered memory error",
	143:         "it could not be initialized",
	recoveryXid: "it needs a recovery",
	155:         "error of an NVLink",
	156:         "it needs a reset to retire a faulty part",
	158:         "fatal timeout",
}

// recoveryXid says that a GPU's recovery action has changed, perhaps to none. It counts only if the action
// cannot be read.
const recoveryXid = 154

// xids is the child's subscription to the driver's errors.
type xids struct {
	events     nvml.EventSet // nil if the driver has none
	watched    map[nvml.Device]watched
	recoveries map[string]recovery // of the last reading
}

// watched names a GPU. One that is lost cannot be asked for its name.
type watched struct{ uuid, bus string }

// watchXids subscribes to the errors of new devices.
func (d *driver) watchXids(devices []device) {
	x := &d.xids
	if x.watched == nil {
		x.watched = map[nvml.Device]watched{}
		if events, ret := ask(d, "nvmlEventSetCreate", "", d.lib.EventSetCreate); ret == nvml.SUCCESS {
			x.events = events
		}
	}
	if x.events == nil {
		return
	}
	for _, v := range devices {
		whole := v.Device
		if v.whole != nil {
			whole = v.whole
		}
		if _, known := x.watched[whole]; !known {
			x.watched[whole] = watched{cmp.Or(v.of, v.uuid), KernelAddress(d.facts[v.uuid].Bus)}
			ask(d, "nvmlDeviceRegisterEvents", strconv.Itoa(v.gpu), func() (bool, nvml.Return) { // not all GPUs have events
				return true, whole.RegisterEvents(nvml.EventTypeXidCriticalError, x.events)
			})
		}
	}
}

// fatalErrors has the first fatal Xid of each GPU, by the UUID of the whole GPU.
type fatalErrors map[string]string

// takeXids returns the fatal errors that have come since the last call. It does not wait.
func (d *driver) takeXids() fatalErrors {
	const most = 64 // a faulty program may cause errors without end
	x, fatal := &d.xids, fatalErrors{}
	for i := 0; i < most && x.events != nil; i++ {
		e, ret := ask(d, "nvmlEventSetWait", "", func() (nvml.EventData, nvml.Return) { return x.events.Wait(0) })
		if ret != nvml.SUCCESS {
			break
		}
		gpu, known := x.watched[e.Device]
		if _, told := x.recoveries[gpu.uuid]; told && e.EventData == recoveryXid {
			continue
		}
		if known && fatalXids[e.EventData] != "" && fatal[gpu.uuid] == "" {
			fatal[gpu.uuid] = fmt.Sprintf("Xid %d (%s) at %s on %s", e.EventData, fatalXids[e.EventData], gpu.bus, time.Now().Format("Jan 2 15:04 MST"))
		}
	}
	return fatal
}
