package gpu

import (
	"fmt"
	"os"
	"regexp"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// This file reads what NVIDIA's container toolkit compares with the requirements of an image.

// toolkitConfig is the toolkit's configuration file.
const toolkitConfig = "/etc/nvidia-container-runtime/config.toml"

// readVersions reads the version of the driver, and the newest version of CUDA that it supports.
func (d *driver) readVersions() {
	if v, ret := ask(d, "nvmlSystemGetDriverVersion", "", d.lib.SystemGetDriverVersion); ret == nvml.SUCCESS {
		d.version = v
	}
	if v, ret := ask(d, "nvmlSystemGetCudaDriverVersion", "", d.lib.SystemGetCudaDriverVersion); ret == nvml.SUCCESS {
		d.cuda = fmt.Sprintf("%d.%d", v/1000, v%1000/10)
	}
}

// brands has the names by which images mean NVML's brands. Cloud gaming has had several names, and
// is left out.
var brands = map[nvml.BrandType]string{
	nvml.BRAND_QUADRO: "quadro", nvml.BRAND_TESLA: "tesla", nvml.BRAND_NVS: "nvs", nvml.BRAND_GRID: "grid",
	nvml.BRAND_GEFORCE: "geforce", nvml.BRAND_TITAN: "titan", nvml.BRAND_NVIDIA_VAPPS: "vapps", nvml.BRAND_NVIDIA_VPC: "vpc",
	nvml.BRAND_NVIDIA_VCS: "vcs", nvml.BRAND_NVIDIA_VWS: "vws", nvml.BRAND_QUADRO_RTX: "quadrortx",
	nvml.BRAND_NVIDIA_RTX: "nvidiartx", nvml.BRAND_NVIDIA: "nvidia", nvml.BRAND_GEFORCE_RTX: "geforcertx", nvml.BRAND_TITAN_RTX: "titanrtx",
}

// describeKind sets the device's brand and compute capability, which are those of its whole GPU.
func (d *driver) describeKind(whole nvml.Device, gpu *GPU) {
	if brand, ret := ask(d, "nvmlDeviceGetBrand", gpu.Index, whole.GetBrand); ret == nvml.SUCCESS {
		gpu.Brand = brands[brand]
	}
	arch, ret := ask(d, "nvmlDeviceGetCudaComputeCapability", gpu.Index, func() (string, nvml.Return) {
		major, minor, ret := whole.GetCudaComputeCapability()
		return fmt.Sprintf("%d.%d", major, minor), ret
	})
	if ret == nvml.SUCCESS {
		gpu.Arch = arch
	}
}

// disableRequire matches the setting before the first table of the toolkit's configuration.
var disableRequire = regexp.MustCompile(`\A([ \t]*([^\[ \t\n].*)?\n)*?[ \t]*"?disable-require"?[ \t]*=[ \t]*true\b`)

// skipsRequirements reports whether the toolkit's configuration file switches its checks of images off.
func skipsRequirements(file string) bool {
	text, err := os.ReadFile(file)
	return err == nil && disableRequire.Match(text)
}
