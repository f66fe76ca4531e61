package gpu

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// numbers returns the device numbers that a program needs for a GPU, as far as they are known: those of
// the GPU, of the driver, and for a MIG device of its access rights. It notes their files in d.files.
func (d *driver) numbers(v device, whole nvml.Device) (list []string) {
	gpus := cmp.Or(d.majors["nvidia"], d.majors["nvidia-frontend"])
	if gpus == "" {
		return nil
	}
	minor, ret := ask(d, "nvmlDeviceGetMinorNumber", v.index, whole.GetMinorNumber)
	if ret != nvml.SUCCESS {
		return nil
	}
	add := func(major, minor, file string) {
		if major != "" {
			list, d.files[major+":"+minor] = append(list, major+":"+minor), file
		}
	}
	add(gpus, strconv.Itoa(minor), fmt.Sprint("nvidia", minor))
	add(gpus, "254", "nvidia-modeset")
	add(gpus, "255", "nvidiactl")
	add(d.majors[uvmModule], "0", uvmModule)
	add(d.majors[uvmModule], "1", uvmModule+"-tools")
	if caps := d.majors["nvidia-caps"]; v.whole != nil && caps != "" {
		for _, right := range d.rights(v, minor) {
			add(caps, right, "nvidia-caps/nvidia-cap"+right)
		}
	}
	return list
}

// rights returns the minor numbers of the device files that give access to a MIG device.
func (d *driver) rights(v device, gpu int) (list []string) {
	part, ret := ask(d, "nvmlDeviceGetGpuInstanceId", v.index, v.GetGpuInstanceId)
	compute, ret2 := ask(d, "nvmlDeviceGetComputeInstanceId", v.index, v.GetComputeInstanceId)
	if ret != nvml.SUCCESS || ret2 != nvml.SUCCESS {
		return nil
	}
	dir := filepath.Join(d.procs.root, fmt.Sprintf("driver/nvidia/capabilities/gpu%d/mig/gi%d", gpu, part))
	for _, file := range []string{"access", fmt.Sprintf("ci%d/access", compute)} {
		text, _ := os.ReadFile(filepath.Join(dir, file)) // no such file: the driver is older than MIG
		if _, rest, found := strings.Cut(string(text), "DeviceFileMinor:"); found {
			if words := strings.Fields(rest); len(words) > 0 {
				list = append(list, words[0])
			}
		}
	}
	return list
}

// majors returns the major numbers of character devices, by driver.
func majors(file string) map[string]string {
	found := map[string]string{}
	text, _ := os.ReadFile(file) // no such file: the numbers are unknown
	characters, _, _ := strings.Cut(string(text), "Block devices:")
	for line := range strings.Lines(characters) {
		if words := strings.Fields(line); len(words) == 2 {
			if _, err := strconv.Atoi(words[0]); err == nil {
				found[words[1]] = words[0]
			}
		}
	}
	return found
}
