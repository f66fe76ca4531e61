package gpu

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock"
)

func TestOnlyFatalXidsCloseAGPUAndOutliveTheChild(t *testing.T) {
	a, b := titan("GPU-a", 1, nvml.SUCCESS), titan("GPU-b", 2, nvml.SUCCESS)
	a.RegisterEventsFunc = func(uint64, nvml.EventSet) nvml.Return { return nvml.SUCCESS }
	b.RegisterEventsFunc = a.RegisterEventsFunc
	events := []nvml.EventData{{Device: a, EventData: 31}, {Device: b, EventData: 48}, {Device: b, EventData: 119}}
	for _, byPrograms := range []uint64{8, 11, 13, 25, 32, 43, 45, 68, 69, 109} {
		events = append(events, nvml.EventData{Device: a, EventData: byPrograms})
	}
	lib := host(a, b)
	lib.DeviceGetCountFunc = func() (int, nvml.Return) {
		if len(events) == 0 {
			return 0, nvml.ERROR_UNKNOWN // this ends the child
		}
		return 2, nvml.SUCCESS
	}
	lib.EventSetCreateFunc = func() (nvml.EventSet, nvml.Return) {
		return &mock.EventSet{WaitFunc: func(uint32) (e nvml.EventData, _ nvml.Return) {
			if len(events) == 0 {
				return e, nvml.ERROR_TIMEOUT
			}
			e, events = events[0], events[1:]
			return e, nvml.SUCCESS
		}}, nvml.SUCCESS
	}
	var out bytes.Buffer
	synctest.Test(t, func(t *testing.T) { watch(t.Context(), newDriver(lib, t.TempDir(), t.TempDir()), &out) })
	r := New(Config{})
	for line := range bytes.Lines(out.Bytes()) {
		r.take(line)
	}
	for _, next := range []string{twoGPUs, `{"cards":[{"uuid":"GPU-a"},{"uuid":"MIG-x","of":"GPU-b"}]}`} {
		r.take([]byte(next))
		if s := r.State(); s.Reason != "" || s.GPUs[0].Unavailable != "" || !strings.HasPrefix(s.GPUs[1].Unavailable, "Xid 48 ") || s.GPUs[1].Fault != FaultNeedsReset {
			t.Errorf("after %s: %+v", next, s)
		}
	}
	if r.take([]byte(`{"cards":[{"uuid":"GPU-a"}]}`)); !strings.HasPrefix(r.State().Reason, "Xid 48 ") || r.State().Fault != FaultNeedsReset {
		t.Errorf("without the GPU: %+v", r.State())
	}
}
