package objects

import (
	"slices"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
)

// awaitsContainer reports whether a host is about to make a container that moves there. Its volumes come first, and seem unused.
func (a *Objects) awaitsContainer(host fleet.Host) bool {
	return slices.ContainsFunc(ledger.See(a.Cfg.Log, (*ledger.Ledger).Migrating), func(p *ledger.Placement) bool {
		return p.IsFrozen() && p.Target() == host.ID && len(p.Migration.Volumes) > 0
	})
}
