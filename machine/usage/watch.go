package usage

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

const (
	// freshFor is how old a look may be that answers a question.
	freshFor = time.Second
	// maxBlind is the longest time between two looks after which idle time goes on.
	maxBlind = 10 * time.Second
	// readsALook is about how many containers have their CPU time read at one look, while there are no questions.
	// The kernel keeps the sums, so nothing is missed. maxUnread bounds the time between two readings of one.
	readsALook = 32
	maxUnread  = 30 * time.Second
	// pingEvery is how often the engine is asked for a sign of life while containers run. It is also the pause after
	// an inspection that has failed.
	pingEvery = 10 * time.Second
	// inspectEvery is how often a container is inspected that has no CPU time, in case an event was lost.
	inspectEvery = 5 * time.Minute
	// maxInspections run at once. A question waits up to inspectPatience for them.
	maxInspections  = 4
	inspectPatience = 500 * time.Millisecond
)

// Engine is what a [Meter] needs of an [engine.Engine].
type Engine interface {
	Ping(ctx context.Context) error
	FindRun(ctx context.Context, container string) (*engine.Run, error)
	CPUTime(*engine.Run) (time.Duration, error)
	TreeTimes(*engine.Run) engine.TreeTimes
	Threads(*engine.Run) map[int]engine.Thread
	LastKey(*engine.Run) time.Time
	FollowMemory(ctx context.Context, run *engine.Run, needed func(bytes int64, starved bool))
}

// ErrEngineSilent means that it is not known which containers run.
var ErrEngineSilent = errors.New("the Docker Engine does not answer")

// watch follows what the GPUs and containers of a host do. It is the part of a [Meter] that keeps nothing on disk.
type watch struct {
	node   string
	view   func(func(*ledger.Ledger))
	gpus   func() gpu.State
	engine Engine

	wake    chan struct{}  // has an element if a container waits for its inspection
	helpers sync.WaitGroup // the goroutines of Watch

	mu       sync.Mutex // guards what follows
	gpuWatch gpuWatch
	placed   []*ledger.Placement // as of the last look
	holders  map[string]*holder  // by the container's ID
	looked   time.Time
	silent   bool // the engine has not answered the last ping
}

// tenure is what a container holds of the GPUs and cores.
type tenure struct {
	gpus   []string
	shares bool    // it has a share of its one GPU
	cores  float64 // how many it may use; 0 for any
}

// holder is a container of the cluster that has its place on this host.
type holder struct {
	tenure
	since  time.Time   // when it got its GPUs, or was last started
	run    *engine.Run // nil if it does not run, or has not been inspected
	cpu    cpuWatch
	checks checkFilter
	peak   *peakWatch // nil unless it is a member of a job
	// touched is when a user last did something in it. Key is the last answer of [Engine.LastKey].
	touched, key time.Time
	// inspected is closed after its first inspection. The next begins at due, unless one is under way.
	inspected chan struct{}
	due       time.Time
	busy      bool
	// hasDied asks for an inspection once activities are wanted: a container between two restarts must stay preemptible.
	hasDied bool
}

func newWatch(node string, view func(func(*ledger.Ledger)), gpus func() gpu.State, e Engine) *watch {
	return &watch{
		node: node, view: view, gpus: gpus, engine: e, wake: make(chan struct{}, 1),
		gpuWatch: gpuWatch{gpus: map[string]*gpuPast{}, hours: map[string]*gpuHour{}}, holders: map[string]*holder{},
	}
}

// Watch follows the GPUs and the containers until ctx ends. Without it, no container is idle.
func (w *watch) Watch(ctx context.Context) {
	defer w.helpers.Wait()
	w.helpers.Go(func() { w.keepPinging(ctx) })
	for range maxInspections {
		w.helpers.Go(func() { w.keepInspecting(ctx) })
	}
	for clock.Tick(ctx, lookEvery) {
		placed, gpus := w.listPlaced(), w.gpus().GPUs
		w.mu.Lock()
		w.gpuWatch.sample(gpus)
		w.look(placed, gpus, w.restingAge())
		w.sampleWork(w.holdersParts(gpus))
		w.mu.Unlock()
	}
}

// restingAge returns how old a CPU time may grow while there are no questions. The caller must hold mu.
func (w *watch) restingAge() time.Duration {
	return min(lookEvery*time.Duration(len(w.holders)/readsALook), maxUnread)
}

// listPlaced returns the placements of this host. The caller must not hold mu.
func (w *watch) listPlaced() []*ledger.Placement {
	w.mu.Lock()
	placed := w.placed
	w.mu.Unlock()
	w.view(func(l *ledger.Ledger) {
		if !l.StillLive(w.node, placed) {
			placed = l.Live(w.node)
		}
	})
	return placed
}

