package gpu

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock/server"
)

func TestADGXIsFoundWhole(t *testing.T) {
	sys := map[string]string{}
	for i := range 8 {
		sys[fmt.Sprintf("bus/pci/devices/0000:%02x:00.0/numa_node", 0x40+i)] = fmt.Sprintf("%d\n", i/4)
	}
	lib := dgx()
	r := look(t, lib, "", files(t, sys))
	if len(r.GPUs) != 8 || r.Driver != "550.54.15" || r.CUDA != "12.4" || r.Error != "" {
		t.Fatalf("found %+v", r)
	}
	for i, g := range r.GPUs {
		far := []int{NVLink, NVLink, NVLink, NVLink, NVLink, NVLink, NVLink, NVLink}
		far[i] = Self
		want := GPU{
			UUID: lib.Devices[i].(*server.Device).UUID, Index: fmt.Sprint(i), Model: "Mock NVIDIA A100-SXM4-40GB",
			Node: fmt.Sprint("/dev/nvidia", 7-i), Bus: busAt(0x40 + i), NUMA: i / 4, Far: far, Memory: 40 << 30, Utilization: 42, Bursts: 1, Temperature: 70, Power: 250_000,
		}
		if !reflect.DeepEqual(g, want) {
			t.Errorf("GPU %d is\n%+v, want\n%+v", i, g, want)
		}
	}
}

// A function that the mock does not set panics, as a missing symbol ends the process.
func TestAnOldDriverYieldsThePlainReadings(t *testing.T) {
	plain := func(uuid string) *mock.Device {
		return &mock.Device{
			GetUUIDFunc:        func() (string, nvml.Return) { return uuid, nvml.SUCCESS },
			GetNameFunc:        func() (string, nvml.Return) { return "TITAN Xp", nvml.SUCCESS },
			GetMemoryInfoFunc:  func() (nvml.Memory, nvml.Return) { return nvml.Memory{Total: 12 << 30, Used: 1}, nvml.SUCCESS },
			GetTemperatureFunc: func(nvml.TemperatureSensors) (uint32, nvml.Return) { return 70, nvml.SUCCESS },
		}
	}
	lib := onlyFunctions(host(plain("GPU-a"), plain("GPU-b")), "nvmlDeviceGetCount_v2", "nvmlDeviceGetHandleByIndex_v2", "nvmlDeviceGetUUID",
		"nvmlDeviceGetName", "nvmlDeviceGetMemoryInfo", "nvmlDeviceGetTemperature")
	want := GPU{
		UUID: "GPU-a", Index: "0", Model: "TITAN Xp", NUMA: Unread, Memory: 12 << 30, Used: 1,
		Utilization: Unread, Temperature: 70, Power: Unread, HidesProcesses: true,
	}
	if r := look(t, lib, "", ""); len(r.GPUs) != 2 || !reflect.DeepEqual(r.GPUs[0], want) || r.Error != "" || r.Driver+r.CUDA != "" {
		t.Errorf("found %+v, want %+v", r, want)
	}
}

func TestGPUsAreInTheOrderOfTheirIndex(t *testing.T) {
	var gpus []nvml.Device
	for i := range 12 {
		gpus = append(gpus, titan(fmt.Sprintf("GPU-%d", 99-i), i, nvml.SUCCESS))
	}
	for i, g := range look(t, host(gpus...), "", "").GPUs {
		if g.Index != fmt.Sprint(i) {
			t.Errorf("GPU %d has index %s", i, g.Index)
		}
	}
}

// cut puts a GPU into MIG mode, with MIG devices at some of its seven places.
func cut(whole *mock.Device, parts map[int]nvml.Device) {
	whole.GetMigModeFunc = func() (int, int, nvml.Return) { return nvml.DEVICE_MIG_ENABLE, nvml.DEVICE_MIG_ENABLE, nvml.SUCCESS }
	whole.GetMaxMigDeviceCountFunc = func() (int, nvml.Return) { return 7, nvml.SUCCESS }
	whole.GetMigDeviceHandleByIndexFunc = func(i int) (nvml.Device, nvml.Return) {
		if parts[i] == nil {
			return nil, nvml.ERROR_NOT_FOUND
		}
		return parts[i], nvml.SUCCESS
	}
}

