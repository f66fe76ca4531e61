package gpu

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	// nvmlFile is the name by which programs load NVML. It links to a file whose name ends with the
	// version.
	nvmlFile = nvmlName + "1"
	nvmlName = "libnvidia-ml.so."
	// cure helps after the driver was upgraded while its kernel module was loaded.
	cure = "reboot the host, or reload the kernel module nvidia"
)

// outdated returns why new programs cannot use the GPUs, or "" if they can. After an upgrade of
// the driver without a reboot, this process still has the library that fits the loaded kernel
// module. A new program gets the new library, and the kernel module refuses it.
func (d *driver) outdated() string {
	d.library = cmp.Or(d.library, d.procs.mapped(nvmlName))
	now, err := filepath.EvalSymlinks(filepath.Join(filepath.Dir(d.library), nvmlFile))
	version := func(file string) string { return strings.TrimPrefix(filepath.Base(file), nvmlName) }
	if d.library == "" || err != nil || version(now) == version(d.library) {
		return ""
	}
	return fmt.Sprintf(Upgraded+" to %s while %s is loaded: %s", version(now), version(d.library), cure)
}

// mapped returns the file with this prefix that this process has loaded, or "" if there is none.
func (p *procs) mapped(prefix string) string {
	maps, err := os.ReadFile(filepath.Join(p.root, "self", "maps"))
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(maps)) {
		at := strings.Index(line, "/")
		if at < 0 {
			continue
		}
		file := strings.TrimSuffix(strings.TrimSpace(line[at:]), " (deleted)")
		if strings.HasPrefix(filepath.Base(file), prefix) {
			return file
		}
	}
	return ""
}

// hasGPU reports whether the machine has an NVIDIA GPU, with or without a driver.
func (d *driver) hasGPU() bool {
	if _, err := os.Stat(filepath.Join(d.procs.root, "driver", "nvidia")); err == nil {
		return true
	}
	return len(OnBus(d.sys)) > 0
}

// KernelAddress returns GPU.Bus as the kernel writes it: 0000:3b:00.0.
func KernelAddress(bus string) string {
	for strings.Index(bus, ":") > 4 && bus[0] == '0' {
		bus = bus[1:]
	}
	return strings.ToLower(bus)
}

// OnBus returns the directories of the NVIDIA GPUs on the PCI bus. Sys is "/sys".
func OnBus(sys string) (dirs []string) {
	const nvidia, display = "0x10de", "0x03"                                    // the vendor ID, and the first byte of the device class
	vendors, _ := filepath.Glob(filepath.Join(sys, "bus/pci/devices/*/vendor")) // fails only for a bad pattern
	for _, file := range vendors {
		vendor, _ := os.ReadFile(file)
		class, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "class"))
		if strings.TrimSpace(string(vendor)) == nvidia && strings.HasPrefix(string(class), display) {
			dirs = append(dirs, filepath.Dir(file))
		}
	}
	return dirs
}
