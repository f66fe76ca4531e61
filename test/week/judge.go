package week

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// Promise is how long a container within its owner's quota may wait while GPUs are idle.
const Promise = notice + grace

// Result is what has happened in a week.
type Result struct {
	// These are times of GPUs. Lost is the part of Worked that had to be done again.
	Capacity, Held, Worked, Lost time.Duration
	// InNotebooks is how long people have worked in notebooks.
	InNotebooks time.Duration
	Waits       []Wait
	Stops       map[ledger.Reason]int
	// InTime is how many of the jobs for the deadline have ended before it.
	InTime int
	// Overdue is the longest that a container within its owner's quota has waited at a stretch while idle GPUs would
	// have given it capacity. OverdueAtAll is the same without the exceptions of [lab.checkPromise].
	Overdue, OverdueAtAll time.Duration
	// Faults are the rules that were broken. The week ends with the step that has the first one.
	Faults []string
}

// FindLongestLargeWait returns the most that a job for a whole host has waited within its owner's quota.
func (r *Result) FindLongestLargeWait() (longest time.Duration) {
	for _, w := range r.Waits {
		if w.Large {
			longest = max(longest, w.Entitled)
		}
	}
	return longest
}

// Wait is the time from a create, a start or a stop by the cluster until the container runs.
type Wait struct {
	For time.Duration
	// Within says that all that its owner held and waited for at the beginning was within the quota.
	Within bool
	// Served is false if its owner gave up, or the week ended.
	Served bool
	// Hog says that it is a member of a sweep.
	Hog bool
	// Notebook says that it is no job.
	Notebook bool
	// Large says that it needs all four GPUs of a host.
	Large bool
	// Entitled is the part of For in which it would have been within the quota, beside all that its owner held.
	Entitled time.Duration
}

// account is what the judge remembers of a task.
type account struct {
	wait                  Wait
	after                 ledger.Reason // why it has been preempted, if that has put it in the queue
	overdue, overdueAtAll time.Duration
	pushed                map[*task]int // how often these have been preempted for it since its owner has last started it
	capacityFreed         bool          // others have been preempted for its present wait or run
	reservedBefore        []string      // see [lab.noteReserved]
}

// countGPUs returns how many GPUs count for the quota of a user in tasks with these states.
func (l *lab) countGPUs(owner string, states ...state) (gpus sched.GPUCount) {
	for _, t := range l.tasks {
		if !t.spare && t.owner == owner && slices.Contains(states, t.state) {
			gpus += t.count()
		}
	}
	return gpus
}

// countOwnVictims returns how many GPUs of a waiter's owner still count as running, and go for it.
func (l *lab) countOwnVictims(w *task) (gpus sched.GPUCount) {
	for _, p := range l.LeavingFor(w.ids[0]) {
		if t := l.named[p.ID]; t.owner == w.owner && !t.spare && t.state == running {
			gpus += t.count() / sched.GPUCount(t.hosts)
		}
	}
	return gpus
}

// countFree returns the free GPUs by node.
func (l *lab) countFree() map[string]int {
	free := map[string]int{}
	for _, node := range l.cluster.nodes {
		free[node] = gpusPerHost
	}
	for _, t := range l.tasks {
		for rank := 0; t.state >= running && rank < t.hosts; rank++ {
			free[t.nodes[rank]] -= t.gpus
		}
	}
	return free
}

func (l *lab) idleAt(t *task) time.Duration { return max(t.worked+idle, t.kept+idle, t.keptUntil) }

func (l *lab) overAt(t *task) time.Duration {
	return max(t.started+timeLimit, t.kept+timeLimit, t.keptUntil)
}

func (l *lab) beginWait(t *task, after ledger.Reason) {
	if after == "" {
		t.pushed = map[*task]int{}
	}
	t.state, t.since, t.after, t.overdue, t.overdueAtAll, t.capacityFreed = waiting, l.now, after, 0, 0, false
	t.wait = Wait{Within: !t.spare && l.countGPUs(t.owner, waiting, running) <= sched.WholeGPUs(l.Quota), Hog: t.sweep != "", Notebook: !t.isJob(), Large: t.gpus == gpusPerHost}
}

func (l *lab) endWait(t *task, served bool) {
	t.wait.For, t.wait.Served = l.now-t.since, served
	l.Waits = append(l.Waits, t.wait)
}

func (l *lab) noteFinished(t *task) {
	if t.urgent && l.now <= deadline {
		l.InTime++
	}
}

// checkStop holds the stop of t for the waiter w against the rules.
func (l *lab) checkStop(t *task, reason ledger.Reason, w *task) {
	if l.Stops == nil {
		l.Stops = map[ledger.Reason]int{}
	}
	l.Stops[reason]++
	if w == nil || w.state != waiting || w.spare || l.countGPUs(w.owner, running)-l.countOwnVictims(w)+w.count() > sched.WholeGPUs(l.Quota) {
		l.failf("%s is stopped while none waits for it within a quota", t.name)
		return
	}
	told := t.noticed > 0 && l.now-t.noticed >= notice
	if !map[ledger.Reason]bool{
		ledger.ReasonSpare: t.spare,
		ledger.ReasonQuota: l.countGPUs(t.owner, running) > sched.WholeGPUs(l.Quota),
		ledger.ReasonIdle:  told && l.now-notice >= l.idleAt(t),
		ledger.ReasonTime:  told && l.now-notice >= l.overAt(t),
	}[reason] {
		l.failf("%s is stopped for the reason %s, which does not hold", t.name, reason)
	}
	w.pushed[t]++
	w.capacityFreed = true
	if w.pushed[t] > 1 && t.pushed[w] > 0 || t.capacityFreed && reason == ledger.ReasonQuota {
		l.failf("%s got its place from others, and %s pushes it out in turn", t.name, w.name)
	}
}