// part returns a MIG device. It answers only the calls that real ones answer.
func part(uuid, name string, used uint64) *mock.Device {
	v := &mock.Device{
		GetUUIDFunc: func() (string, nvml.Return) { return uuid, nvml.SUCCESS },
		GetNameFunc: func() (string, nvml.Return) { return name, nvml.SUCCESS },
		GetAttributesFunc: func() (nvml.DeviceAttributes, nvml.Return) {
			return nvml.DeviceAttributes{GpuInstanceSliceCount: 1, ComputeInstanceSliceCount: 1, MemorySizeMB: 1500}, nvml.SUCCESS
		},
		GetMemoryInfo_v2Func: func() (nvml.Memory_v2, nvml.Return) {
			return nvml.Memory_v2{Total: 1500 << 20, Used: used}, nvml.SUCCESS
		},
	}
	running(v)
	return v
}

func TestMIGDevicesAreGPUsAndTheirGPUIsNone(t *testing.T) {
	whole := titan("GPU-b", 2, nvml.SUCCESS)
	busy := part("MIG-1", "NVIDIA TITAN Xp MIG 3g.6gb", 7<<20)
	running(busy, nvml.ProcessInfo{Pid: 9, UsedGpuMemory: 1 << 20})
	cut(whole, map[int]nvml.Device{0: busy, 2: part("MIG-2", "NVIDIA TITAN Xp", 0)})
	empty := titan("GPU-c", 3, nvml.SUCCESS)
	cut(empty, nil)
	proc := files(t, map[string]string{"9/status": "Name:\tpython\nUid:\t0\t0\t0\t0\n", "9/cgroup": "0::/user.slice\n"})
	r := look(t, host(titan("GPU-a", 1, nvml.SUCCESS), whole, empty), proc, "")
	if len(r.GPUs) != 3 || r.Error != "GPU 2: it is in MIG mode but has no MIG device" {
		t.Fatalf("found %+v", r)
	}
	want := []GPU{
		{
			UUID: "MIG-1", Index: "1:0", Model: "NVIDIA TITAN Xp MIG 3g.6gb", Profile: "3g.6gb", Of: "GPU-b", Bus: busAt(2), NUMA: Unread, Far: []int{Bridge, Self, Self},
			Memory: 1500 << 20, Used: 7 << 20, Utilization: Unread, Temperature: 70, Power: Unread,
			Processes: []Process{{PID: 9, User: "root", Command: "python", Memory: 1 << 20}},
		},
		{
			UUID: "MIG-2", Index: "1:2", Model: "NVIDIA TITAN Xp MIG 1g.2gb", Profile: "1g.2gb", Of: "GPU-b", Bus: busAt(2), NUMA: Unread, Far: []int{Bridge, Self, Self},
			Memory: 1500 << 20, Utilization: Unread, Temperature: 70, Power: Unread,
		},
	}
	if !reflect.DeepEqual(r.GPUs[1:], want) {
		t.Errorf("found\n%+v, want\n%+v", r.GPUs[1:], want)
	}
}

// If it is unknown whether a GPU is divided, it must not be shown as one device.
func TestAGPUWhoseMIGModeCannotBeReadIsLeftOut(t *testing.T) {
	for _, fails := range []nvml.Return{nvml.ERROR_TIMEOUT, nvml.ERROR_UNKNOWN, nvml.ERROR_NO_PERMISSION, nvml.ERROR_GPU_IS_LOST} {
		whole := titan("GPU-b", 2, nvml.SUCCESS)
		cut(whole, map[int]nvml.Device{0: part("MIG-1", "TITAN MIG 1g.5gb", 0)})
		whole.GetMigModeFunc = func() (int, int, nvml.Return) { return 0, 0, fails }
		r := look(t, host(titan("GPU-a", 1, nvml.SUCCESS), whole), "", "")
		if len(r.GPUs) != 1 || r.GPUs[0].UUID != "GPU-a" || !strings.HasPrefix(r.Error, "GPU 1: read MIG mode: ") {
			t.Errorf("%v: found %+v", fails, r)
		}
	}
}

func TestAGPUWhoseMIGModeIsToChangeIsUnavailable(t *testing.T) {
	for _, now := range []int{nvml.DEVICE_MIG_DISABLE, nvml.DEVICE_MIG_ENABLE} {
		whole := titan("GPU-a", 1, nvml.SUCCESS)
		cut(whole, map[int]nvml.Device{0: part("MIG-1", "TITAN MIG 1g.5gb", 0)})
		whole.GetMigModeFunc = func() (int, int, nvml.Return) { return now, 1 - now, nvml.SUCCESS }
		r := look(t, host(whole, titan("GPU-b", 2, nvml.SUCCESS)), "", "")
		const want = `its MIG mode changes when the GPU is reset: run "nvidia-smi --gpu-reset -i 0", or reboot the host`
		if len(r.GPUs) != 2 || r.GPUs[0].Unavailable != want || r.GPUs[1].Unavailable != "" {
			t.Errorf("in mode %d: found %+v", now, r)
		}
	}
}

