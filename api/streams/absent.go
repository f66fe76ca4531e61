package streams

import (
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// lookupLog is Lookup for a request for a log.
func (a *Streams) lookupLog(w http.ResponseWriter, c *fleet.Call, _ string) (ledger.Target, bool) {
	t, away, ok := a.LookupToRead(w, c)
	return t, ok && checkLog(w, c, away)
}

// reachLog is Reach for a request for a log.
func (a *Streams) reachLog(w http.ResponseWriter, c *fleet.Call, t ledger.Target) (ledger.Target, bool) {
	t, away, ok := a.ReachToRead(w, c, t)
	return t, ok && checkLog(w, c, away)
}

// checkLog refuses the log of an absent container, and reports whether the container is present. Only after the status 501
// does compose show the reason and go on with the other services.
func checkLog(w http.ResponseWriter, c *fleet.Call, away *fleet.Absence) bool {
	if away != nil && c.AcceptsAbsence() {
		wire.Fail(w, http.StatusNotImplemented, "%s", away.Says)
	} else if away != nil {
		wire.FailWith(w, away.Refusal)
	}
	return away == nil
}
