package week

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/test/promises"
)

// promisedWait is how long a request within its quota may wait while preemption would make room.
const promisedWait = notice + grace

// Promise is a rule by which a week is judged.
type Promise string

// The promises.
const (
	QuotaStarts    Promise = "a request within quota gets GPUs that others hold over quota"
	IdleYields     Promise = "a request within quota gets the GPUs of idle containers"
	FirstGoesFirst Promise = "later work keeps the first request from no free GPU"
	HardLimitHolds Promise = "containers with --rm keep to the hard limit"
	StopsAreJust   Promise = "each preemption has a reason"
	PlansSettle    Promise = "the leader settles on a plan that the holders can carry out"
)

// Breach is a broken promise. The week goes on after it.
type Breach struct {
	Promise Promise
	What    string
	task    string // each counts once for a promise
}

// claim is a waiter's right to start within promisedWait.
type claim struct {
	holds bool
	age   time.Duration
}

// record is what the judges remember of a task.
type record struct {
	after           ledger.Reason // why it has been preempted, if that has put it in the queue
	onQuota, onIdle claim         // see QuotaStarts and IdleYields
	pushed          map[*task]int // how often these have been preempted for it since its owner has last started it
}

func (l *lab) breachf(promise Promise, task, format string, args ...any) {
	if !slices.ContainsFunc(l.Breaches, func(b Breach) bool { return b.Promise == promise && b.task == task }) {
		l.Breaches = append(l.Breaches, Breach{promise, l.stampf(format, args...), task})
	}
}

// describeBeforeStart returns the present moment with a waiting task in the queue, also if [lab.describe] leaves the task out.
func (l *lab) describeBeforeStart(t *task) *promises.Cluster {
	c := l.describe()
	if !slices.ContainsFunc(c.Waiting, func(w *promises.Work) bool { return w.Name == t.ids[0] }) {
		c.Waiting = append(c.Waiting, l.describeQueued(t))
	}
	return c
}

// checkStart judges the start of a task by the cluster before that start.
func (l *lab) checkStart(t *task, c *promises.Cluster) {
	for _, started := range l.describeRunning(t) {
		if err := l.overtaking.Start(c, started); err != nil {
			l.breachf(FirstGoesFirst, c.First().Name, "%v", err)
		}
		if c.ExceedsHardLimit(started) {
			l.breachf(HardLimitHolds, t.name, "%s opens a GPU beyond its owner's hard limit", t.name)
		}
	}
}

// checkStop judges the stop of t for the waiter w.
func (l *lab) checkStop(t *task, reason ledger.Reason, w *task) {
	l.Stops[reason]++
	if w == nil || w.state != waiting {
		l.breachf(StopsAreJust, t.name, "%s is stopped while no request waits for it", t.name)
		return
	}
	c, request := l.describe(), l.describeQueued(w)
	victims := l.selectRunning(c, func(v *task) bool { return slices.Contains(l.LeavingFor(w.ids[0]), l.Placement(v.ids[0])) })
	victim := l.selectRunning(c, func(v *task) bool { return v == t })[0]
	told := t.noticed > 0 && l.now-t.noticed >= notice
	if !map[ledger.Reason]bool{
		ledger.ReasonSpare: t.spare,
		ledger.ReasonQuota: c.MayStop(victim, request, victims),
		ledger.ReasonIdle:  told && l.now-notice >= l.idleAt(t),
		ledger.ReasonTime:  told && l.now-notice >= l.overAt(t),
	}[reason] {
		l.breachf(StopsAreJust, t.name, "%s is stopped for %s for the reason %s, which does not hold", t.name, w.name, reason)
	}
	for _, v := range victims { // the waiter's own idle containers make room in its quota
		v.Leaving = true
	}
	if c.Waiting = nil; !c.IsWithinQuota(request) {
		l.breachf(StopsAreJust, t.name, "%s is stopped for %s, which is not within its quota", t.name, w.name)
	}
	if w.pushed[t]++; w.pushed[t] > 1 && t.pushed[w] > 0 {
		l.breachf(StopsAreJust, t.name, "%s and %s preempt each other in turn", t.name, w.name)
	}
}

func (l *lab) selectRunning(c *promises.Cluster, wanted func(*task) bool) []*promises.Work {
	return slices.DeleteFunc(slices.Clone(c.Running), func(r *promises.Work) bool { return !wanted(l.named[r.Name]) })
}

// checkQueue judges the queue when the leader has nothing left to do, and finds the waiters' claims.
func (l *lab) checkQueue() {
	c := l.describe()
	if err := l.overtaking.Check(c); err != nil {
		l.breachf(FirstGoesFirst, c.First().Name, "%v", err)
	}
	for _, t := range l.tasks {
		t.onQuota.holds, t.onIdle.holds = false, false
	}
	idlers := l.selectRunning(c, func(t *task) bool { return l.Limits && l.now >= l.idleAt(t) })
	for _, w := range c.Waiting {
		if w.GPUs == 0 || !c.IsWithinQuota(w) {
			continue
		}
		t := l.named[w.Name]
		t.onQuota.holds = c.FindVictims(w) != nil
		// A job that was idle itself would only take turns with other idle containers.
		t.onIdle.holds = l.Limits && t.after != ledger.ReasonIdle && !c.Fits(w) && fitsBesideEarmarks(c, w, idlers)
	}
}

// fitsBesideEarmarks reports whether a request has room without some containers, beside the requests for which room is being made.
func fitsBesideEarmarks(c *promises.Cluster, w *promises.Work, gone []*promises.Work) bool {
	hosts := 0
	for _, node := range w.OnHosts {
		all := *w
		all.OnHosts, all.Nodes = []string{node}, 1
		for _, other := range c.Waiting {
			if other != w && slices.Contains(other.Vacated, node) {
				all.GPUs, all.Cores, all.Memory = all.GPUs+other.GPUs, all.Cores+other.Cores, all.Memory+other.Memory
			}
		}
		if c.Fits(&all, gone...) {
			hosts++
		}
	}
	return hosts >= w.Nodes
}

// noteAnswer records that the owner of a task with a notice keeps it, or works again. The next idle container has a right to
// a whole notice.
func (l *lab) noteAnswer(t *task) {
	if w := l.WaiterOf(l.Placement(t.ids[0])); w != nil {
		l.named[w.ID].onIdle.age = 0
	}
}

// countOverdue lets a step pass for the claims.
func (l *lab) countOverdue() {
	age := func(t *task, c *claim, promise Promise) {
		if c.age += step; !c.holds {
			c.age = 0
		}
		if c.age == promisedWait+step {
			l.breachf(promise, t.name, "%s has waited for more than %s while preemption would make room", t.name, promisedWait)
		}
		l.LongestClaim = max(l.LongestClaim, c.age)
	}
	for _, t := range l.tasks {
		age(t, &t.onQuota, QuotaStarts)
		age(t, &t.onIdle, IdleYields)
	}
}
