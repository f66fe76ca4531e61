package usage

import "time"

const (
	// coreShare is the part of a core that a container may use while it is idle: a twentieth.
	coreShare = 20
	// maxCredit is how much of that share it can save up. It covers the ticks of a server that waits for
	// requests, and not a computation of a second.
	maxCredit = 500 * time.Millisecond
)

// cpuWatch finds work in the readings of a container's CPU time.
type cpuWatch struct {
	read   time.Time // of the latest reading; zero if that has failed
	used   time.Duration
	credit time.Duration
	// active is the time of the last reading that showed work, or that showed nothing.
	active time.Time
	// moved is the time of the last reading that showed any CPU time at all since the one before.
	moved time.Time
}

// note takes a reading.
func (w *cpuWatch) note(used time.Duration, err error, now time.Time) {
	if err != nil {
		*w = cpuWatch{active: now}
		return
	}
	credit := w.credit + now.Sub(w.read)/coreShare - (used - w.used)
	if w.read.IsZero() || used < w.used || credit <= 0 {
		w.active, credit = now, 0
	}
	if !w.read.IsZero() && used != w.used {
		w.moved = now
	}
	w.read, w.used, w.credit = now, used, min(credit, maxCredit)
}

// lastActive returns when the container last worked. That is now if the latest reading does not show it idle.
func (w *cpuWatch) lastActive(now time.Time) time.Time {
	if !w.read.After(w.active) {
		return now
	}
	return w.active
}

// isWorking reports whether the latest reading shows work.
func (w *cpuWatch) isWorking() bool { return w.used > 0 && !w.read.After(w.active) }
