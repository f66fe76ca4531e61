package gpu

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock"
)

func TestTheKindOfAFaultReachesTheReader(t *testing.T) {
	loaded := files(t, map[string]string{"driver/nvidia/version": "NVRM version: 550.54.15\n"})
	for ret, want := range map[nvml.Return]Fault{
		nvml.ERROR_LIBRARY_NOT_FOUND:       FaultNoLibrary,
		nvml.ERROR_DRIVER_NOT_LOADED:       FaultNotLoaded,
		nvml.ERROR_LIB_RM_VERSION_MISMATCH: FaultUpgraded,
		nvml.ERROR_RESET_REQUIRED:          FaultNeedsReset,
		nvml.ERROR_UNKNOWN:                 "",
	} {
		var out bytes.Buffer
		synctest.Test(t, func(t *testing.T) {
			watch(t.Context(), newDriver(&mock.Interface{InitFunc: func() nvml.Return { return ret }}, loaded, ""), &out)
		})
		if _, err := New(Config{}).take(out.Bytes()); err == nil || faultOf(err) != want {
			t.Errorf("%v: got the fault %q of %v, want %q", ret, faultOf(err), err, want)
		}
	}
}

func TestALostGPUOutweighsOtherFaults(t *testing.T) {
	empty := titan("GPU-b", 2, nvml.SUCCESS)
	cut(empty, nil)
	if r := look(t, host(empty), t.TempDir(), ""); r.Fault != FaultNoParts {
		t.Errorf("got %+v", r)
	}
	if r := look(t, host(nil, empty), t.TempDir(), ""); r.Fault != FaultNeedsReset {
		t.Errorf("got %+v", r)
	}
}