func TestAProfileIsNamedByItsSlicesAndMemory(t *testing.T) {
	const a100, a100b = 40537 << 20, 81251 << 20
	for want, c := range map[string]struct {
		of, with uint32
		mb       uint64
		total    uint64
	}{
		"1g.5gb":     {1, 1, 4864, a100},
		"1g.10gb":    {1, 1, 9856, a100b},
		"2g.10gb":    {2, 2, 9856, a100},
		"3g.20gb":    {3, 3, 19968, a100},
		"3g.40gb":    {3, 3, 40192, a100b},
		"1c.3g.20gb": {3, 1, 19968, a100},
		"7g.80gb":    {7, 7, 80896, a100b},
	} {
		got := profileOf(nvml.DeviceAttributes{GpuInstanceSliceCount: c.of, ComputeInstanceSliceCount: c.with, MemorySizeMB: c.mb}, c.total)
		if got != want {
			t.Errorf("profile is %s, want %s", got, want)
		}
	}
}

func TestALostGPUIsLeftOutAndTheOthersStay(t *testing.T) {
	a, b, c := titan("GPU-a", 1, nvml.SUCCESS), titan("GPU-b", 2, nvml.SUCCESS), titan("GPU-c", 3, nvml.SUCCESS)
	linkTo(a, 3)
	gpus := []nvml.Device{a, b, c}
	d := newDriver(host(gpus...), "", "")
	expect := func(when, uuids, fault string, far ...int) {
		t.Helper()
		r, err := d.read()
		var found []string
		for _, g := range r.GPUs {
			found = append(found, g.UUID)
		}
		if strings.Join(found, " ") != uuids || r.Error != fault || err != nil || !reflect.DeepEqual(r.GPUs[0].Far, far) {
			t.Errorf("%s: found %v far %v, %q, %v", when, found, r.GPUs[0].Far, r.Error, err)
		}
	}
	expect("all there", "GPU-a GPU-b GPU-c", "", Self, Bridge, NVLink)
	b.GetUtilizationRatesFunc = func() (nvml.Utilization, nvml.Return) { return nvml.Utilization{}, nvml.ERROR_GPU_IS_LOST }
	expect("lost while it is read", "GPU-a GPU-c", "GPU 1: ERROR_GPU_IS_LOST", Self, NVLink)
	gpus[1] = nil
	expect("lost before", "GPU-a GPU-c", "GPU 1: open: ERROR_GPU_IS_LOST", Self, NVLink)
	gpus[0], gpus[1] = b, nil
	b.GetUtilizationRatesFunc = c.GetUtilizationRatesFunc
	b.GetNameFunc = func() (string, nvml.Return) { return "", nvml.ERROR_UNKNOWN }
	expect("two of three", "GPU-c", "GPU 1: open: ERROR_GPU_IS_LOST; GPU 0: its model cannot be read")
	b.GetNameFunc = c.GetNameFunc
	expect("named at last", "GPU-b GPU-c", "GPU 1: open: ERROR_GPU_IS_LOST", Self, Bridge)
}

func TestWhatDoesNotChangeIsReadOnce(t *testing.T) {
	whole := titan("GPU-b", 2, nvml.SUCCESS)
	parts := map[int]nvml.Device{0: part("MIG-1", "TITAN MIG 1g.5gb", 0)}
	cut(whole, parts)
	a := titan("GPU-a", 1, nvml.SUCCESS)
	d := newDriver(host(a, whole), "", "")
	expect := func(when string, described, sampled int) {
		t.Helper()
		if _, err := d.read(); err != nil {
			t.Fatal(err)
		}
		if n, m := len(a.GetNameCalls()), len(a.GetPowerUsageCalls()); n != described || m != sampled {
			t.Errorf("%s: described %d times, read %d times; want %d and %d", when, n, m, described, sampled)
		}
	}
	expect("first", 1, 1)
	expect("second", 1, 2)
	parts[3] = part("MIG-2", "TITAN MIG 1g.5gb", 0)
	expect("with another MIG device", 2, 3)
	expect("after that", 2, 4)
}

