package containers

import (
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/local"
)

// isOutlived16 reports whether a request sends a signal that programs often outlive. A host below level 17 does not find out
// whether they do, so the asked node must guess: see [ledger.Ledger.KnowsSignals].
func isOutlived16(c *fleet.Call) bool {
	return !slices.Contains([]string{"KILL", "TERM", "15"}, local.SignalOf(c.Request))
}
