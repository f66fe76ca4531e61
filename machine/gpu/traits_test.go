package gpu

import (
	"path/filepath"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

func TestGPUsHaveWhatImagesAskFor(t *testing.T) {
	known, newer := titan("GPU-a", 1, nvml.SUCCESS), titan("GPU-b", 2, nvml.SUCCESS)
	known.GetBrandFunc = func() (nvml.BrandType, nvml.Return) { return nvml.BRAND_NVIDIA_RTX, nvml.SUCCESS }
	known.GetCudaComputeCapabilityFunc = func() (int, int, nvml.Return) { return 8, 6, nvml.SUCCESS }
	newer.GetBrandFunc = func() (nvml.BrandType, nvml.Return) { return 99, nvml.SUCCESS }
	gpus := look(t, host(known, newer), "", "").GPUs
	if g := gpus[0]; g.Brand != "nvidiartx" || g.Arch != "8.6" {
		t.Errorf("brand %q, compute capability %q", g.Brand, g.Arch)
	}
	if g := gpus[1]; g.Brand != "" || g.Arch != "" {
		t.Errorf("what is not known is reported as %q and %q", g.Brand, g.Arch)
	}
}

func TestTheToolkitsSettingAgainstRequirementsIsReported(t *testing.T) {
	for text, want := range map[string]bool{
		"disable-require = true": true,
		"#accept = [1]\r\n\r\n  disable-require=true # old drivers\r\n[nvidia-container-cli]\r\n": true,
		"disable-require = false\n":                        false,
		"#disable-require = true\n":                        false,
		"[nvidia-container-cli]\ndisable-require = true\n": false,
		"": false,
	} {
		d := newDriver(host(titan("GPU-a", 1, nvml.SUCCESS)), "", "")
		d.toolkit = filepath.Join(files(t, map[string]string{"config.toml": text}), "config.toml")
		if r, err := d.read(); err != nil || r.Unchecked != want {
			t.Errorf("%q: unchecked is %t: %v", text, r.Unchecked, err)
		}
	}
}
