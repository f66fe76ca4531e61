package cluster

import (
	"ddocker/api/plans"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// planVisibility returns the datasets that another value of the setting "visibility" opens, or the containers that it blocks.
// An outdated file changes that setting easily.
func (a *Cluster) planVisibility(visibility string) (plan protocol.Plan) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		closes := visibility == "own"
		if isClosed := l.Settings().Visibility == "own"; closes == isClosed {
			return
		}

		for _, b := range l.SelectBelongings(func(b ledger.Belonging) bool { return b.Kind == ledger.KindDataset }) {
			versions := l.Versions(b.Key)
			switch {
			case l.SharingOf(versions[0]) != protocol.DatasetDefault:
			case !closes:
				plan.Add(protocol.Effect{Change: protocol.ChangeReadable, Kind: protocol.ItemDataset, ID: b.Key, Name: b.Name, Owner: b.Owner})
			default:
				for _, container := range plans.WithoutDataset(l, versions) {
					if container.Owner != b.Owner && l.IsRestricted(container.Owner) {
						plan.Add(container)
					}
				}
			}
		}
	})
	return plan
}
