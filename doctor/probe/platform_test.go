package probe

import (
	"testing"

	"ddocker/machine/gpu"
)

func TestMachinesThatCannotGiveSingleGPUsAreRecognized(t *testing.T) {
	for _, c := range []struct{ model, file, want string }{
		{"NVIDIA GeForce RTX 4090", "/dev/dxg", "WSL"},
		{"", "/usr/lib/wsl/lib/libcuda.so.1", "WSL"},
		{"Orin (nvgpu)", "", "Jetson"},
		{"", "/etc/nv_tegra_release", "Jetson"},
		{"NVIDIA GB10", "/etc/nv_tegra_release", ""},
		{"", "/dev/dxg", ""}, // without NVIDIA's driver
	} {
		var gpus []gpu.GPU
		if c.model != "" {
			gpus = []gpu.GPU{{Model: c.model}}
		}
		if got := unsupported(gpus, func(path string) bool { return path == c.file }); got != c.want {
			t.Errorf("%q with %q is %q, want %q", c.model, c.file, got, c.want)
		}
	}
}
