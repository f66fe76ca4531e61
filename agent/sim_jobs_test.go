package agent

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// never is the time, in the history, of what has not happened.
const never = math.MaxInt64

// batch is what a simulation knows of containers whose programs end by themselves: what clients have asked, and what
// engines have run. Nothing in it comes from the ledger.
type batch struct {
	mu     sync.Mutex // guards all below, and what it refers to; engines take it with their own lock held
	rng    *rand.Rand
	sweeps []*sweep
	tasks  map[string]*task // by name
	paused bool             // no program ends
	over   []func()         // the ends that are due meanwhile
}

// sweep is a job. One without a name has a container of a docker client that may have to wait in the queue.
type sweep struct {
	name              string
	after             *sweep // or nil
	retries, parallel int
	nodes             int // of a gang, or 0
	tasks             []*task
}

// task is a container of a sweep.
type task struct {
	name string
	of   *sweep
	// made is when the cluster has promised to run it, and removed when a client first tried to remove it.
	made, removed int64
	repeated      bool // its create was sent again
	stops, joins  []requestTimes
	runs          []*run
}

// requestTimes has the times at which a request was sent and acknowledged. One without an acknowledgement may take effect at
// any time.
type requestTimes struct{ sent, acked int64 }

// run is a container's life from a start to the next end, as its engine saw it.
type run struct {
	host         *simHost
	began, ended int64
	code         int
}

func (r *run) succeeded() bool { return r.ended != never && r.code == 0 }

// program records the starts and ends on a machine, and ends each run of a task after a while.
func (s *simulation) program(m *simHost) func(enginetest.Transition) {
	b := &s.batch
	return func(c enginetest.Transition) {
		b.mu.Lock()
		defer b.mu.Unlock()
		t := b.tasks[c.Name]
		if t == nil {
			return
		}
		s.logs.note("engine of %s: %+v", m.name, c)
		if !c.Running {
			for _, r := range t.runs {
				if r.host == m && r.ended == never {
					r.ended, r.code = s.history.now(), c.Code
				}
			}
			return
		}
		r, code := &run{host: m, began: s.history.now(), ended: never}, []int{0, 0, 0, 1}[b.rng.IntN(4)]
		t.runs = append(t.runs, r)
		var end func()
		end = func() {
			b.mu.Lock()
			due := r.ended == never && !b.paused && !t.hangs(r)
			if b.paused {
				b.over = append(b.over, end)
			}
			b.mu.Unlock()
			if due {
				m.twin.Exit(c.ID, code)
			}
		}
		time.AfterFunc(time.Duration(max(0, b.rng.IntN(2500)-500))*time.Millisecond, end)
	}
}

// pause keeps programs from ending, so that the cluster comes to rest, or lets them go on.
func (b *batch) pause(on bool) {
	b.mu.Lock()
	over := b.over
	b.paused, b.over = on, nil
	b.mu.Unlock()
	for _, end := range over {
		end()
	}
}

// change calls do with the lock held.
func (b *batch) change(do func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	do()
}

// add adds a task to a sweep, before its create is sent.
func (b *batch) add(to *sweep, name string) *task {
	t := &task{name: name, of: to, made: never, removed: never}
	b.change(func() {
		if b.tasks[name], to.tasks = t, append(to.tasks, t); len(to.tasks) == 1 {
			b.sweeps = append(b.sweeps, to)
		}
	})
	return t
}

// submitter is a client that submits jobs and looks after them.
type submitter struct {
	*simClient
	jobs []*sweep
}

func (c *submitter) actions() []action {
	return []action{{4, c.submit}, {3, c.stopMember}, {4, c.retry}, {2, c.removeMember}, {2, c.startLate}, {3, c.useArchived}}
}

