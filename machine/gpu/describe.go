package gpu

import (
	"fmt"
	"math"
	"math/bits"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// describe reads the properties of the devices that do not change. N is the number of GPUs.
func (d *driver) describe(devices []device, n int) {
	d.facts = map[string]GPU{}
	gpus := make([]peer, n)
	for _, v := range devices {
		model, ret := ask(d, "nvmlDeviceGetName", v.index, v.GetName)
		if ret != nvml.SUCCESS {
			continue
		}
		gpu := GPU{UUID: v.uuid, Index: v.index, Model: model, Of: v.of, NUMA: Unread}
		whole := v.Device
		if v.whole != nil {
			whole = v.whole
			d.describePart(v, &gpu)
		} else if minor, ret := ask(d, "nvmlDeviceGetMinorNumber", v.index, v.GetMinorNumber); ret == nvml.SUCCESS {
			gpu.Node = fmt.Sprint("/dev/nvidia", minor)
		}
		if gpus[v.gpu].device == nil {
			gpus[v.gpu] = peer{device: whole, bus: d.bus(whole, v.index), links: d.links(whole, v.index)}
		}
		gpu.Numbers = d.numbers(v, whole)
		d.describeKind(whole, &gpu)
		gpu.Bus = gpus[v.gpu].bus
		gpu.NUMA = d.numa(whole, gpu.Bus, v.index)
		node, ret := ask(d, "nvmlDeviceGetNumaNodeId", v.index, whole.GetNumaNodeId)
		gpu.KernelManaged = ret == nvml.SUCCESS && int32(node) > 0 // node 0 is a CPU's, and -1 is none
		d.facts[v.uuid] = gpu
	}
	d.far = d.measure(gpus)
}

// describePart sets a MIG device's profile, and adds it to the model. With new drivers the model
// already has it: "NVIDIA A100-SXM4-40GB MIG 3g.20gb".
func (d *driver) describePart(v device, gpu *GPU) {
	const mark = " MIG "
	if _, profile, found := strings.Cut(gpu.Model, mark); found {
		gpu.Profile = profile
		return
	}
	attributes, ret := ask(d, "nvmlDeviceGetAttributes", v.index, v.GetAttributes)
	memory, of := d.memory(device{Device: v.whole, index: v.index})
	if ret != nvml.SUCCESS || of != nvml.SUCCESS || memory.Total == 0 {
		return
	}
	gpu.Profile = profileOf(attributes, memory.Total)
	gpu.Model += mark + gpu.Profile
}

// profileOf returns the name of a MIG profile: the number of GPU slices and the memory, rounded to
// eighths of the GPU's. If there are fewer compute slices, their number comes first.
func profileOf(a nvml.DeviceAttributes, total uint64) string {
	const gb = 1 << 30
	eighths := math.Ceil(float64(a.MemorySizeMB<<20) / float64(total) * 8)
	memory := int(math.Round(eighths / 8 * math.Ceil(float64(total)/gb)))
	name := fmt.Sprintf("%dg.%dgb", a.GpuInstanceSliceCount, memory)
	if a.ComputeInstanceSliceCount != a.GpuInstanceSliceCount {
		name = fmt.Sprintf("%dc.%s", a.ComputeInstanceSliceCount, name)
	}
	return name
}

// bus returns the GPU's PCI address, or "" if it is unknown.
func (d *driver) bus(gpu nvml.Device, index string) string {
	pci, ret := ask(d, "nvmlDeviceGetPciInfo", index, gpu.GetPciInfo)
	if ret != nvml.SUCCESS {
		return ""
	}
	return address(pci)
}

// address returns a PCI address as text. Old drivers have only the short form.
func address(pci nvml.PciInfo) string {
	if long := text(pci.BusId[:]); long != "" {
		return long
	}
	return text(pci.BusIdLegacy[:])
}

func text(c []int8) string {
	var b strings.Builder
	for _, char := range c {
		if char == 0 {
			break
		}
		b.WriteByte(byte(char))
	}
	return b.String()
}

// numa returns the NUMA node of the GPU at a PCI address, from the kernel or else from the driver.
// It returns Unread if neither knows.
func (d *driver) numa(gpu nvml.Device, bus, index string) int {
	if bus != "" {
		path := filepath.Join(d.sys, "bus/pci/devices", KernelAddress(bus), "numa_node")
		content, err := os.ReadFile(path)
		if n, bad := strconv.Atoi(strings.TrimSpace(string(content))); err == nil && bad == nil && n >= 0 {
			return n
		}
	}
	const mostNodes = 1024 // the limit of Linux
	words, ret := ask(d, "nvmlDeviceGetMemoryAffinity", index, func() ([]uint, nvml.Return) {
		return gpu.GetMemoryAffinity(mostNodes, nvml.AFFINITY_SCOPE_NODE)
	})
	only := Unread
	for i, word := range words {
		if word == 0 {
			continue
		}
		if only != Unread || bits.OnesCount(word) > 1 {
			return Unread // several nodes are equally near
		}
		only = i*bits.UintSize + bits.TrailingZeros(word)
	}
	if ret != nvml.SUCCESS {
		return Unread
	}
	return only
}
