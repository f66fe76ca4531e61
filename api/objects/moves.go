package objects

import (
	"slices"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
)

// showTravelling reports whether a move has a volume on two hosts, and whether this node's is shown: that beside the container
// that clients see. O is the cluster's volume of that name, or nil.
func showTravelling(l *ledger.Ledger, o *ledger.Object, name, node string) (shown, travels bool) {
	for _, p := range l.Migrating() {
		if p.HasReached(ledger.MigrationSwitched) && !p.IsRestoring() && (node == p.Source() || node == p.Target()) &&
			slices.ContainsFunc(p.Migration.Volumes, func(v ledger.MountedVolume) bool { return v.Name == name }) {
			return p.IsMade() == (node == p.Target()), true
		}
	}
	return false, o == nil && l.HasRemnantOf(name, node)
}

// awaitsContainer reports whether a host is about to make a container that moves there. Its volumes come first, and seem unused.
func (a *Objects) awaitsContainer(host fleet.Host) bool {
	return slices.ContainsFunc(ledger.See(a.Cfg.Log, (*ledger.Ledger).Migrating), func(p *ledger.Placement) bool {
		return p.IsFrozen() && p.Target() == host.ID && len(p.Migration.Volumes) > 0
	})
}
