package week

import (
	"cmp"
	"math"
	"slices"
	"time"

	"ddocker/consensus/ledger"
)

// Result is what has happened in a week.
type Result struct {
	// These are times of GPUs. Lost is the part of Worked that had to be done again.
	Capacity, Worked, Lost time.Duration
	// InNotebooks is how long people have worked in notebooks.
	InNotebooks time.Duration
	Stops       map[ledger.Reason]int
	// Copies is how often a host has fetched a dataset.
	Copies int
	// InTime is how many of the jobs for the deadline have ended before it.
	InTime int
	// LongestClaim is the longest that a request within quota has waited at a stretch while preemption would have made room.
	LongestClaim time.Duration
	Breaches     []Breach
	// Faults end the week: the ledger has refused a command, and no longer agrees with the model.
	Faults []string

	unused [obstacles]time.Duration // of free GPUs that a queued request could have used
	waits  []wait
}

// wait is the time from a create, a start or a preemption until the container runs, its owner gives up or the week ends.
type wait struct {
	*request
	took time.Duration
	// within says that it is for GPUs, and that all that its owner held and waited for at the beginning was within the quota.
	within bool
}

func (l *lab) beginWait(t *task, after ledger.Reason) {
	if after == "" {
		t.pushed = map[*task]int{}
	}
	t.state, t.since, t.after = waiting, l.now, after
	if t.ids != nil {
		l.turns.Join(t.ids[0])
	}
	if t.data != nil { // for so long, the leader prefers a copy to a preemption
		l.looks[l.now+notice] = true
	}
	t.wait = wait{request: t.request, within: t.gpus > 0 && !t.spare && l.countAsked(t.owner) <= float64(l.Quota)}
}

// countAsked returns how many GPUs a user holds and waits for. A share counts as on the smallest GPU.
func (l *lab) countAsked(owner string) float64 {
	var asked int64
	whole := rtx3090.memory()
	for _, t := range l.tasks {
		if t.owner == owner && !t.spare && (t.state == waiting || t.state == running) {
			asked += cmp.Or(t.gpu.Share, whole) * int64(t.gpus*t.hosts)
		}
	}
	return float64(asked) / float64(whole)
}

func (l *lab) endWait(t *task) {
	t.wait.took = l.now - t.since
	l.waits = append(l.waits, t.wait)
}

func (l *lab) noteFinished(t *task) {
	if t.urgent && l.now <= deadline {
		l.InTime++
	}
}

// Figure is one number of a week. Its value is NaN if the week had no such wait.
type Figure struct {
	Name, Unit string
	Value      float64
	Target     float64 // the most that its median over several weeks should be; 0 for none
}

// Figures returns the same figures for each week, in the same order.
func (r *Result) Figures() []Figure {
	part := func(name string, d time.Duration) Figure {
		return Figure{Name: name, Unit: "%", Value: 100 * d.Hours() / r.Capacity.Hours()}
	}
	unused := part("GPUs free while a request that fits is queued", r.unused[noObstacle])
	unused.Target = 2
	stops := 0
	for _, count := range r.Stops {
		stops += count
	}
	// An evaluation may also wait for its owner's hard limit.
	isWithin := func(w wait) bool { return w.within && w.kind != evaluation }
	return []Figure{
		unused,
		part("… reserved for a large job", r.unused[reservedForLarge]),
		part("… on a host without the request's dataset", r.unused[lacksDataset]),
		part("… without enough cores or memory", r.unused[lacksCoresOrMemory]),
		part("… away from the request's files", r.unused[filesElsewhere]),
		part("GPUs at work, less the work lost", r.Worked-r.Lost),
		{Name: "work lost to preemption", Unit: "GPU-hours", Value: r.Lost.Hours()},
		{Name: "preemptions", Unit: "stops", Value: float64(stops)},
		r.findWait("wait within quota: p95", 0.95, isWithin),
		r.findWait("wait of notebooks: p95", 0.95, func(w wait) bool { return w.kind == notebook }),
		r.findWait("wait of trainings on one GPU: median", 0.5, func(w wait) bool { return w.kind == training && !w.isLarge() }),
		r.findWait("wait of larger trainings: median", 0.5, func(w wait) bool { return w.kind == training && w.isLarge() }),
		r.findWait("wait of the hog: median", 0.5, func(w wait) bool { return w.kind == gpuMember }),
		r.findWait("wait without GPUs: median", 0.5, func(w wait) bool { return w.kind == cpuMember }),
		{Name: "work in notebooks", Unit: "h", Value: r.InNotebooks.Hours()},
		{Name: "jobs that meet the deadline, of 30", Unit: "jobs", Value: float64(r.InTime)},
		{Name: "broken promises", Unit: "requests", Value: float64(len(r.Breaches))},
	}
}

// findWait returns a quantile of some waits.
func (r *Result) findWait(name string, quantile float64, counts func(wait) bool) Figure {
	var minutes []float64
	for _, w := range r.waits {
		if counts(w) {
			minutes = append(minutes, w.took.Minutes())
		}
	}
	figure := Figure{Name: name, Unit: "min", Value: math.NaN()}
	if slices.Sort(minutes); len(minutes) > 0 {
		figure.Value = minutes[int(math.Ceil(quantile*float64(len(minutes))))-1]
	}
	return figure
}
