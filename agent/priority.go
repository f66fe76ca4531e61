package agent

import (
	"context"
	"errors"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/clock"
)

const (
	// urgentNice is the nice value of a voter during an election: it gets nine times the share of an
	// ordinary process in its control group. Between groups, the unit's CPUWeight counts.
	urgentNice = -10
	// urgentFor is how long a voter keeps it afterwards, while all other nodes connect again.
	urgentFor = 30 * time.Second
)

// hurryElections calls hurry with true while leaderless reports true and for urgentFor after that,
// and with false at the end of that time. It returns when ctx ends. The whole cluster waits for its
// voters, and on a machine that other programs keep busy, each of their steps would wait its turn.
func hurryElections(ctx context.Context, leaderless func() bool, hurry func(bool)) {
	var until time.Time
	for hurried := false; clock.Tick(ctx, time.Second); {
		if leaderless() {
			until = time.Now().Add(urgentFor)
		}
		if due := time.Now().Before(until); due != hurried {
			hurried = due
			hurry(due)
		}
	}
}

// prioritizeElections runs hurryElections on this process. It never lowers the priority with which
// the agent was started.
func (a *agent) prioritizeElections(ctx context.Context) {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return
	}
	usual := 20 - priority // as the system call counts
	hurryElections(ctx, a.Log.AwaitsElection, func(urgent bool) {
		nice := usual
		if urgent {
			nice = min(usual, urgentNice)
		}
		if err := setNice(nice); err != nil {
			a.Cfg.Logger.Debug("priority not changed", "nice", nice, "err", err)
		}
	})
}

// setNice sets the nice value of this process. Linux keeps one for each thread, and a new thread gets
// that of the one that starts it: so setNice goes on until it finds no new thread.
func setNice(nice int) error {
	done := map[string]bool{}
	for known := -1; known < len(done); {
		known = len(done)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		for _, thread := range threads {
			done[thread.Name()] = true
			id, err := strconv.Atoi(thread.Name())
			if err == nil {
				err = unix.Setpriority(unix.PRIO_PROCESS, id, nice)
			}
			if err != nil && !errors.Is(err, unix.ESRCH) { // a thread may have ended
				return err
			}
		}
	}
	return nil
}
