package gpu

import (
	"encoding/binary"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// bursts is what the child remembers about the kernels of a GPU.
type bursts struct {
	count  int    // see [GPU]
	newest uint64 // the time of the last sample that was seen, in µs of the wall clock
	// newestOfProcess is the same for the samples of processes.
	newestOfProcess uint64
}

// countBursts returns [GPU.Bursts] of a whole GPU that has this utilization now. A utilization covers a second at most.
// The driver's buffer of samples covers the time between two readings, too. If the driver has no such buffer, or no
// new sample, only the utilization counts.
func (d *driver) countBursts(v device, utilization int) int {
	b := d.bursts[v.uuid]
	if b.newest > uint64(time.Now().UnixMicro()) { // the clock was set back, and would hide all new samples
		b.newest = 0
	}
	samples, ret := ask(d, "nvmlDeviceGetSamples", v.index, func() ([]nvml.Sample, nvml.Return) {
		_, samples, ret := v.GetSamples(nvml.GPU_UTILIZATION_SAMPLES, b.newest)
		return samples, ret
	})
	ran, seen := utilization > 0, b.newest
	for _, s := range samples {
		if ret == nvml.SUCCESS && s.TimeStamp > seen {
			ran = ran || binary.NativeEndian.Uint32(s.SampleValue[:]) > 0 // utilization is always an unsigned int
			b.newest = max(b.newest, s.TimeStamp)
		}
	}
	if ran {
		b.count++
	}
	d.bursts[v.uuid] = b
	return b.count
}
