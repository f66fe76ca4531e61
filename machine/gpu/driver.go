package gpu

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// driver is the child's access to NVML. It reads properties that do not change only when a GPU or
// a MIG device comes or goes, and everything else each time.
type driver struct {
	lib   nvml.Interface
	sys   string // the kernel's directory of devices: "/sys"
	procs procs
	has   map[string]bool // functions that were looked up, and whether the library has them
	// current is the call that is running, or the last one.
	current atomic.Pointer[call]

	majors map[string]string // major device numbers, by driver
	layout []string          // UUID and index of each GPU, at the last reading
	facts  map[string]GPU    // by UUID: the properties that do not change, and the memory as last read
	bursts map[string]bursts // by UUID
	far    [][]int           // distances between GPUs, by their numbers; nil if unknown
	// version and cuda are the driver's.
	version, cuda string
	// toolkit is the configuration file of NVIDIA's container toolkit; empty: none is read.
	toolkit string
	// library is the file of NVML that this process has loaded; empty if unknown.
	library string
	xids    xids
	uvm     uvmLoader
	fabric  fabric
	// dev is the directory of device files, "/dev"; empty: none is made. Files has their names, by number.
	dev   string
	files map[string]string
	// recording gets each answer of the library, unless it is nil.
	recording *json.Encoder
}

// device is a GPU with its handle in NVML.
type device struct {
	nvml.Device
	// whole is the GPU of a MIG device; nil if this is a GPU itself.
	whole nvml.Device
	of    string // the UUID of that GPU
	gpu   int    // the GPU's number
	uuid  string
	index string
	// unavailable is the reason why new containers cannot get it; empty if they can.
	unavailable string
}

func newDriver(lib nvml.Interface, proc, sys string) *driver {
	d := &driver{lib: lib, sys: sys, procs: newProcs(proc), has: map[string]bool{}, bursts: map[string]bursts{}}
	d.current.Store(&call{"nvmlInit", ""})
	return d
}

func (d *driver) start() nvml.Return { return d.lib.Init() }

// call is a call into the driver's library.
type call struct{ function, gpu string }

// String describes the call in a message.
func (c *call) String() string {
	if c.gpu == "" {
		return c.function
	}
	return c.function + " of GPU " + c.gpu
}

// ask calls a function of the library for a GPU. A function that the library lacks must not be
// called, because that would end the process. ask then returns ERROR_FUNCTION_NOT_FOUND.
func ask[T any](d *driver, function, gpu string, f func() (T, nvml.Return)) (value T, ret nvml.Return) {
	if d.recording != nil {
		defer func() { d.record(function, gpu, value, ret) }()
	}
	if !d.hasFunction(function) {
		return value, nvml.ERROR_FUNCTION_NOT_FOUND
	}
	d.current.Store(&call{function, gpu})
	return f()
}

// hasFunction reports whether the library has the function in any version. go-nvml uses the newest.
func (d *driver) hasFunction(function string) bool {
	has, known := d.has[function]
	if !known {
		has = slices.ContainsFunc([]string{"", "_v2", "_v3"}, func(version string) bool {
			return d.lib.Extensions().LookupSymbol(function+version) == nil
		})
		d.has[function] = has
	}
	return has
}

// read takes one sample of every GPU. GPUs that fail are left out.
func (d *driver) read() (report, error) {
	n, ret := ask(d, "nvmlDeviceGetCount", "", d.lib.DeviceGetCount)
	if ret != nvml.SUCCESS {
		return report{}, fmt.Errorf("count GPUs: %w", ret)
	}
	devices, faults := d.find(n)
	if d.refreshFacts(devices, n); d.loadUVM() {
		d.refreshFacts(devices, n)
	}
	d.makeFiles()
	d.watchXids(devices)
	outdated := d.outdated()
	d.readVersions()
	d.readFabric()
	r := report{GPUs: []GPU{}, Driver: d.version, CUDA: d.cuda, Unchecked: skipsRequirements(d.toolkit)}
	r.Recoveries = d.readRecoveries(devices)
	d.xids.recoveries = r.Recoveries
	var kept []int // the number of the physical GPU of each device in r
	for _, v := range devices {
		gpu, ok := d.facts[v.uuid]
		if !ok {
			faults = append(faults, fmt.Errorf("GPU %s: its model cannot be read", v.index))
			d.layout = nil // try again at the next reading
			continue
		}
		if ret := d.sample(v, &gpu); ret != nvml.SUCCESS {
			faults = append(faults, fmt.Errorf("GPU %s: %w", v.index, ret))
			continue
		}
		if gpu.Unavailable = v.unavailable; outdated != "" {
			gpu.Unavailable, gpu.Fault = outdated, FaultUpgraded
		} else if d.lacksUVM(&gpu) {
			gpu.Unavailable, gpu.Fault = d.uvm.reason(), FaultNoUVM
		} else if why := d.whyNoFabric(v); why != "" {
			gpu.Unavailable, gpu.Fault = why, FaultNoFabric
		}
		r.GPUs, kept = append(r.GPUs, gpu), append(kept, v.gpu)
	}
	for i := range r.GPUs {
		r.GPUs[i].Far = d.distances(kept[i], kept)
	}
	for _, err := range faults {
		r.leaveOut(err)
	}
	return r, nil
}