// submit creates the members of a sweep. It repeats a create that has failed, as a second submit does.
func (c *submitter) submit() {
	c.count++
	job := &sweep{name: fmt.Sprint("job", c.count), retries: c.rng.IntN(3), parallel: c.rng.IntN(3)}
	labels := url.Values{protocol.LabelJob: {job.name}, protocol.LabelJobRetries: {fmt.Sprint(job.retries)}, protocol.LabelJobParallel: {fmt.Sprint(job.parallel)}}
	if len(c.jobs) > 0 && c.rng.IntN(2) == 0 {
		job.after = c.jobs[c.rng.IntN(len(c.jobs))]
		labels.Set(protocol.LabelJobAfter, job.after.name)
	}
	c.jobs = append(c.jobs, job)
	gpus, size := c.rng.IntN(2), 1+c.rng.IntN(3)
	if c.rng.IntN(3) == 0 {
		job.nodes, job.parallel = size, 0
		labels.Set(protocol.LabelJobNodes, fmt.Sprint(size))
		labels.Del(protocol.LabelJobParallel)
	}
	for i := range size {
		t := c.batch.add(job, protocol.MemberName(job.name, i+1))
		labels.Set(protocol.LabelJobIndex, fmt.Sprint(i+1))
		for range 2 {
			if c.createTask(c.any(), wanted{name: t.name, gpus: gpus, share: c.chooseShare(t.name), labels: labels.Encode()}) {
				c.batch.change(func() { t.made = c.history.now() })
				break
			}
			c.batch.change(func() { t.repeated = true })
		}
	}
}

// createTask sends a create, and reports whether it was acknowledged.
func (c *submitter) createTask(by *simHost, want wanted) bool {
	ctx, cancel := c.patience()
	defer cancel()
	id, err := by.create(ctx, want)
	c.note(c.id, "create %+v by %s: %.12s %v", want, by.name, id, err)
	return err == nil
}

// someMember returns a member of one of the latest jobs, or nil.
func (c *submitter) someMember() *task {
	if len(c.jobs) == 0 {
		return nil
	}
	job := c.jobs[len(c.jobs)-1-c.rng.IntN(min(2, len(c.jobs)))]
	return job.tasks[c.rng.IntN(len(job.tasks))]
}

func (c *submitter) stopMember() {
	if t := c.someMember(); t != nil {
		c.stopTask(t)
	}
}

func (c *submitter) stopTask(t *task) {
	c.batch.change(func() {
		for _, peer := range t.peers() {
			peer.stops = append(peer.stops, requestTimes{c.history.now(), never})
		}
	})
	c.record(&t.stops, "stop "+t.name, func(ctx context.Context, by *simHost) error {
		none := 0
		return by.docker().ContainerStop(ctx, t.name, container.StopOptions{Timeout: &none})
	})
}

// record sends a request to any machine, and adds it to a list.
func (c *submitter) record(to *[]requestTimes, what string, send func(context.Context, *simHost) error) {
	ctx, cancel := c.patience()
	defer cancel()
	by, r := c.any(), requestTimes{c.history.now(), never}
	err := send(ctx, by)
	if c.note(c.id, "%s by %s: %v", what, by.name, err); err == nil {
		r.acked = c.history.now()
	}
	c.batch.change(func() { *to = append(*to, r) })
}

func (c *submitter) retry() {
	if t := c.someMember(); t != nil {
		c.retryJobOf(t)
	}
}

// retryJobOf puts the failed and the stopped members of a job in the queue again.
func (c *submitter) retryJobOf(some *task) {
	var job protocol.Job
	if c.any().ask(http.MethodGet, protocol.PathJobs+"/"+some.of.name, &job) != nil {
		return
	}
	for _, m := range job.Members {
		if m.State == protocol.JobFailed || m.State == protocol.JobStopped {
			c.batch.change(func() {
				for _, peer := range some.of.tasks[m.Index-1].peers() {
					peer.joins = append(peer.joins, requestTimes{c.history.now(), never})
				}
			})
			c.record(&some.of.tasks[m.Index-1].joins, "retry "+m.Name, func(ctx context.Context, by *simHost) error { return by.joinQueue(ctx, m.Name) })
		}
	}
}

