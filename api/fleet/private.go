package fleet

import "ddocker/consensus/ledger"

// ReadsEnv reports whether the caller may read the values in a container's environment: its owner and
// admins may.
func (a *Fleet) ReadsEnv(c *Call, t ledger.Target) bool {
	return c.Caller.Manages(t.Owner())
}