func TestAReadingOfMemoryThatFailsChangesNothing(t *testing.T) {
	a := titan("GPU-a", 1, nvml.SUCCESS)
	d := newDriver(host(a), "", "")
	before, err := d.read()
	a.GetMemoryInfo_v2Func = func() (nvml.Memory_v2, nvml.Return) { return nvml.Memory_v2{}, nvml.ERROR_UNKNOWN }
	a.GetMemoryInfoFunc = func() (nvml.Memory, nvml.Return) { return nvml.Memory{}, nvml.ERROR_UNKNOWN }
	after, _ := d.read()
	if g := after.GPUs[0]; err != nil || before.GPUs[0].Memory != 12<<30 || g.Memory != 12<<30 || g.Used != 3<<30 {
		t.Errorf("before %+v, after %+v, %v", before.GPUs, after.GPUs, err)
	}
}

func TestAGPUWithoutMemoryOfItsOwnHasTheMachines(t *testing.T) {
	proc := files(t, map[string]string{"meminfo": "MemTotal:       127600748 kB\nMemFree:        1024 kB\nMemAvailable:   118566368 kB\n"})
	for fails, want := range map[nvml.Return]int64{nvml.ERROR_NOT_SUPPORTED: 127600748 << 10, nvml.ERROR_UNKNOWN: 0} {
		gpu := titan("GPU-a", 1, fails)
		gpu.GetMemoryInfo_v2Func = func() (nvml.Memory_v2, nvml.Return) { return nvml.Memory_v2{}, fails }
		if g := look(t, host(gpu), proc, "").GPUs[0]; g.Memory != want || want > 0 && g.Used != (127600748-118566368)<<10 {
			t.Errorf("%v: the memory is %d, of which %d are used, want %d", fails, g.Memory, g.Used, want)
		}
	}
}

func TestDistancesAreThoseOfTheTopology(t *testing.T) {
	levels := map[int]nvml.GpuTopologyLevel{2: nvml.TOPOLOGY_SINGLE, 3: nvml.TOPOLOGY_MULTIPLE, 4: nvml.TOPOLOGY_HOSTBRIDGE, 5: nvml.TOPOLOGY_NODE, 6: nvml.TOPOLOGY_SYSTEM, 7: nvml.TOPOLOGY_INTERNAL}
	gpus := make([]nvml.Device, 9)
	for i := range gpus {
		v := titan(fmt.Sprintf("GPU-%d", i), i, nvml.SUCCESS)
		v.GetTopologyCommonAncestorFunc = func(other nvml.Device) (nvml.GpuTopologyLevel, nvml.Return) {
			if level, told := levels[i]; told && other == gpus[0] {
				return level, nvml.SUCCESS
			}
			return 0, nvml.ERROR_UNKNOWN
		}
		gpus[i] = v
	}
	linkTo(gpus[1].(*mock.Device), 0, 0, 0xc4) // linked to each other, and to a switch that no other GPU has
	linkTo(gpus[8].(*mock.Device), 1)          // has a neighbour in common, but that is not a switch
	far := look(t, host(gpus...), "", "").GPUs[0].Far
	if want := []int{Self, NVLink, Switch, Switches, Bridge, Node, System, Switch, System}; !reflect.DeepEqual(far, want) {
		t.Errorf("the first GPU is far %v, want %v", far, want)
	}
}

func TestTheNUMANodeIsTheKernelsOrElseTheDrivers(t *testing.T) {
	for _, c := range []struct {
		name, kernel string
		driver       []uint
		want         int
	}{
		{"the kernel's", "1\n", []uint{1}, 1},
		{"the driver's", "-1\n", []uint{0, 2}, 65},
		{"several", "-1\n", []uint{3}, Unread},
		{"several, far apart", "-1\n", []uint{1, 1}, Unread},
		{"nobody's", "", nil, Unread},
	} {
		gpu := titan("GPU-a", 0x3b, nvml.SUCCESS)
		if c.driver != nil {
			gpu.GetMemoryAffinityFunc = func(int, nvml.AffinityScope) ([]uint, nvml.Return) { return c.driver, nvml.SUCCESS }
		}
		sys := files(t, map[string]string{"bus/pci/devices/0000:3b:00.0/numa_node": c.kernel})
		if got := look(t, host(gpu), "", sys).GPUs[0].NUMA; got != c.want {
			t.Errorf("%s: node %d, want %d", c.name, got, c.want)
		}
	}
}

func TestAProcessOfAnotherNamespaceIsKnownToBeMissing(t *testing.T) {
	idle, busy := titan("GPU-a", 0, nvml.SUCCESS), titan("GPU-b", 1, nvml.SUCCESS)
	running(busy, nvml.ProcessInfo{Pid: 9})
	if r := look(t, host(idle, busy), t.TempDir(), ""); r.GPUs[0].HidesProcesses || !r.GPUs[1].HidesProcesses {
		t.Errorf("found %+v", r)
	}
}
