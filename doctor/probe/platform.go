package probe

import (
	"context"
	"slices"
	"strings"

	"ddocker/doctor"
	"ddocker/machine/gpu"
)

// platform finds out whether the machine has GPUs that cannot be given one by one.
func platform(gpus []gpu.GPU) part {
	return func(context.Context) (func(*doctor.Facts), error) {
		return func(f *doctor.Facts) { f.Unsupported = unsupported(gpus, exists) }, nil
	}
}

// unsupported returns the name of such a machine, or "". Has reports whether a file exists.
func unsupported(gpus []gpu.GPU, has func(path string) bool) string {
	named := func(word string) bool {
		return slices.ContainsFunc(gpus, func(g gpu.GPU) bool { return strings.Contains(g.Model, word) })
	}
	switch {
	case has("/dev/dxg") && len(gpus) > 0, has("/usr/lib/wsl/lib/libcuda.so.1"):
		return "WSL"
	case named("(nvgpu)"), named("Thor"), has("/etc/nv_tegra_release") && len(gpus) == 0:
		return "Jetson"
	}
	return ""
}
