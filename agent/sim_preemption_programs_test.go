package agent

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/test/promises"
)

// span is a time in the history. As a request it is from sent to acknowledged; without an acknowledgement it may take
// effect at any later time.
type span struct{ from, to time.Duration }

func (s span) isOpen() bool { return s.to == never }

func (s span) overlaps(from, to time.Duration) bool { return s.from <= to && from <= s.to }

// rivalry is what a simulation of preemption knows: what users have asked, what programs have done, and what engines have seen.
type rivalry struct {
	*simulation
	hostSize promises.Host

	lock    sync.Mutex // guards all below, and what it refers to; engines take it with their own lock held
	rng     *rand.Rand
	phase   phase
	began   time.Duration // the present schedule
	tenants []*tenant
	names   int               // that were given
	crowd   int               // how many tenants there may be
	applied []span            // the requests that apply the rules, by version
	blind   map[*simHost]int  // how many faults hide the utilization of its GPUs
	kernels map[string]bool   // by UUID: a kernel runs on the GPU
	spells  map[*fault]*spell // faults that have begun
	log     replay
}

// spell is the time in which a fault has acted.
type spell struct {
	span
	kind string
	host *simHost
}

// phase says what programs do.
type phase uint8

const (
	phaseBusy    phase = iota // they work, idle and end as they like
	phaseQuiet                // each goes on with what it does
	phaseClosing              // they end at once
)

// tenant is a container. Its name is used once.
type tenant struct {
	name, owner string
	gpus        int
	needs
	// Exempt says why it must never be preempted, if so.
	exempt       string
	spare, waits bool
	job          string    // or ""
	gang         []*tenant // all members, or only itself
	retries      int
	stopTimeout  time.Duration // or 0

	// Its program.
	habit  habit
	lasts  time.Duration // if it is a job
	fails  int           // how often it will still end with an error
	linger time.Duration // from SIGTERM to its end, or never
	code   int           // of that end

	made                    time.Duration // when its create was acknowledged, or never
	stops, starts, removals []span        // a restart is a start and a kill
	kills                   []span
	keeps                   []keeping
	stays                   []*stay
	work                    []span // in which its host can know of the work
}

// habit says when a program works.
type habit uint8

const (
	habitWorks habit = iota
	habitIdles       // after a moment of work
	habitDozes       // it wakes from time to time
)

// keeping is a request to keep a container.
type keeping struct {
	span
	lasts time.Duration
}

// stay is a run of a container.
type stay struct {
	span
	host    *simHost
	id      string
	gpus    []string
	working bool
	terms   []term
	end     ending
	code    int
}

// ending is how a run has ended.
type ending uint8

const (
	endKilled   ending = iota // or not yet
	endFinished               // by itself
	endObeyed                 // after SIGTERM
)

// term is a SIGTERM. Its span is from the arrival of the request to the signal.
type term struct {
	span
	grace time.Duration
	given bool // the request has named the grace
}

func newRivalry(s *simulation) *rivalry {
	s.rivalry = &rivalry{simulation: s, blind: map[*simHost]int{}, kernels: map[string]bool{}, spells: map[*fault]*spell{}}
	s.admitUsers(simUsers()...)
	return s.rivalry
}

func (r *rivalry) now() time.Duration { return time.Since(r.history.began) }

// change calls do with the lock held.
func (r *rivalry) change(do func()) {
	r.lock.Lock()
	defer r.lock.Unlock()
	do()
}

// find returns the tenant with this name, or nil. The caller must hold the lock.
func (r *rivalry) find(name string) *tenant {
	if at := slices.IndexFunc(r.tenants, func(t *tenant) bool { return t.name == name }); at >= 0 {
		return r.tenants[at]
	}
	return nil
}

// countGPUs returns what the container counts for in a quota.
func (t *tenant) countGPUs() float64 {
	if t.share > 0 {
		return float64(t.share) / (gpuMemory >> 30)
	}
	return float64(t.gpus)
}

// running returns the present run, or nil.
func (t *tenant) running() *stay {
	if n := len(t.stays); n > 0 && t.stays[n-1].isOpen() {
		return t.stays[n-1]
	}
	return nil
}

// equip gives a machine its GPUs, and its containers their programs.
func (r *rivalry) equip(m *simHost, devices int) {
	m.plug(gpuUUIDs(m.member, devices)...)
	if len(r.machines) < 2 {
		plugRareModel(m)
	}
	m.twin.Watch(func(c enginetest.Transition) {
		r.change(func() {
			switch t := r.find(c.Name); {
			case t == nil:
			case c.Running:
				r.note(-3, "%s starts on %s with %v", t.name, m.name, c.GPUs)
				r.beginRun(t, &stay{span: span{r.now(), never}, host: m, id: c.ID, gpus: c.GPUs})
			case t.running() != nil && t.running().id == c.ID:
				r.note(-3, "%s ends with %d", t.name, c.Code)
				r.endWork(t, t.running())
				t.running().code, t.running().to = c.Code, r.now()
			}
		})
	})
	m.twin.HandleTerm(func(c enginetest.Term) {
		r.change(func() {
			if t := r.find(c.Name); t != nil && t.running() != nil {
				r.note(-3, "%s gets SIGTERM and %v", t.name, c.Grace)
				run := t.running()
				if run.terms = append(run.terms, term{span{c.Asked.Sub(r.history.began), r.now()}, c.Grace, c.Given}); t.linger != never {
					time.AfterFunc(t.linger, func() { r.exit(t, run, endObeyed) })
				}
				if c.Grace > userGrace && r.phase == phaseBusy && t.owner != "" && r.rng.IntN(6) == 0 {
					r.probes.Go(func() { r.stopTenant(r.soon(), m, t, 1) })
				}
			}
		})
	})
}

