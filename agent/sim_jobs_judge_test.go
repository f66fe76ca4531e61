package agent

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

// jobsWithin is how long a whole cluster with capacity may start no job although one is due. It tries a host again after
// a minute.
const jobsWithin = 90 * time.Second

// judgeJobs frees capacity, lets all jobs end, and compares what the engines have run with what clients have asked for.
func (s *simulation) judgeJobs() (wrong []string) {
	s.removeWorks()
	s.batch.pause(false)
	undone := s.undone()
	for since, runs := time.Now(), 0; len(undone) > 0 && time.Since(since) < jobsWithin; undone = s.undone() {
		if time.Sleep(time.Second); s.countRuns() > runs {
			since, runs = time.Now(), s.countRuns()
		}
	}
	time.Sleep(5 * time.Second) // for runs that should not follow
	s.outcome.Runs = s.countRuns()
	s.batch.mu.Lock()
	defer s.batch.mu.Unlock()
	s.batch.paused = true
	for _, job := range s.batch.sweeps {
		for _, t := range job.tasks {
			for i := range t.runs {
				if why := s.whyForbidden(t, i); why != "" {
					wrong = append(wrong, fmt.Sprintf("%s %s (run %d): %s", t.name, why, i+1, t.describe()))
				}
			}
		}
	}
	return append(wrong, undone...)
}

// removeWorks removes all containers that do not end by themselves, or that keep a place for a start that has failed.
func (s *simulation) removeWorks() {
	docker := s.hosts[0].docker()
	rows, err := docker.ContainerList(s.soon(), container.ListOptions{All: true})
	if err != nil {
		s.wrong("ps after all: %v", err)
	}
	for _, r := range rows {
		name := strings.TrimPrefix(r.Names[0], "/")
		if t := s.batch.tasks[name]; t == nil || t.of.name == "" && t.made == never {
			s.note(-1, "rm %s: %v", name, docker.ContainerRemove(s.soon(), r.ID, container.RemoveOptions{Force: true}))
		}
	}
}

func (s *simulation) countRuns() (n int) {
	s.batch.change(func() {
		for _, t := range s.batch.tasks {
			n += len(t.runs)
		}
	})
	return n
}

// whyForbidden says why a task should not have had this run, or returns "".
func (s *simulation) whyForbidden(t *task, i int) string {
	r, joins := t.runs[i], t.joins
	if t.repeated && t.removed != never { // one of its two creates may take effect after the removal has freed the name
		joins = append(slices.Clip(joins), requestTimes{sent: t.removed, acked: never})
	}
	asked := 1
	for _, join := range joins {
		if join.sent < r.began {
			asked++
		}
	}
	if t.countRounds(i) > asked || i > 0 && t.runs[i-1].ended > r.began {
		return "ran more often than it was asked to"
	}
	for _, stop := range t.stops {
		if stop.acked < r.ended && !slices.ContainsFunc(joins, func(join requestTimes) bool { return join.acked > stop.sent && join.sent < r.began }) {
			return "ran after its stop was acknowledged"
		}
	}
	if why := t.whyApart(r); why != "" {
		return why
	}
	for _, before := range t.predecessors() {
		// One that may have been removed before the create is no predecessor.
		counts := before.made != never && (before.removed == never || before.removed > t.made) && !s.wasDropped(before)
		if counts && !slices.ContainsFunc(before.runs, func(b *run) bool { return b.succeeded() && b.ended <= r.began }) {
			return fmt.Sprintf("started before %s (%s) had succeeded", before.name, before.describe())
		}
	}
	// A member on a removed machine does not count for its job's limit, because the cluster cannot know that it runs.
	beside := 0
	for _, other := range t.of.tasks {
		if slices.ContainsFunc(other.runs, func(o *run) bool { return o.began <= r.began && r.began < o.ended && !s.isAstray(o, r.began) }) {
			beside++
		}
	}
	if t.of.parallel > 0 && beside > t.of.parallel {
		return fmt.Sprintf("was one of %d that ran at once, and its job allows %d", beside, t.of.parallel)
	}
	return ""
}

// countRounds returns how many requests it takes at least to cause the runs up to this one. Each is good for one run
// and for the retries after failures.
func (t *task) countRounds(last int) (rounds int) {
	left := 0
	for _, r := range t.runs[:last+1] {
		if left == 0 {
			rounds, left = rounds+1, 1+t.of.retries
		}
		if left--; r.succeeded() && t.of.nodes == 0 { // a gang is retried as a whole
			left = 0
		}
	}
	return rounds
}

