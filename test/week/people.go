package week

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"ddocker/sched"
)

// The lab. Times are counted from Monday, 0:00.
const (
	users       = 10
	gpusPerHost = 4

	day      = 24 * time.Hour
	deadline = 4*day + 12*time.Hour
)

// listHosts returns the GPUs of the lab's hosts.
func listHosts() [][]gpuModel {
	return [][]gpuModel{
		{a40, a40, a40, a40},
		{a100, a100, a100, a100},
		{a40, a40, rtx3090, rtx3090},
		{rtx3090, rtx3090, rtx3090, rtx3090},
		{a40, a40, a40, a40},
	}
}

// kind is what a request is for.
type kind string

const (
	notebook   kind = "notebook"
	training   kind = "training"
	evaluation kind = "evaluation"  // a share with --rm, which is no job
	gpuMember  kind = "member"      // of the hog's sweeps
	cpuMember  kind = "preparation" // of a sweep without GPUs
)

// span is a time from its beginning to just before its end.
type span struct{ from, to time.Duration }

func (s span) has(t time.Duration) bool { return s.from <= t && t < s.to }

// request is a container or a multi-node job as its owner plans it. It does not depend on what the cluster does.
type request struct {
	name, owner string
	kind        kind
	size        // on each of its hosts
	hosts       int
	data        *dataset // nil for none
	// ends is how long it takes to end after SIGTERM. After the grace it is killed.
	ends time.Duration

	// The owner of a notebook wants it during each of the visits, and works in it during the sessions.
	visits, sessions []span
	tidy             bool          // its owner stops it after a visit
	answers          time.Duration // how soon its owner keeps it after a notice, by day; 0 for never
	keeps            time.Duration // the argument of that keep

	// Every other kind is submitted at a time, and needs some work.
	submitted, work time.Duration
	checkpoints     time.Duration // the work from one to the next
	saves           bool          // it writes one at SIGTERM, too
	hangs           time.Duration // how long it is idle at its end, until its owner removes it
	sweep           string
	index           int // in the sweep
	spare, urgent   bool
}

func (w *request) isJob() bool { return w.kind != notebook && w.kind != evaluation }

// isLarge reports whether the request needs more than one GPU.
func (w *request) isLarge() bool { return w.gpus*w.hosts > 1 }

// dice draws the requests.
type dice struct {
	*rand.Rand
	requests []*request
	datasets [users]*dataset
}

func (d *dice) chance(percent int) bool { return d.IntN(100) < percent }

func (d *dice) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(d.Int64N(int64(most-least)))).Truncate(step)
}

func (d *dice) add(k kind, user int, w request) *request {
	w.kind, w.name, w.owner = k, fmt.Sprintf("%s%04d", k, len(d.requests)), fmt.Sprint("user", user)
	d.requests = append(d.requests, &w)
	return &w
}

// drawRequests returns all that the lab wants in a week. User 0 is the hog, with two sweeps of this size. The last user
// has two sweeps of half that size without GPUs.
func drawRequests(seed uint64, sweep int) []*request {
	d := &dice{Rand: rand.New(rand.NewPCG(seed, 0))}
	for user := 1; user < users; user++ {
		d.datasets[user] = d.drawDataset(fmt.Sprint("data", user))
		d.addNotebooks(user)
		for today := time.Duration(0); today < 5*day; today += day {
			if d.chance(15) {
				d.addEvaluations(user, today)
			}
			for range d.IntN(3) {
				d.addTraining(user, today, time.Duration(math.Pow(24, d.Float64())*float64(time.Hour)))
			}
		}
	}
	for user := 1; user <= 5; user++ { // they write for the deadline
		for range 6 {
			w := d.addTraining(user, 3*day, d.between(2*time.Hour, 8*time.Hour))
			w.urgent, w.spare = true, false
		}
	}
	d.addTraining(6, 0, 100*time.Hour)
	small, large := d.addTraining(7, day, 10*time.Hour), d.addTraining(8, day, 10*time.Hour)
	small.hosts, small.size = 2, d.drawSize(1)
	large.hosts, large.size = 2, d.drawSize(gpusPerHost)
	for _, today := range []time.Duration{0, 2 * day} {
		like := d.drawJob(today, 0)
		like.size, like.data = d.drawSize(1), d.drawDataset(fmt.Sprint("corpus", int(today/day)))
		d.addSweep(gpuMember, 0, like, sweep)
	}
	forCores, forMemory := d.drawJob(day, 0), d.drawJob(3*day, 0)
	forCores.size, forMemory.size = size{cores: 8, memory: 16 << 30}, size{cores: 2, memory: 60 << 30}
	d.addSweep(cpuMember, users-1, forCores, sweep/2)
	d.addSweep(cpuMember, users-1, forMemory, sweep/2)
	return d.requests
}