// refreshFacts describes the devices again if they or the parts of the driver have changed.
func (d *driver) refreshFacts(devices []device, n int) {
	if now := majors(filepath.Join(d.procs.root, "devices")); !maps.Equal(now, d.majors) {
		d.uvm.next = time.Time{}
		d.majors, d.layout = now, nil // another part of the driver was loaded: read everything again
	}
	if layout := layoutOf(devices); !slices.Equal(layout, d.layout) {
		d.files = map[string]string{}
		d.describe(devices, n)
		d.layout = layout
	}
}

func layoutOf(devices []device) []string {
	layout := make([]string, len(devices))
	for i, v := range devices {
		layout[i] = v.index + " " + v.uuid
	}
	return layout
}

// find opens the n GPUs and their MIG devices, sorted by index.
func (d *driver) find(n int) (devices []device, faults []error) {
	for i := range n {
		some, err := d.open(i)
		if err != nil {
			faults = append(faults, fmt.Errorf("GPU %d: %w", i, err))
		}
		devices = append(devices, some...)
	}
	return devices, faults
}

// open opens a GPU, or its MIG devices if it is divided. If it returns an error, the result has the
// devices that could be opened.
func (d *driver) open(i int) ([]device, error) {
	index := strconv.Itoa(i)
	whole, ret := ask(d, "nvmlDeviceGetHandleByIndex", index, func() (nvml.Device, nvml.Return) { return d.lib.DeviceGetHandleByIndex(i) })
	if ret != nvml.SUCCESS {
		return nil, fmt.Errorf("open: %w", ret)
	}
	next := 0
	mode, ret := ask(d, "nvmlDeviceGetMigMode", index, func() (mode int, ret nvml.Return) {
		mode, next, ret = whole.GetMigMode()
		return mode, ret
	})
	switch ret {
	case nvml.SUCCESS, nvml.ERROR_NOT_SUPPORTED, nvml.ERROR_FUNCTION_NOT_FOUND:
	default: // the GPU may be divided into MIG devices, and then it cannot be granted itself
		return nil, fmt.Errorf("read MIG mode: %w", ret)
	}
	uuid, unread := ask(d, "nvmlDeviceGetUUID", index, whole.GetUUID)
	if unread != nvml.SUCCESS {
		return nil, fmt.Errorf("read UUID: %w", unread)
	}
	unavailable := ""
	if ret == nvml.SUCCESS && mode != next {
		unavailable = "its MIG mode changes when the GPU is reset: run \"nvidia-smi --gpu-reset -i " + index + "\", or reboot the host"
	}
	if ret == nvml.SUCCESS && mode == nvml.DEVICE_MIG_ENABLE {
		return d.openParts(whole, uuid, i, unavailable)
	}
	return []device{{Device: whole, gpu: i, uuid: uuid, index: index, unavailable: unavailable}}, nil
}