// look takes the present readings, except for CPU times that are not older than maxAge. The caller must hold mu.
func (w *watch) look(placed []*ledger.Placement, gpus []gpu.GPU, maxAge time.Duration) {
	now := time.Now()
	blind := now.Sub(w.looked) > maxBlind
	w.looked = now
	w.follow(placed)
	parts := w.holdersParts(gpus)
	w.gpuWatch.note(gpus, parts, now)
	for id, h := range w.holders {
		if blind || h.shares && hasWorked(id, gpus) {
			h.touched = now
		}
		if h.run != nil && h.peak != nil {
			h.peak.GPUMemory = max(h.peak.GPUMemory, sumGPUMemory(id, h.tenure, parts))
		}
		if h.run != nil && now.Sub(h.cpu.read) > maxAge {
			w.readRun(h, now)
		}
		if h.isDue(now) {
			w.wakeInspector()
		}
	}
}

// hasWorked reports whether the driver has named a process of the container as one that has run a kernel.
func hasWorked(container string, gpus []gpu.GPU) bool {
	return slices.ContainsFunc(gpus, func(g gpu.GPU) bool { return g.ByProcess && g.UtilizationOf(container) > 0 })
}

// follow makes the holders those of these placements. The caller must hold mu.
func (w *watch) follow(placed []*ledger.Placement) {
	if slices.Equal(placed, w.placed) {
		return
	}
	before := w.holders
	w.placed, w.holders = placed, map[string]*holder{}
	for _, p := range placed {
		if p.Rests() || !p.IsMade() {
			continue
		}
		h := before[p.Container]
		if h == nil || !slices.Equal(h.gpus, p.Grant.GPUs) {
			h = newHolder(tenure{gpus: p.Grant.GPUs, shares: !p.Grant.Share.IsZero()}, p.Job != nil)
		}
		h.cores = cmp.Or(float64(p.Grant.Cores.Count()), float64(p.Grant.MilliCPU)/1000)
		w.holders[p.Container] = h
	}
}

func newHolder(t tenure, isMember bool) *holder {
	h := &holder{tenure: t, since: time.Now(), inspected: make(chan struct{})}
	if isMember {
		h.peak = &peakWatch{}
	}
	return h
}

// readRun reads the CPU time and the terminals of a running container. The caller must hold mu.
func (w *watch) readRun(h *holder, now time.Time) {
	used, err := w.engine.CPUTime(h.run)
	if err != nil && !h.cpu.read.IsZero() {
		h.due = now // it may have ended
	}
	if err == nil && h.run.HealthCheck != "" {
		used = h.checks.note(used, w.engine.TreeTimes(h.run), now)
	}
	h.cpu.note(used, err, now)
	if key := w.engine.LastKey(h.run); !key.Equal(h.key) { // only the change counts, because the wall clock may jump
		h.touched, h.key = now, key
	}
}

// isDue reports whether the container needs an inspection. One whose CPU time can be read still runs.
func (h *holder) isDue(now time.Time) bool {
	return !h.busy && h.cpu.read.IsZero() && !now.Before(h.due)
}

func (w *watch) wakeInspector() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *watch) keepInspecting(ctx context.Context) {
	for ctx.Err() == nil {
		if id, h := w.takeDue(); h != nil {
			w.wakeInspector()
			w.inspect(ctx, id, h)
			continue
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
		}
	}
}

// takeDue returns a container that the caller must inspect, or nil.
func (w *watch) takeDue() (string, *holder) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for id, h := range w.holders {
		if h.isDue(now) {
			h.busy = true
			return id, h
		}
	}
	return "", nil
}

// inspect finds the run of a container. If an event has replaced h meanwhile, the answer has no effect.
func (w *watch) inspect(ctx context.Context, id string, h *holder) {
	run, err := w.engine.FindRun(ctx, id)
	w.mu.Lock()
	defer w.mu.Unlock()
	if h.due.IsZero() {
		close(h.inspected)
	}
	now := time.Now()
	h.run, h.cpu, h.busy, h.due = run, cpuWatch{}, false, now.Add(inspectEvery)
	if err != nil {
		h.due = now.Add(pingEvery)
	}
	if run != nil {
		w.readRun(h, now)
		w.followMemory(ctx, run, h.peak)
	}
}

// keepPinging takes the time in which the engine does not answer out of all idle time.
func (w *watch) keepPinging(ctx context.Context) {
	for last := time.Now(); clock.Tick(ctx, pingEvery); last = time.Now() {
		w.mu.Lock()
		needed := slices.ContainsFunc(slices.Collect(maps.Values(w.holders)), func(h *holder) bool { return h.run != nil })
		w.mu.Unlock()
		silent := needed && w.engine.Ping(ctx) != nil
		w.mu.Lock()
		if now := time.Now(); silent || w.silent {
			for _, h := range w.holders {
				h.touched = now.Add(-max(0, w.idle(h, now)-now.Sub(last)))
			}
		}
		w.silent = silent
		w.mu.Unlock()
	}
}