// beginRun starts a program. The caller must hold the lock.
func (r *rivalry) beginRun(t *tenant, run *stay) {
	if t.running() != nil {
		r.wrong("%s runs twice at once", t.name)
	}
	t.stays, t.work = append(t.stays, run), append(t.work, span{run.from, run.from})
	time.AfterFunc(0, func() { r.alternate(t, run) })
	switch {
	case r.phase == phaseClosing:
		time.AfterFunc(100*time.Millisecond, func() { r.exit(t, run, endFinished) })
	case t.job != "":
		time.AfterFunc(t.lasts, func() { r.exit(t, run, endFinished) })
	}
}

// exit ends a run as its program would.
func (r *rivalry) exit(t *tenant, run *stay, how ending) {
	due, code := false, 0
	r.change(func() {
		if due = run.isOpen() && run.end == endKilled && (how == endObeyed || r.phase != phaseQuiet); !due {
			return
		}
		if run.end = how; how == endObeyed {
			code = t.code
		} else if t.fails > 0 {
			t.fails, code = t.fails-1, 1
		}
	})
	if due {
		run.host.twin.Exit(run.id, code)
	}
}

// A host learns of a kernel at once. It learns of work on two cores within cpuSeen, because a container may use half a
// second of CPU time while it is idle, and a reading may be a second old. It may miss the last cpuMissed of that work.
// GPUs are read at least every readEvery.
const (
	cpuSeen   = 1300 * time.Millisecond
	cpuMissed = 100 * time.Millisecond
	readEvery = 2 * time.Second
)

// alternate makes a program begin or end its work, and plans the next change.
func (r *rivalry) alternate(t *tenant, run *stay) {
	cores := 0.0
	r.change(func() {
		first := t.work[len(t.work)-1].to == run.from
		if !run.isOpen() || r.phase == phaseQuiet && !first && (!run.working || t.habit == habitWorks) {
			cores = -1
			return
		}
		next := between(r.rng, 0.5, 1.5)
		switch {
		case run.working:
			r.endWork(t, run)
			next = between(r.rng, 3, 10)
		case r.rng.IntN(2) == 0:
			cores, run.working, t.work = 2, true, append(t.work, span{r.now() + cpuSeen, never})
		default:
			run.working, t.work = true, append(t.work, span{r.now(), never})
			r.runKernels(run, true)
		}
		r.note(-3, "%s works: %t, on %v cores", t.name, run.working, cores)
		if t.habit == habitDozes || t.habit == habitIdles && run.working {
			time.AfterFunc(next, func() { r.alternate(t, run) })
		}
	})
	if cores >= 0 {
		run.host.twin.UseCPU(run.id, cores)
	}
}

// endWork ends the work of a program, if it does any. The caller must hold the lock.
func (r *rivalry) endWork(t *tenant, run *stay) {
	if run.working {
		run.working, t.work[len(t.work)-1].to = false, r.now()-cpuMissed
		r.runKernels(run, false)
	}
}

// runKernels begins or ends the kernels on the last GPU of a run. The caller must hold the lock.
func (r *rivalry) runKernels(run *stay, on bool) {
	if n := len(run.gpus); n > 0 {
		r.kernels[run.gpus[n-1]] = on
		r.showGPUs(run.host)
	}
}

// showGPUs sets the utilization of a machine's GPUs. The caller must hold the lock.
func (r *rivalry) showGPUs(m *simHost) {
	for _, g := range m.machine.GPUs().GPUs {
		percent := map[bool]int{true: 90}[r.kernels[g.UUID]]
		if r.blind[m] > 0 {
			percent = gpu.Unread
		}
		m.machine.gpus.SetUtilization(g.UUID, percent)
	}
}

// noteFault records that a fault begins or ends, and carries out those that only this family has. R may be nil.
func (r *rivalry) noteFault(f *fault, ends bool) {
	if r == nil {
		return
	}
	r.change(func() {
		if first := r.tenants[0].running(); f.Kind == blind && !ends && first != nil { // it is idle
			f.Host = slices.Index(r.machines, first.host)
		}
		m, step := r.machines[f.Host], 1
		if ends {
			r.spells[f].to, step = r.now(), -1
		} else {
			r.spells[f] = &spell{span{r.now(), never}, f.Kind, m}
		}
		if f.Kind == blind {
			r.blind[m] += step
			r.showGPUs(m)
		}
	})
}

// setPhase changes what programs do.
func (r *rivalry) setPhase(to phase) {
	r.note(-1, "programs are in phase %d", to)
	r.change(func() {
		r.phase = to
		for _, t := range r.tenants {
			if run := t.running(); run != nil && to == phaseClosing {
				time.AfterFunc(0, func() { r.exit(t, run, endFinished) })
			}
		}
	})
}
