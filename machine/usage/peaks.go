package usage

import (
	"context"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
)

// peakWatch has the peaks and the work of one run of a job's member. It is only in memory, so the GPUs' peak and the work begin
// again when the agent restarts during a run, or the member moves.
type peakWatch struct {
	ledger.Peak
	work     workWatch
	followed bool // a goroutine reads its memory
	starved  bool // the kernel has killed one of its processes
}

// Peak returns the peaks of a job's member that has its place on this host, in its present or last run. They are zero for
// other containers.
func (w *watch) Peak(container string) ledger.Peak {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h := w.holders[container]; h != nil && h.peak != nil {
		return h.peak.Peak
	}
	return ledger.Peak{}
}

// IsStarved reports whether the kernel has killed a process for memory in the run that [watch.Peak] describes.
func (w *watch) IsStarved(container string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.holders[container]
	return h != nil && h.peak != nil && h.peak.starved
}

// followMemory raises a peak until the run or ctx ends. The caller must hold mu.
func (w *watch) followMemory(ctx context.Context, run *engine.Run, peak *peakWatch) {
	if peak == nil || peak.followed {
		return
	}
	peak.followed = true
	w.helpers.Go(func() {
		w.engine.FollowMemory(ctx, run, func(bytes int64, starved bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			peak.Memory = max(peak.Memory, bytes)
			peak.starved = peak.starved || starved
		})

		// The control group is about to go, with the CPU time since the last look.
		if used, err := w.engine.CPUTime(run); err == nil {
			w.mu.Lock()
			defer w.mu.Unlock()
			peak.work.cpu = max(peak.work.cpu, used)
		}
	})
}

// sumGPUMemory returns the bytes that a container uses on the GPUs that it holds. If the driver does not count by
// process, a GPU counts as a whole, unless it is shared or has a process of another container: the reading may be older
// than the run.
func sumGPUMemory(container string, t tenure, gpus []gpu.GPU) (sum int64) {
	for _, g := range gpus {
		if !slices.Contains(t.gpus, g.UUID) {
			continue
		}
		own, _ := g.MemoryOf(container)
		hasOthers := slices.ContainsFunc(g.Processes, func(p gpu.Process) bool { return p.Container != "" && p.Container != container })
		if own == 0 && !hasOthers && !t.shares {
			own = max(g.Used, 0)
		}
		sum += own
	}
	return sum
}