// joinQueue puts a container in the queue.
func (h *member) joinQueue(ctx context.Context, name string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+net.JoinHostPort(h.ip, socketPort)+"/ddocker/queue/"+name+"/join", nil)
	if err != nil {
		return err
	}
	resp, err := h.of.web.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		return wire.ReadError(resp)
	}
	return nil
}

func (c *submitter) removeMember() {
	if t := c.someMember(); t != nil {
		c.removeTask(t)
	}
}

func (c *submitter) removeTask(t *task) {
	ctx, cancel := c.patience()
	defer cancel()
	by := c.any()
	inQueue := by.placement(t.name).HasQueueEntry()
	c.batch.change(func() {
		if t.removed = min(t.removed, c.history.now()); inQueue { // the removal begins with a stop
			t.stops = append(t.stops, requestTimes{c.history.now(), never})
		}
	})
	err := by.docker().ContainerRemove(ctx, t.name, container.RemoveOptions{Force: true})
	c.note(c.id, "rm %s by %s: %v", t.name, by.name, err)
}

// startLate is "docker run" with the label ddocker.wait, whose start is held up. Somebody may stop the container
// meanwhile.
func (c *submitter) startLate() {
	c.count++
	t, by := c.batch.add(&sweep{}, fmt.Sprint("late", c.count)), c.any()
	if !c.createTask(by, wanted{name: t.name, gpus: 1, wait: true}) {
		return
	}
	p := by.placement(t.name)
	inQueue, stopped := p != nil && p.Start != "", c.rng.IntN(3) == 0
	if inQueue {
		c.batch.change(func() { t.made = c.history.now() })
	}
	c.probes.Go(func() {
		if inQueue && stopped {
			time.Sleep(time.Duration(c.rng.IntN(2000)) * time.Millisecond)
			c.stopTask(t)
		}
		time.Sleep(time.Duration(c.rng.IntN(8000)) * time.Millisecond)
		var starts []requestTimes
		c.record(&starts, "late start of "+t.name, func(ctx context.Context, by *simHost) error {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // it may have no capacity for a long time
			defer cancel()
			return by.docker().ContainerStart(ctx, t.name, container.StartOptions{})
		})
		c.mu.Lock()
		outs := slices.Clone(c.outs)
		c.mu.Unlock()
		c.batch.change(func() {
			t.made = min(t.made, starts[0].acked)
			if t.asksAgain(outs) {
				t.joins = []requestTimes{{starts[0].sent, never}}
			}
		})
	})
}

// asksAgain reports whether a late start may count as a request for a run: after the stop of another run, and if the
// container is back from an absence and not adopted yet.
func (t *task) asksAgain(outs []absence) bool {
	return slices.ContainsFunc(t.runs, func(r *run) bool {
		return slices.ContainsFunc(t.stops, func(stop requestTimes) bool { return r.began < stop.acked }) ||
			slices.ContainsFunc(outs, func(o absence) bool { return o.host == r.host && t.made < o.at })
	})
}

// describe returns all that is known of a task.
func (t *task) describe() string {
	when := func(at int64) string {
		if at == never {
			return "never"
		}
		return time.Duration(at).Round(time.Millisecond).String()
	}
	parts := []string{fmt.Sprintf("%d retries, made %s, removed %s", t.of.retries, when(t.made), when(t.removed))}
	for _, r := range t.runs {
		parts = append(parts, fmt.Sprintf("ran on %s from %s to %s with code %d", r.host.name, when(r.began), when(r.ended), r.code))
	}
	for _, r := range t.stops {
		parts = append(parts, fmt.Sprintf("stop from %s to %s", when(r.sent), when(r.acked)))
	}
	for _, r := range t.joins {
		parts = append(parts, fmt.Sprintf("retry from %s to %s", when(r.sent), when(r.acked)))
	}
	return strings.Join(parts, "; ")
}