// Notice takes an event of the engine. It does not block.
func (w *watch) Notice(e engine.Event) {
	if command, ok := e.StartedCommand(); ok {
		w.noticeExec(e.ID, command)
		return
	}
	if e.Action == "pause" || e.Action == "unpause" {
		w.noticePause(e.ID, e.Action == "pause")
		return
	}
	if e.Kind != "container" || e.Action != "start" && e.Action != "die" {
		return
	}
	placed := w.listPlaced() // a short run would be over before the next look
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow(placed)
	switch h := w.holders[e.ID]; {
	case h == nil:
	case e.Action == "die":
		w.holders[e.ID] = &holder{tenure: h.tenure, since: h.since, peak: h.peak, hasDied: true, due: time.Now().Add(inspectEvery)}
	default:
		h = newHolder(h.tenure, h.peak != nil)
		if h.peak != nil {
			h.peak.work.noteStart(h.gpus, &w.gpuWatch)
		}
		w.holders[e.ID] = h
		w.wakeInspector()
	}
}

func (w *watch) noticeExec(container, command string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h := w.holders[container]; h != nil && (h.run == nil || command != h.run.HealthCheck) {
		h.checks.lastExec = time.Now()
	}
}

// NoticeGap records that events of the engine were missed. All idle time begins again.
func (w *watch) NoticeGap() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, h := range w.holders {
		w.holders[id] = newHolder(h.tenure, false)
		w.holders[id].since, w.holders[id].peak = h.since, h.peak
	}
}

// Touch ends the idle time of the container with this whole ID: a user has pressed a key in it, or moves files.
func (w *watch) Touch(container string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h := w.holders[container]; h != nil {
		h.touched = time.Now()
	}
}

// DescribeRun reports whether a container of the cluster runs, and whether any of its code may have run in the last seconds.
func (w *watch) DescribeRun(container string) (runs, isActive bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.holders[container]
	if h == nil || h.run == nil {
		return false, false
	}
	used, err := w.engine.CPUTime(h.run)
	return true, err != nil || used != h.cpu.used || time.Since(h.cpu.moved) < 2*lookEvery
}

// idle is the one answer to how long a container has done no work. The caller must hold mu.
func (w *watch) idle(h *holder, now time.Time) time.Duration {
	active := later(h.touched, later(h.cpu.lastActive(now), w.gpuWatch.lastActive(h, now)))
	if h.run == nil || !w.looked.After(active) || now.Sub(w.looked) > maxBlind {
		return 0
	}
	return now.Sub(active)
}

// Activities returns what each running container of the cluster does, by its ID. The readings are at most a second
// old. The engine is asked only about containers that have just started or ended.
func (w *watch) Activities(ctx context.Context) (map[string]protocol.Activity, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectPatience)
	defer cancel()
	for _, inspected := range w.refresh() {
		select {
		case <-inspected:
		case <-ctx.Done():
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.silent {
		return nil, ErrEngineSilent
	}
	running, now := map[string]protocol.Activity{}, time.Now()
	for id, h := range w.holders {
		if h.run != nil {
			running[id] = protocol.Activity{Idle: w.idle(h, now), AutoRemove: h.run.AutoRemove}
		}
	}
	return running, nil
}

// refresh looks now, and returns the first inspections that are still to come.
func (w *watch) refresh() (pending []chan struct{}) {
	placed, gpus := w.listPlaced(), w.gpus().GPUs
	w.mu.Lock()
	defer w.mu.Unlock()
	w.look(placed, gpus, freshFor)
	for _, h := range w.holders {
		if h.hasDied {
			h.hasDied, h.due = false, time.Now()
			w.wakeInspector()
		}
		if h.due.IsZero() {
			pending = append(pending, h.inspected)
		}
	}
	return pending
}

// GPUs returns the state of the GPUs, with the time since when each has been idle. People read that time as the holder's,
// so it does not begin before the holder got the GPU.
func (w *watch) GPUs() gpu.State {
	placed, state := w.listPlaced(), w.gpus()
	state.GPUs = slices.Clone(state.GPUs)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow(placed)
	taken := map[string]time.Time{} // by UUID
	for _, p := range placed {
		for _, uuid := range p.Grant.GPUs {
			since := time.Now()
			if h := w.holders[p.Container]; h != nil {
				since = h.since
			}
			taken[uuid] = later(taken[uuid], since)
		}
	}
	for i := range state.GPUs {
		g := &state.GPUs[i]
		if past := w.gpuWatch.gpus[g.UUID]; past != nil && !past.idle.IsZero() && !isInUse(g) {
			g.Idle = later(past.idle, taken[g.UUID])
		}
	}
	return state
}

// LastHour returns the utilization of a GPU by the minute, as in [protocol.GPUReading].
func (w *watch) LastHour(uuid string) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h := w.gpuWatch.hours[uuid]; h != nil {
		return slices.Clone(h.minutes)
	}
	return nil
}

// markIdle sets Idle of the GPUs whose holder is a running container of the cluster. A shared GPU is idle while all
// its running shares do.
func (w *watch) markIdle(m *Moment) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	mark := func(g *GPU) {
		if h := w.holders[g.id]; h != nil && h.run != nil {
			g.idle, g.runs = w.idle(h, now), true
		}
	}
	for i := range m.GPUs {
		g := &m.GPUs[i]
		mark(g)
		for j := range g.Shares {
			s := &g.Shares[j]
			if mark(s); s.runs && (!g.runs || s.idle < g.idle) {
				g.idle, g.runs = s.idle, true
			}
		}
	}
}
