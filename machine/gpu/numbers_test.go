package gpu

import (
	"slices"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock"
)

func TestAGPUTellsTheDevicesThatItIsUsedBy(t *testing.T) {
	const rest = "\nBlock devices:\n  8 nvidia\n"
	at := func(minor int) *mock.Device {
		v := titan("GPU", minor, nvml.SUCCESS)
		v.GetMinorNumberFunc = func() (int, nvml.Return) { return minor, nvml.SUCCESS }
		return v
	}
	whole, cutUp := at(3), at(1)
	slice := part("MIG-1", "NVIDIA A100 MIG 3g.20gb", 0)
	slice.GetGpuInstanceIdFunc = func() (int, nvml.Return) { return 2, nvml.SUCCESS }
	slice.GetComputeInstanceIdFunc = func() (int, nvml.Return) { return 0, nvml.SUCCESS }
	cut(cutUp, map[int]nvml.Device{0: slice})
	const rights = "driver/nvidia/capabilities/gpu1/mig/gi2/"
	for _, c := range []struct {
		name  string
		gpu   *mock.Device
		files map[string]string
		want  []string
	}{
		{"a GPU", whole, map[string]string{"devices": "Character devices:\n  1 mem\n195 nvidia\n511 nvidia-uvm" + rest}, []string{"195:3", "195:254", "195:255", "511:0", "511:1"}},
		{"of an older driver", whole, map[string]string{"devices": "Character devices:\n195 nvidia-frontend\n510 nvidia-uvm" + rest}, []string{"195:3", "195:254", "195:255", "510:0", "510:1"}},
		{"a MIG device", cutUp, map[string]string{
			"devices":             "Character devices:\n195 nvidia\n508 nvidia-caps\n511 nvidia-uvm" + rest,
			rights + "access":     "DeviceFileMinor: 21\nDeviceFileMode: 292\n",
			rights + "ci0/access": "DeviceFileMinor: 22\nDeviceFileMode: 292\n",
		}, []string{"195:1", "195:254", "195:255", "511:0", "511:1", "508:21", "508:22"}},
		{"before anything has computed", whole, map[string]string{"devices": "Character devices:\n195 nvidia" + rest}, []string{"195:3", "195:254", "195:255"}},
		{"without a driver's files", whole, nil, nil},
	} {
		if got := look(t, host(c.gpu), files(t, c.files), "").GPUs[0].Numbers; !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
