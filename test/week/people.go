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
	gpuMemory   = 48 << 30

	day      = 24 * time.Hour
	deadline = 4*day + 12*time.Hour
)

// span is a time from its beginning to just before its end.
type span struct{ from, to time.Duration }

func (s span) has(t time.Duration) bool { return s.from <= t && t < s.to }

// request is a notebook or a job as its owner plans it. It does not depend on what the cluster does.
type request struct {
	name, owner string
	gpus, hosts int   // GPUs on each host
	share       int64 // of its one GPU, in bytes; 0 for all of it
	// ends is how long it takes to end after SIGTERM. After the grace it is killed.
	ends time.Duration

	// The owner of a notebook wants it during each of the visits, and works in it during the sessions.
	visits, sessions []span
	tidy             bool          // its owner stops it after a visit
	answers          time.Duration // how soon its owner keeps it after a notice, by day; 0 for never
	keeps            time.Duration // the argument of that keep

	// A job is submitted at a time, and needs some work on all its GPUs.
	submitted, work time.Duration
	checkpoints     time.Duration // the work from one to the next
	saves           bool          // it writes one at SIGTERM, too
	hangs           time.Duration // how long it is idle at its end, until its owner removes it
	sweep           string
	index           int // in the sweep
	spare, urgent   bool
}

func (w *request) isJob() bool { return w.work > 0 }

// count returns as how many GPUs the request counts in a quota.
func (w *request) count() sched.GPUCount {
	if w.share > 0 {
		return sched.GPUCount(w.share) * sched.OneGPU / gpuMemory
	}
	return sched.WholeGPUs(w.gpus * w.hosts)
}

// dice draws the requests.
type dice struct {
	*rand.Rand
	requests []*request
}

func (d *dice) chance(percent int) bool { return d.IntN(100) < percent }

func (d *dice) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(d.Int64N(int64(most-least)))).Truncate(step)
}

func (d *dice) add(kind string, user int, w request) *request {
	w.name, w.owner = fmt.Sprintf("%s%04d", kind, len(d.requests)), fmt.Sprint("user", user)
	d.requests = append(d.requests, &w)
	return &w
}

// drawRequests returns all that the lab wants in a week. User 0 is the hog, with two sweeps of this size.
func drawRequests(seed uint64, sweep int) []*request {
	d := &dice{Rand: rand.New(rand.NewPCG(seed, 0))}
	for user := 1; user < users; user++ {
		d.addNotebooks(user)
		for today := time.Duration(0); today < 5*day; today += day {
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
	small.hosts, small.gpus, large.hosts, large.gpus = 2, 1, 2, gpusPerHost
	for _, today := range []time.Duration{0, 2 * day} {
		like := d.drawJob(today, 0)
		for i := range sweep {
			like.sweep, like.index, like.work = fmt.Sprint("sweep", int(today/day)), i+1, d.between(2*time.Hour, 6*time.Hour)
			d.add("member", 0, like)
		}
	}
	return d.requests
}

// addNotebooks adds the one that a user comes back to, and maybe one that is used for a day and then forgotten.
func (d *dice) addNotebooks(user int) {
	like := request{gpus: 1, hosts: 1, tidy: d.chance(30), ends: step}
	if d.chance(50) {
		like.ends = day // it ignores the signal
	}
	if d.chance(40) {
		like.answers, like.keeps = d.between(step, 20*time.Minute), time.Duration(d.IntN(2))*8*time.Hour
	}
	usual := d.add("notebook", user, like)
	for today, chance := range []int{80, 80, 80, 90, 80, 15, 15} {
		if d.chance(chance) {
			d.addVisit(usual, time.Duration(today)*day)
		}
	}
	if d.chance(50) {
		like.tidy, like.answers, like.gpus = false, 0, 1+d.IntN(2)
		d.addVisit(d.add("forgotten", user, like), time.Duration(d.IntN(4))*day)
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
		gpus: 1, hosts: 1, submitted: today + d.between(9*time.Hour, 19*time.Hour), work: work.Truncate(step),
		checkpoints: d.between(15*time.Minute, time.Hour), saves: d.chance(50), ends: d.between(step, 3*step),
	}
}

func (d *dice) addTraining(user int, today, work time.Duration) *request {
	w := d.drawJob(today, work)
	w.gpus, w.spare = []int{1, 1, 1, 1, 1, 1, 2, 2, 2, 4}[d.IntN(10)], d.chance(10)
	if d.chance(5) {
		w.hangs = d.between(4*time.Hour, day)
	}
	return d.add("training", user, w)
}
