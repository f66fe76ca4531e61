package gpu

import (
	"cmp"
	"context"
	"encoding/json"
	"io"

	"github.com/NVIDIA/go-nvml/pkg/nvml"

	"ddocker/protocol"
)

// RecordCommand is the hidden command that runs [Record].
const RecordCommand = "nvml-record"

// Record takes one reading, and writes each answer of NVML as a line with a [protocol.NVMLAnswer]. It loads no module and
// makes no device file. Like [Child], it needs a process of its own.
func Record(ctx context.Context, w io.Writer) error {
	return recordReading(ctx, newDriver(nvml.New(), "/proc", "/sys"), w)
}

func recordReading(ctx context.Context, d *driver, w io.Writer) error {
	d.recording = json.NewEncoder(w)
	fault, err := await(ctx, d, json.NewEncoder(io.Discard), func() error {
		ret := d.start()
		d.record("nvmlInit", "", nil, ret)
		if ret != nvml.SUCCESS {
			return nil // the code says why
		}
		_, err := d.read()
		return err
	})
	return cmp.Or(err, fault)
}

// record writes an answer at once, because the next call may end the process.
func (d *driver) record(function, gpu string, value any, ret nvml.Return) {
	switch v := value.(type) {
	case nvml.Device, nvml.EventSet: // a handle means nothing outside this process
		value = nil
	case nvml.PciInfo:
		value = address(v)
	}
	answer := protocol.NVMLAnswer{Function: function, GPU: gpu, Code: int(ret)}
	if text, err := json.Marshal(value); err == nil && value != nil && ret == nvml.SUCCESS {
		answer.Value = string(text)
	}
	d.recording.Encode(answer) // fails only if the reader is gone
}