func (t *task) predecessors() []*task {
	if t.of.after == nil {
		return nil
	}
	return t.of.after.tasks
}

// isAstray reports whether a run was, at that time, on a machine that had been taken out of the cluster under it.
func (s *simulation) isAstray(r *run, at int64) bool {
	return s.reborn[r.host.name] && slices.ContainsFunc(s.outs, func(o absence) bool { return o.host == r.host && o.since <= at && r.began <= o.at })
}

// wasDropped reports whether the task was made on an empty disk, and has gone with it.
func (s *simulation) wasDropped(t *task) bool { return slices.Contains(s.disks.discarded, t.name) }

// undone returns the tasks that run, or that must still run.
func (s *simulation) undone() (wrong []string) {
	var open []*task
	s.batch.change(func() {
		for _, job := range s.batch.sweeps {
			for _, t := range job.tasks {
				if last := t.lastRun(); last != nil && last.ended == never || t.isDue() && !s.wasDropped(t) && !slices.ContainsFunc(t.peers(), s.wasDropped) && !slices.ContainsFunc(t.predecessors(), s.mayBar) {
					open = append(open, t)
				}
			}
		}
	})
	for _, t := range open {
		// A job need not run if it or a predecessor is shown as lost, or with an engine's error.
		told := s.tellOf(t)
		if isExcuse(told) || slices.ContainsFunc(t.predecessors(), func(before *task) bool { return isExcuse(s.tellOf(before)) }) {
			continue
		}
		s.batch.change(func() {
			wrong = append(wrong, fmt.Sprintf("%s can run, and does not (%s): %s", t.name, told, t.describe()))
		})
	}
	return wrong
}

func (t *task) lastRun() *run {
	if len(t.runs) == 0 {
		return nil
	}
	return t.runs[len(t.runs)-1]
}

// isWanted reports whether no stop may have been the last word of the clients.
func (t *task) isWanted() bool {
	return !slices.ContainsFunc(t.stops, func(stop requestTimes) bool {
		return !slices.ContainsFunc(t.joins, func(join requestTimes) bool { return join.sent > stop.acked && join.acked != never })
	})
}

// isDue reports whether the cluster owes the task a run, once its predecessors have succeeded.
func (t *task) isDue() bool {
	last := t.lastRun()
	switch {
	case t.of.nodes > 0:
		return t.starves()
	case t.made == never || t.removed != never || !t.isWanted():
		return false
	case last == nil || slices.ContainsFunc(t.joins, func(join requestTimes) bool { return join.acked != never && join.sent > last.ended }):
		return true
	}
	return !last.succeeded() && len(t.runs) <= t.of.retries
}

// mayBar reports whether a predecessor may keep its successors waiting for ever. A removal after its success does not.
func (s *simulation) mayBar(t *task) bool {
	last := t.lastRun()
	return last == nil || !last.succeeded() || last.ended > t.removed || !t.isWanted() || s.wasDropped(t) || t.of.nodes > 0 && !t.isUntouched() ||
		t.removed != never && (len(t.joins) > 0 || s.isAstray(last, t.removed))
}

// tellOf returns what the cluster tells a user about a task.
func (s *simulation) tellOf(t *task) string {
	var job protocol.Job
	if t.of.name == "" {
		if s.isListedLost(t.name) {
			return "lost with host"
		}
		if p := s.hosts[0].placement(t.name); p != nil {
			return p.State().String() + ": " + p.Why
		}
	} else if err := s.hosts[0].ask(http.MethodGet, protocol.PathJobs+"/"+t.of.name, &job); err != nil {
		return err.Error()
	}
	for _, m := range job.Members {
		if m.Name == t.name && job.Nodes > 0 {
			return fmt.Sprintf("%s: %s, of %+v", m.State, m.Why, job.Members)
		}
		if m.Name == t.name {
			return string(m.State) + ": " + m.Why
		}
	}
	return "it is unknown"
}

// isListedLost reports whether "ps -a" shows a lost container of that name.
func (s *simulation) isListedLost(name string) bool {
	rows, _ := s.hosts[0].docker().ContainerList(s.soon(), container.ListOptions{All: true})
	return slices.ContainsFunc(rows, func(r container.Summary) bool { return r.Names[0] == "/"+name && r.State == "lost" })
}

// isExcuse reports whether a user is told of a fault for which a task need not run: its host is gone, or an engine has
// reported an error.
func isExcuse(told string) bool {
	return strings.Contains(told, "lost with host") || strings.Contains(told, "after the fact") || isGangExcuse(told)
}