// checkStart holds the start of t against the hosts that are reserved: none that is spare or over its owner's quota
// starts on a host that is reserved for a waiter within a quota.
func (l *lab) checkStart(t *task) {
	if !l.Limits || t.capacityFreed || !t.spare && l.countGPUs(t.owner, running)+t.count() <= sched.WholeGPUs(l.Quota) {
		return
	}
	for _, w := range l.tasks {
		if w.state != waiting || w.owner == t.owner || w.spare || l.countGPUs(w.owner, running)+w.count() > sched.WholeGPUs(l.Quota) {
			continue
		}
		if p := l.Placement(w.ids[0]); p.Waits() && slices.ContainsFunc(w.reservedBefore, func(node string) bool {
			return slices.Contains(t.nodes, node) && slices.Contains(p.QueueEntry.ReservedNodes(), node)
		}) {
			l.failf("%s starts beyond its owner's quota on a host that is kept for %s", t.name, w.name)
		}
	}
}

// noteReserved records the hosts that are reserved at the beginning of a step. One that is chosen later may follow a start.
func (l *lab) noteReserved(t *task) {
	if t.reservedBefore = nil; t.state == waiting {
		t.reservedBefore = l.Placement(t.ids[0]).QueueEntry.ReservedNodes()
	}
}

// noteAnswer records that the owner of a task with a notice keeps it, or works again.
func (l *lab) noteAnswer(t *task) {
	if w := l.WaiterOf(l.Placement(t.ids[0])); w != nil {
		l.named[w.ID].overdue = 0
	}
}

// checkPromise adds a step for those who wait within their quotas while idle GPUs would give them capacity. The
// promise has three exceptions:
//   - When a notice is answered, the count begins again: the next idle container has a right to a whole notice.
//   - Capacity that is being made for another waiter does not count, and fills the quota of that waiter's owner. Nor do the
//     free GPUs of a host that is reserved softly for another waiter, if the owner asks for more than the quota.
//   - A job that is in the queue because it was idle itself does not count.
func (l *lab) checkPromise() {
	if !l.HasQueue() {
		return
	}
	free, idle, promised, held := l.countFree(), map[string]int{}, map[string]int{}, map[string]int{}
	for _, t := range l.tasks {
		if t.state == running && !t.spare {
			held[t.owner] += t.gpus * t.hosts
		}
		for rank := 0; t.state >= running && l.now >= l.idleAt(t) && rank < t.hosts; rank++ {
			idle[t.nodes[rank]] += t.gpus
		}
	}
	coming := map[string]int{} // by owner
	for _, w := range l.Earmarked() {
		for _, node := range w.QueueEntry.Earmarked {
			promised[node] += len(w.Request.GPUs)
			coming[w.Owner] += len(w.Request.GPUs)
		}
	}
	reservedFor, asked := map[string]*task{}, map[string]int{} // by node; by owner
	for _, t := range l.tasks {
		if (t.state == waiting || t.state == running) && !t.spare {
			asked[t.owner] += t.gpus * t.hosts
		}
		if t.state == waiting && l.Placement(t.ids[0]).QueueEntry.Soft {
			for _, node := range l.Placement(t.ids[0]).QueueEntry.ReservedNodes() {
				reservedFor[node] = t
			}
		}
	}
	for _, t := range l.tasks {
		if t.state != waiting {
			continue
		}
		within := !t.spare && held[t.owner]+t.gpus*t.hosts <= l.Quota
		if within {
			t.wait.Entitled += step
		}
		if t.overdueAtAll += step; !within || !l.hasCapacity(t, idle, func(node string) int { return free[node] }) {
			t.overdueAtAll = 0
		}
		earmarked := l.Placement(t.ids[0]).QueueEntry.Earmarked
		filled := earmarked == nil && held[t.owner]+coming[t.owner]+t.gpus*t.hosts > l.Quota
		if t.overdue += step; t.overdueAtAll == 0 || filled || t.after == ledger.ReasonIdle || !l.hasCapacity(t, idle, func(node string) int {
			if slices.Contains(earmarked, node) {
				return free[node] - promised[node] + t.gpus
			}
			if w := reservedFor[node]; w != nil && w != t && asked[t.owner] > l.Quota {
				return -promised[node]
			}
			return free[node] - promised[node]
		}) {
			t.overdue = 0
		}
		l.Overdue, l.OverdueAtAll = max(l.Overdue, t.overdue), max(l.OverdueAtAll, t.overdueAtAll)
	}
}

// hasCapacity reports whether idle GPUs, with the free ones, would give a task capacity. Once it has run, it needs the
// hosts that have its files.
func (l *lab) hasCapacity(t *task, idle map[string]int, free func(node string) int) bool {
	nodes, fitting, idlers := t.nodes, 0, 0
	if nodes == nil {
		nodes = l.cluster.nodes
	}
	for _, node := range nodes {
		if idle[node]+free(node) >= t.gpus {
			fitting, idlers = fitting+1, idlers+idle[node]
		}
	}
	return fitting >= t.hosts && idlers > 0
}
