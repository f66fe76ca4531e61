package gpu

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock"
)

func TestADriverThatWasUpgradedAndNotLoadedClosesItsGPUs(t *testing.T) {
	lib := files(t, map[string]string{"libnvidia-ml.so.550.54.15": "", "libnvidia-ml.so.560.35.03": ""})
	install := func(version string) {
		link := filepath.Join(lib, "libnvidia-ml.so.1")
		if err := os.Remove(link); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
		if err := os.Symlink("libnvidia-ml.so."+version, link); err != nil {
			t.Fatal(err)
		}
	}
	proc := files(t, map[string]string{
		"self/maps": "00400000-00452000 r-xp 00000000 08:02 173521 /usr/bin/ddocker\n7ffd0000-7ffd1000 rw-p 00000000 00:00 0\n" +
			"7f1c0000-7f1c9000 r-xp 00000000 08:02 173522                     " + lib + "/libnvidia-ml.so.550.54.15 (deleted)\n",
	})
	d := newDriver(host(titan("GPU-a", 1, nvml.SUCCESS)), proc, "")
	for _, step := range []struct{ installed, want string }{
		{"550.54.15", ""},
		{"560.35.03", "the NVIDIA driver was upgraded to 560.35.03 while 550.54.15 is loaded: reboot the host, or reload the kernel module nvidia"},
		{"550.54.15", ""},
	} {
		install(step.installed)
		if r, err := d.read(); err != nil || len(r.GPUs) != 1 || r.GPUs[0].Unavailable != step.want || (r.GPUs[0].Fault == FaultUpgraded) != (step.want != "") {
			t.Errorf("with %s: found %+v, %v; want it closed for %q", step.installed, r, err, step.want)
		}
	}
}

func TestAChildWithoutADriverSaysWhatIsWrong(t *testing.T) {
	const missing = "the host has an NVIDIA GPU, but libnvidia-ml.so.1 of its driver is missing"
	gpu := map[string]string{"bus/pci/devices/0000:3b:00.0/vendor": "0x10de\n", "bus/pci/devices/0000:3b:00.0/class": "0x030200\n"}
	for _, c := range []struct {
		name      string
		init      nvml.Return
		proc, sys map[string]string
		want      string
	}{
		{"no GPU", nvml.ERROR_LIBRARY_NOT_FOUND, nil, nil, ""},
		{"one of another vendor", nvml.ERROR_LIBRARY_NOT_FOUND, nil, map[string]string{"bus/pci/devices/0000:00:02.0/vendor": "0x8086\n", "bus/pci/devices/0000:00:02.0/class": "0x030000\n"}, ""},
		{"a network card of NVIDIA's", nvml.ERROR_LIBRARY_NOT_FOUND, nil, map[string]string{"bus/pci/devices/0000:01:00.0/vendor": "0x10de\n", "bus/pci/devices/0000:01:00.0/class": "0x020000\n"}, ""},
		{"a GPU", nvml.ERROR_LIBRARY_NOT_FOUND, nil, gpu, missing},
		{"a loaded module", nvml.ERROR_LIBRARY_NOT_FOUND, map[string]string{"driver/nvidia/version": "NVRM version: 550.54.15\n"}, nil, missing},
		{"another module", nvml.ERROR_LIB_RM_VERSION_MISMATCH, nil, gpu, "the NVIDIA driver was upgraded while another version is loaded: reboot the host, or reload the kernel module nvidia"},
	} {
		var out bytes.Buffer
		lib := &mock.Interface{InitFunc: func() nvml.Return { return c.init }}
		err := watch(t.Context(), newDriver(lib, files(t, c.proc), files(t, c.sys)), &out)
		if said := reports(t, out.String())[0]; said.Error != c.want || said.Absent != (c.want == "") || (err != nil) == said.Absent {
			t.Errorf("%s: the child wrote %s and ended with %v, want %q", c.name, strings.TrimSpace(out.String()), err, c.want)
		}
	}
}
