package runner

import (
	"context"
	"time"

	"ddocker/machine/engine"
)

// An agent does not see a container go down with its machine, because it stops before the engine.

// recoverWithin is how long a starting engine may take from finding its containers dead to making its default network.
const recoverWithin = 2 * time.Minute

// wentDownWithEngine judges a container that does not run. Engines give the code 255 to one that they find dead when they start, and
// SIGTERM and SIGKILL end the others at a shutdown. In doubt, the program has ended by itself.
func wentDownWithEngine(c *engine.Details, m *Memory, engineStarted time.Time) bool {
	switch {
	case !c.StartedAt().Before(engineStarted):
		return false
	case c.Restart != "", c.OutOfMemory: // the engine has had a reason not to start it again
		return false
	case c.ExitCode == 255 && engineStarted.Sub(c.Finished) < recoverWithin:
		return true
	}
	return c.ExitCode == 128+15 || c.ExitCode == 128+9 || m.wasInterrupted(c)
}

// findEnding sets [Look.Interrupted]. It reports false if the engine cannot tell now. So an end during a poweroff is not recorded, and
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
	isOutgrown := l.Memory.Outgrown != nil || l.Placement.PresentExcess().IsStop()
	l.Interrupted = !isOutgrown && wentDownWithEngine(c, &l.Memory, engineStarted)
	return true
}
