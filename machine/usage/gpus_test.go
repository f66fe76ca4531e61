package usage

import (
	"testing"
	"time"

	"ddocker/machine/gpu"
)

func TestAGPUCountsAsActiveWhileItsUtilizationIsUnknown(t *testing.T) {
	w := gpuWatch{gpus: map[string]*gpuPast{}}
	began := time.Now()
	for second, utilization := range []int{0, gpu.Unread, gpu.Unread, 0, 0} {
		reading := []gpu.GPU{{UUID: "GPU-1", Utilization: utilization}}
		w.note(reading, reading, began.Add(time.Duration(second)*time.Second))
	}

	if last := w.gpus["GPU-1"].active.Sub(began); last != 2*time.Second {
		t.Errorf("it was last active after %v, want 2s", last)
	}
}
