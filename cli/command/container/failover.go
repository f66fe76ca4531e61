package container

import (
	"time"

	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

// failoverNews is how long lists mention a failover.
const failoverNews = 24 * time.Hour

// noteFailover returns what a list says about a container's failover, which may be nil. Nothing is said while all is well.
func noteFailover(is *protocol.Failover, now time.Time) (notes []string) {
	if is == nil {
		return nil
	}
	if is.Last != nil && now.Sub(is.Last.At) < failoverNews {
		notes = append(notes, "failed over from "+is.Last.From+" at "+queuetext.FormatClock(is.Last.At, now))
	}
	switch {
	case is.State == protocol.FailoverUnderWay:
		notes = append(notes, "failing over to "+is.Standby)
	case is.State == protocol.FailoverUnprotected:
		notes = append(notes, "cannot fail over")
	case is.State == protocol.FailoverPreparing:
		notes = append(notes, "failover not ready yet")
	case is.Due.After(now):
		notes = append(notes, "fails over to "+is.Standby+" in "+is.Due.Sub(now).Round(time.Second).String())
	case !is.Due.IsZero():
		notes = append(notes, "failover is due")
	}
	return notes
}
