package usage

import (
	"time"

	"ddocker/machine/engine"
)

const (
	// execDelay is how long after its event the process of an exec session is expected.
	execDelay = time.Second
	// maxCheck is Docker's default timeout for health checks. A process tree that lives longer counts as the user's.
	maxCheck = 30 * time.Second
)

// checkFilter takes the time of health checks out of a container's CPU time.
//
// A check shares the container's control group, and often ends between two readings. So the filter adds up the process
// trees of the user instead. Whenever that sum could miss work, all time since the last reading counts.
type checkFilter struct {
	lastExec time.Time // when a user last started an exec session

	read   time.Time
	total  time.Duration     // of the control group
	own    engine.TreeTimes  // the user's trees; empty if they are unknown
	checks map[int]time.Time // when each other tree was first seen
	work   time.Duration
}

// note takes a reading of the control group and of its trees, and returns the CPU time without health checks.
func (f *checkFilter) note(total time.Duration, trees engine.TreeTimes, now time.Time) time.Duration {
	onlyChecksStarted := len(f.own) > 0 && f.read.After(f.lastExec.Add(execDelay))
	own, checks := engine.TreeTimes{}, map[int]time.Time{}
	for root, used := range trees {
		since, wasSeen := f.checks[root]
		if !wasSeen {
			since = now
		}
		if _, isOwn := f.own[root]; isOwn || !onlyChecksStarted || now.Sub(since) > maxCheck {
			own[root] = used
		} else {
			checks[root] = since
		}
	}
	work := total - f.total
	if growth, isComplete := sumGrowth(f.own, own); isComplete && onlyChecksStarted {
		work = min(work, growth)
	}
	f.read, f.total, f.own, f.checks = now, total, own, checks
	f.work += work
	return f.work
}

// sumGrowth returns the CPU time between two readings. It is incomplete if a process has taken its time with it.
func sumGrowth(before, after engine.TreeTimes) (growth time.Duration, isComplete bool) {
	for root, earlier := range before {
		if used, lives := after[root]; !lives || used < earlier {
			return 0, false
		}
	}
	for root, used := range after {
		growth += used - before[root]
	}
	return growth, true
}
