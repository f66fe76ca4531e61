package usage

import (
	"maps"
	"math"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

const (
	// recentMinutes is how many minutes a verdict is about, with the present one.
	recentMinutes = 10
	// minMeasured is how long a GPU must have been read for a figure. A single reading covers a second at most.
	minMeasured = 10 * time.Second
	// threadsEvery is how often the threads of a member are read, while its GPUs work too little.
	threadsEvery = 10 * time.Second
	// idleMemory is more than a driver uses of a GPU without processes, and less than any program that has opened it.
	idleMemory = 32 << 20
)

// workSums is what a member has done in some time.
type workSums struct {
	lasted  time.Duration
	gpus    []gpuSums // in the order of its grant
	threads ThreadSums
}

type gpuSums struct{ worked, measured time.Duration }

func (s *workSums) add(other *workSums) {
	if s.gpus == nil {
		s.gpus = make([]gpuSums, len(other.gpus))
	}
	for i, g := range other.gpus {
		s.gpus[i].worked += g.worked
		s.gpus[i].measured += g.measured
	}
	s.lasted += other.lasted
	s.threads.Add(other.threads)
}

func (s *workSums) ratios() (ratios protocol.WorkedRatios) {
	for _, g := range s.gpus {
		var ratio *float64
		if g.measured >= minMeasured {
			ratio = new(round(float64(g.worked) / float64(g.measured)))
		}
		ratios = append(ratios, ratio)
	}
	return ratios
}

func round(x float64) float64 { return math.Round(1000*x) / 1000 }

// verdict is a limit, and how many cores the threads have wanted under it.
type verdict struct {
	limit  protocol.Limit
	wanted float64
	lasted time.Duration
}

// workWatch follows how much the GPUs of one run of a member work, and what holds them back.
type workWatch struct {
	cpu     time.Duration // of the whole run
	whole   workSums
	minutes []workSums // the recent ones, oldest first
	looked  time.Time

	// unused has the Bursts of each GPU that has surely had no process since the start, by UUID. It is -1 before the first look.
	unused map[string]int
	// settled is when the readings begin to be about this run, and not about the last holder of its GPUs.
	settled  time.Time
	computed time.Duration // for how long its CPU was not idle

	threads     map[int]engine.Thread // as of threadsRead, when the run had used threadsCPU
	threadsRead time.Time
	threadsCPU  time.Duration
	isPaused    bool // frozen threads look like ones that wait for files

	present  verdict
	verdicts map[protocol.Limit]verdict // with all the time for which each was the present one
}

// noteStart records that the watch sees the run from its beginning. Otherwise no GPU can be known to be unused.
func (w *workWatch) noteStart(gpus []string, past *gpuWatch) {
	w.unused = map[string]int{}
	for _, uuid := range gpus {
		w.unused[uuid] = -1
		if p := past.gpus[uuid]; p != nil && p.idle.IsZero() {
			w.settled = time.Now().Add(2 * lookEvery)
		}
	}
}

// look adds the time since the last look.
func (w *workWatch) look(container string, h *holder, gpus []gpu.GPU, e Engine, now time.Time) {
	w.cpu = max(w.cpu, h.cpu.used)
	hasProcess := slices.ContainsFunc(gpus, func(g gpu.GPU) bool { return hasProcessOf(container, &g) })
	if len(h.gpus) == 0 || now.Before(w.settled) && !hasProcess {
		return
	}

	step := workSums{lasted: lookEvery, gpus: make([]gpuSums, len(h.gpus))}
	if !w.looked.IsZero() && now.Sub(w.looked) > maxBlind {
		w.unused, w.threads = nil, nil
	}
	w.looked = now
	for i, uuid := range h.gpus {
		at := slices.IndexFunc(gpus, func(g gpu.GPU) bool { return g.UUID == uuid })
		if at < 0 {
			delete(w.unused, uuid)
			continue
		}
		w.noteUse(container, h.shares, &gpus[at])
		if percent, known := utilization(container, h.shares, &gpus[at]); known && !mayBeNeighboursWork(container, h.shares, &gpus[at]) {
			step.gpus[i] = gpuSums{lookEvery * time.Duration(percent) / 100, lookEvery}
		}
	}
	if h.cpu.isWorking() {
		w.computed += lookEvery
	}

	recent := w.sumRecent()
	if worked, known := recent.ratios().Mean(); !known || worked >= enoughWork || w.isPaused {
		w.threads = nil
	} else if now.Sub(w.threadsRead) >= threadsEvery-lookEvery/2 {
		step.threads = w.readThreads(e, h.run, now)
	}
	w.add(&step)
	w.judge(h.cores)
}

func hasProcessOf(container string, g *gpu.GPU) bool {
	return slices.ContainsFunc(g.Processes, func(p gpu.Process) bool { return p.Container == container })
}

// mayBeNeighboursWork reports whether a shared GPU works, and the driver does not tell for which of its containers.
func mayBeNeighboursWork(container string, shares bool, g *gpu.GPU) bool {
	isNeighbours := func(p gpu.Process) bool { return p.Container != "" && p.Container != container }
	return shares && !g.ByProcess && g.Utilization > 0 && slices.ContainsFunc(g.Processes, isNeighbours)
}

// noteUse takes a GPU out of the unused ones unless the reading proves that the container has not used it. Drivers often
// hide processes, or name them by the numbers of another namespace, so work and memory count, too.
func (w *workWatch) noteUse(container string, shares bool, g *gpu.GPU) {
	bursts, isUnused := w.unused[g.UUID]
	if !isUnused {
		return
	}

	unexplained, hasNeighbour := g.Used, false
	for _, p := range g.Processes {
		isNeighbour := shares && p.Container != ""
		if p.Container == container || !isNeighbour && !p.Bystander() {
			isUnused = false
		}
		unexplained, hasNeighbour = unexplained-max(p.Memory, 0), hasNeighbour || isNeighbour
	}

	hasWorked := g.Utilization > 0 || bursts >= 0 && g.Bursts != bursts
	mayBeOwnWork := hasWorked && !hasNeighbour && !onlyDesktopDraws(g)
	isUnknown := g.HidesProcesses || g.Utilization == gpu.Unread || g.Memory == 0 || g.Unified
	w.unused[g.UUID] = g.Bursts
	if !isUnused || mayBeOwnWork || isUnknown || unexplained > idleMemory {
		delete(w.unused, g.UUID)
	}
}

// readThreads returns what the threads have done since the last reading, which is nothing if either reading has failed.
func (w *workWatch) readThreads(e Engine, run *engine.Run, now time.Time) (s ThreadSums) {
	threads := e.Threads(run)
	cpu, err := e.CPUTime(run)
	if err != nil {
		threads = nil
	}
	if len(threads) > 0 && len(w.threads) > 0 {
		s = CompareThreads(w.threads, threads, cpu-w.threadsCPU, now.Sub(w.threadsRead))
	}
	w.threads, w.threadsCPU, w.threadsRead = threads, cpu, now
	return s
}

func (w *workWatch) add(step *workSums) {
	if len(w.minutes) == 0 || w.minutes[len(w.minutes)-1].lasted >= time.Minute {
		w.minutes = append(w.minutes[max(0, len(w.minutes)+1-recentMinutes):], workSums{})
	}
	w.minutes[len(w.minutes)-1].add(step)
	w.whole.add(step)
}

func (w *workWatch) sumRecent() (sum workSums) {
	for i := range w.minutes {
		sum.add(&w.minutes[i])
	}
	return sum
}

// judge renews the present verdict. Unused GPUs are left to describe, because a later use proves all earlier looks wrong.
func (w *workWatch) judge(cores float64) {
	w.present = verdict{}
	recent := w.sumRecent()
	worked, isMeasured := recent.ratios().Mean()
	limit, known := FindLimit(worked, recent.threads, cores)
	if !isMeasured || !known || w.isPaused || recent.lasted < minWatched {
		return
	}

	if w.verdicts == nil {
		w.verdicts = map[protocol.Limit]verdict{}
	}
	w.present = verdict{limit, round(recent.threads.inCores(recent.threads.Wanted)), w.verdicts[limit].lasted + lookEvery}
	w.verdicts[limit] = w.present
}

// findLongest returns the verdict that was true for longest.
func (w *workWatch) findLongest() (longest verdict) {
	for _, limit := range slices.Sorted(maps.Keys(w.verdicts)) {
		if v := w.verdicts[limit]; v.lasted > longest.lasted {
			longest = v
		}
	}
	return longest
}

func (w *workWatch) describe(s workSums, v verdict, cores float64) *ledger.Work {
	work := &ledger.Work{Watched: s.lasted, GPUs: s.ratios(), CPU: w.cpu.Round(time.Millisecond)}
	switch isLocal := w.cpu > 0; {
	case len(w.unused) > 0 && isLocal && s.lasted >= minWatched:
		work.Limit, work.Unused = protocol.LimitUnused, len(w.unused)
	case v.limit != "":
		work.Limit, work.Wanted, work.Cores = v.limit, v.wanted, cores
	}
	return work
}

// Work returns what a job's member that has its place on this host has done in its present or last run, and in the last
// minutes of that. Both are nil if nothing is known.
func (w *watch) Work(container string) (whole, recent *ledger.Work) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.holders[container]
	if h == nil || h.peak == nil || h.peak.work.cpu == 0 && h.peak.work.looked.IsZero() {
		return nil, nil
	}
	work := &h.peak.work
	return work.describe(work.whole, work.findLongest(), h.cores), work.describe(work.sumRecent(), work.present, h.cores)
}

// ListUnused returns the running members that have computed for [ledger.UnusedAfter] without using one of their GPUs.
func (w *watch) ListUnused() (containers []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, h := range w.holders {
		if h.run != nil && h.peak != nil && len(h.peak.work.unused) > 0 && h.peak.work.computed >= ledger.UnusedAfter {
			containers = append(containers, id)
		}
	}
	return containers
}

// sampleWork gives a reading to the running members. It is called once in lookEvery, and the caller must hold mu.
func (w *watch) sampleWork(gpus []gpu.GPU) {
	now := time.Now()
	for id, h := range w.holders {
		if h.run != nil && h.peak != nil {
			h.peak.work.look(id, h, gpus, w.engine, now)
		}
	}
}

func (w *watch) noticePause(container string, isPaused bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h := w.holders[container]; h != nil && h.peak != nil {
		h.peak.work.isPaused = isPaused
	}
}