func (d *driver) openParts(whole nvml.Device, of string, i int, unavailable string) (parts []device, err error) {
	index := strconv.Itoa(i)
	most, ret := ask(d, "nvmlDeviceGetMaxMigDeviceCount", index, whole.GetMaxMigDeviceCount)
	if ret != nvml.SUCCESS {
		return nil, fmt.Errorf("count MIG devices: %w", ret)
	}
	for j := range most {
		at := index + ":" + strconv.Itoa(j)
		part, ret := ask(d, "nvmlDeviceGetMigDeviceHandleByIndex", at, func() (nvml.Device, nvml.Return) { return whole.GetMigDeviceHandleByIndex(j) })
		if ret == nvml.ERROR_NOT_FOUND {
			continue // there is no MIG device with this number
		}
		if ret != nvml.SUCCESS {
			err = cmp.Or(err, fmt.Errorf("open MIG device %d: %w", j, ret))
			continue
		}
		uuid, ret := ask(d, "nvmlDeviceGetUUID", at, part.GetUUID)
		if ret != nvml.SUCCESS {
			err = cmp.Or(err, fmt.Errorf("read UUID of MIG device %d: %w", j, ret))
			continue
		}
		parts = append(parts, device{Device: part, whole: whole, of: of, gpu: i, uuid: uuid, index: at, unavailable: unavailable})
	}
	if len(parts) == 0 && err == nil {
		err = faultError{FaultNoParts, NoParts}
	}
	return parts, err
}

// gone reports whether the GPU has disappeared, or cannot be used before a reset.
func gone(ret nvml.Return) bool {
	return ret == nvml.ERROR_GPU_IS_LOST || ret == nvml.ERROR_RESET_REQUIRED || ret == nvml.ERROR_GPU_NOT_FOUND
}

// sample sets the readings that the GPU offers. It fails only if the GPU is gone. If memory
// cannot be read, the previous values stay, because placement depends on them. The driver reports
// no utilization for a MIG device. Its temperature is that of the GPU. It has no power reading, as
// it shares the GPU's power with others.
func (d *driver) sample(v device, gpu *GPU) nvml.Return {
	lost := nvml.SUCCESS
	ok := func(ret nvml.Return) bool {
		if gone(ret) {
			lost = ret
		}
		return ret == nvml.SUCCESS
	}
	gpu.Utilization, gpu.Temperature, gpu.Power = Unread, Unread, Unread
	memory, ret := d.memory(v)
	if ret == nvml.ERROR_NOT_SUPPORTED && v.whole == nil { // a GB10 or a Jetson uses the machine's memory
		if shared, err := d.procs.memory(); err == nil {
			memory, ret, gpu.Unified = shared, nvml.SUCCESS, true
		}
	}
	if ok(ret) {
		gpu.Memory, gpu.Used, gpu.Reserved = int64(memory.Total), int64(memory.Used), int64(memory.Reserved)
		last := d.facts[v.uuid]
		last.Memory, last.Used, last.Reserved, last.Unified = gpu.Memory, gpu.Used, gpu.Reserved, gpu.Unified
		d.facts[v.uuid] = last
	}
	heat := v.Device
	if v.whole != nil {
		heat = v.whole
	} else {
		if rates, ret := ask(d, "nvmlDeviceGetUtilizationRates", v.index, v.GetUtilizationRates); ok(ret) {
			gpu.Utilization = int(rates.Gpu)
			gpu.Bursts = d.countBursts(v, gpu.Utilization)
		}
		if milliwatts, ret := ask(d, "nvmlDeviceGetPowerUsage", v.index, v.GetPowerUsage); ok(ret) {
			gpu.Power = int(milliwatts)
		}
	}
	degrees, ret := ask(d, "nvmlDeviceGetTemperature", v.index, func() (uint32, nvml.Return) { return heat.GetTemperature(nvml.TEMPERATURE_GPU) })
	if ok(ret) {
		gpu.Temperature = int(degrees)
	}
	gpu.Processes, gpu.HidesProcesses = d.processes(v, gpu.Utilization)
	if v.whole == nil {
		d.sampleSharing(v, gpu)
		d.attribute(v, gpu)
	}
	return lost
}

// memory returns the GPU's memory. The older function does not report the driver's reserve separately.
func (d *driver) memory(v device) (nvml.Memory_v2, nvml.Return) {
	if m, ret := ask(d, "nvmlDeviceGetMemoryInfo_v2", v.index, v.GetMemoryInfo_v2); ret == nvml.SUCCESS {
		return m, ret
	}
	m, ret := ask(d, "nvmlDeviceGetMemoryInfo", v.index, v.GetMemoryInfo)
	return nvml.Memory_v2{Total: m.Total, Used: m.Used}, ret
}
