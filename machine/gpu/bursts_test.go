package gpu

import (
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

func TestAKernelBetweenTwoReadingsCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var buffer []nvml.Sample
		var utilization uint32
		var fault nvml.Return
		v := titan("GPU-a", 1, nvml.SUCCESS)
		v.GetUtilizationRatesFunc = func() (nvml.Utilization, nvml.Return) { return nvml.Utilization{Gpu: utilization}, nvml.SUCCESS }
		v.GetSamplesFunc = func(_ nvml.SamplingType, seen uint64) (nvml.ValueType, []nvml.Sample, nvml.Return) {
			fresh := slices.DeleteFunc(slices.Clone(buffer), func(s nvml.Sample) bool { return s.TimeStamp <= seen })
			if len(fresh) == 0 && fault == nvml.SUCCESS {
				return 0, nil, nvml.ERROR_NOT_FOUND
			}
			return nvml.VALUE_TYPE_UNSIGNED_INT, fresh, fault
		}
		d := newDriver(host(v), "", "")
		for _, step := range []struct {
			what        string
			samples     []uint32
			utilization uint32
			fault       nvml.Return
			want        int
		}{
			{what: "no samples"},
			{what: "no kernel", samples: []uint32{0, 0}},
			{what: "a short kernel", samples: []uint32{0, 3, 0}, want: 1},
			{what: "it is still in the buffer", samples: []uint32{0}, want: 1},
			{what: "no new sample", want: 1},
			{what: "no buffer", fault: nvml.ERROR_NOT_SUPPORTED, want: 1},
			{what: "no buffer, and a long kernel", fault: nvml.ERROR_NOT_SUPPORTED, utilization: 80, want: 2},
		} {
			for _, percent := range step.samples {
				time.Sleep(200 * time.Millisecond)
				s := nvml.Sample{TimeStamp: uint64(time.Now().UnixMicro())}
				binary.NativeEndian.PutUint32(s.SampleValue[:], percent)
				buffer = append(buffer, s)
			}
			utilization, fault = step.utilization, step.fault
			if r, err := d.read(); err != nil || len(r.GPUs) != 1 || r.GPUs[0].Bursts != step.want || r.GPUs[0].Utilization != int(utilization) {
				t.Errorf("%s: got %+v, %v, want %d bursts", step.what, r, err, step.want)
			}
		}
	})
}

func TestUtilizationIsAProcessesOnlyIfTheDriverNamesOne(t *testing.T) {
	var samples []nvml.ProcessUtilizationSample
	v := titan("GPU-a", 1, nvml.SUCCESS)
	v.GetProcessUtilizationFunc = func(seen uint64) ([]nvml.ProcessUtilizationSample, nvml.Return) {
		return slices.DeleteFunc(slices.Clone(samples), func(s nvml.ProcessUtilizationSample) bool { return s.TimeStamp <= seen }), nvml.SUCCESS
	}
	d := newDriver(host(v), "", "")
	for i, step := range []struct {
		pid, percent uint32
		a, b         int
	}{{1, 30, 30, 0}, {2, 5, 0, 5}, {1, 0, 42, 42}, {99, 30, 42, 42}} {
		samples = append(samples, nvml.ProcessUtilizationSample{Pid: step.pid, SmUtil: step.percent, TimeStamp: uint64(i + 1)})
		gpu := GPU{Utilization: 42, Processes: []Process{{PID: 1, Container: "a"}, {PID: 2, Container: "b"}}}
		if d.attribute(device{Device: v}, &gpu); gpu.UtilizationOf("a") != step.a || gpu.UtilizationOf("b") != step.b {
			t.Errorf("%+v: got %+v", step, gpu)
		}
	}
}
