package runner

import (
	"context"
	"time"

	"ddocker/machine/engine"
)

// Ending says whether a container has gone down with its machine. An agent does not see that happen: it stops before the engine.
type Ending uint8

// The endings.
const (
	EndingNone        Ending = iota
	EndingOwn                // its engine has run all the time, so the program has ended or was stopped
	EndingUnclear            // its engine has started since, and the program may have ended before that
	EndingInterrupted        // it has gone down with its machine or its engine
)

// recoverWithin is how long a starting engine may take from finding its containers dead to making its default network.
const recoverWithin = 2 * time.Minute

// endingOf judges a container that does not run. Engines give the code 255 to one that they find dead when they start, and
// SIGTERM and SIGKILL end the others at a shutdown.
func endingOf(c *engine.Details, m *Memory, engineStarted time.Time) Ending {
	started, _ := time.Parse(time.RFC3339Nano, c.Started) // zero if it has never run
	switch {
	case !started.Before(engineStarted):
		return EndingOwn
	case c.Restart != "", c.OutOfMemory: // the engine has had a reason not to start it again
		return EndingUnclear
	case c.ExitCode == 255 && engineStarted.Sub(c.Finished) < recoverWithin:
		return EndingInterrupted
	case c.ExitCode == 128+15, c.ExitCode == 128+9, m.wasInterrupted(c):
		return EndingInterrupted
	}
	return EndingUnclear
}

// findEnding sets [Look.Ending]. It reports false if the engine cannot tell now. So an end during a poweroff is not recorded, and
// the container fails over.
func (n *Runners) findEnding(ctx context.Context, l *Look, c *engine.Details) bool {
	isNews := l.Placement.FailsOver() && l.Placement.Seen.Runs || l.Displaced != nil
	if c.Running || !isNews {
		return true
	}
	engineStarted, err := n.Cfg.Engine.Started(ctx)
	if err != nil || n.Cfg.Engine.IsClosing(ctx) {
		return false
	}
	l.Ending = endingOf(c, &l.Memory, engineStarted)
	return true
}
