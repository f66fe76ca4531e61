package streams

import (
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// reachLog is Reach for a request for a log.
func (a *Streams) reachLog(_ http.ResponseWriter, c *fleet.Call, t ledger.Target) (ledger.Target, error) {
	r, err := a.ReachToRead(c, t)
	switch {
	case r.Away == nil:
		return r.Target, err
	case c.AcceptsAbsence(): // only after this status does compose show the reason and go on with the other services
		return t, wire.Refusef(http.StatusNotImplemented, "%s", r.Away.Says)
	}
	return t, r.Away.Refusal
}
