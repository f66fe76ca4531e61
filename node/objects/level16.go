package objects

import (
	"time"

	"ddocker/consensus/ledger"
)

// isBeforeDispatch16 reports whether a start is older than a placement's dispatch. Below level 17 that compares the clocks of two hosts.
func isBeforeDispatch16(started string, p *ledger.Placement) bool {
	at, _ := time.Parse(time.RFC3339Nano, started) // zero if the container has never run
	return at.Before(p.Woke)
}
