package gpu

import (
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

func TestARecordingHasValuesAndReturnCodes(t *testing.T) {
	var out strings.Builder
	d := newDriver(host(titan("GPU-a", 1, nvml.SUCCESS), titan("GPU-b", 2, nvml.ERROR_NOT_SUPPORTED)), "", "")
	if err := recordReading(t.Context(), d, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`{"Function":"nvmlInit","Code":0}`,
		`{"Function":"nvmlDeviceGetHandleByIndex","GPU":"0","Code":0}`,
		`{"Function":"nvmlDeviceGetPowerUsage","GPU":"0","Code":0,"Value":"250000"}`,
		`{"Function":"nvmlDeviceGetPowerUsage","GPU":"1","Code":3}`,
	} {
		if !strings.Contains(out.String(), want+"\n") {
			t.Errorf("%s is missing in:\n%s", want, &out)
		}
	}
}