func (d *dice) addSweep(k kind, user int, like request, members int) {
	like.sweep = fmt.Sprint("sweep", len(d.requests))
	for i := range members {
		like.index, like.work = i+1, d.between(2*time.Hour, 6*time.Hour)
		d.add(k, user, like)
	}
}

// addEvaluations adds some small shares at once. Half of the time, each names another GPU by its index.
func (d *dice) addEvaluations(user int, today time.Duration) {
	like, byIndex := d.drawJob(today, 0), d.chance(50)
	like.size = size{gpus: 1, gpu: sched.GPURequest{Share: 4 << 30}, cores: 1, memory: 4 << 30}
	for i := range 1 + d.IntN(gpusPerHost) {
		if byIndex {
			like.gpu.Index = fmt.Sprint(i)
		}
		like.work = d.between(time.Hour, 6*time.Hour)
		d.add(evaluation, user, like)
	}
}

// drawSize returns some GPUs of any model, with at most their part of a host's cores and memory.
func (d *dice) drawSize(gpus int) size {
	return size{gpus: gpus, cores: gpus * 2 * (1 + d.IntN(4)), memory: int64(gpus*(1+d.IntN(4))) * 16 << 30}
}

func (d *dice) drawDataset(name string) *dataset {
	return &dataset{name: name, source: d.Int(), copyTime: d.between(10*time.Minute, 90*time.Minute)}
}

// addNotebooks adds the one that a user comes back to, and maybe one that is used for a day and then forgotten.
func (d *dice) addNotebooks(user int) {
	like := request{size: size{gpus: 1, cores: 2, memory: 16 << 30}, hosts: 1, tidy: d.chance(30), ends: step}
	if d.chance(50) {
		like.ends = day // it ignores the signal
	}
	if d.chance(40) {
		like.answers, like.keeps = d.between(step, 20*time.Minute), time.Duration(d.IntN(2))*8*time.Hour
	}
	usual := d.add(notebook, user, like)
	if d.chance(50) {
		usual.gpu.Share = 8 << 30
	}
	for today, chance := range []int{80, 80, 80, 90, 80, 15, 15} {
		if d.chance(chance) {
			d.addVisit(usual, time.Duration(today)*day)
		}
	}
	if d.chance(50) {
		like.tidy, like.answers, like.gpus = false, 0, 1+d.IntN(2)
		d.addVisit(d.add(notebook, user, like), time.Duration(d.IntN(4))*day)
	}
}

func (d *dice) addVisit(w *request, today time.Duration) {
	visit := span{today + d.between(8*time.Hour, 11*time.Hour), today + d.between(16*time.Hour, 20*time.Hour)}
	w.visits = append(w.visits, visit)
	for at := visit.from; at < visit.to; at += d.between(10*time.Minute, 3*time.Hour) {
		session := span{at, min(visit.to, at+d.between(30*time.Minute, 3*time.Hour))}
		w.sessions, at = append(w.sessions, session), session.to
	}
}

func (d *dice) drawJob(today, work time.Duration) request {
	return request{
		hosts: 1, submitted: today + d.between(9*time.Hour, 19*time.Hour), work: work.Truncate(step),
		checkpoints: d.between(15*time.Minute, time.Hour), saves: d.chance(50), ends: d.between(step, 3*step),
	}
}

func (d *dice) addTraining(user int, today, work time.Duration) *request {
	w := d.drawJob(today, work)
	w.size, w.spare = d.drawSize([]int{1, 1, 1, 1, 1, 1, 2, 2, 2, 4}[d.IntN(10)]), d.chance(10)
	switch d.IntN(10) {
	case 0:
		w.gpu.Model = string(a100)
	case 1, 2:
		w.gpu.Memory = 40 << 30
	}
	if d.chance(50) {
		w.data = d.datasets[user]
	}
	if d.chance(5) {
		w.hangs = d.between(4*time.Hour, day)
	}
	return d.add(training, user, w)
}
