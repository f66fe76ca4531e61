package gpus

import "ddocker/consensus/ledger"

// reportUnused reports the members that do not use a GPU which they hold. It takes and returns the containers that it has reported.
func (n *Inventory) reportUnused(reported map[string]bool) map[string]bool {
	if n.Cfg.ListUnused == nil {
		return nil
	}

	now := map[string]bool{}
	for _, container := range n.Cfg.ListUnused() {
		p := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.PlacementOf(container) })
		if p == nil || reported[container] {
			now[container] = true
			continue
		}

		_, err := n.Record(ledger.Command{ReportUnused: &ledger.ReportUnused{Node: n.Cfg.ID, Placement: p.ID}})
		if ledger.ExceptRefusal(err) != nil {
			n.Log.Debug("unused GPU not reported yet", "container", p.Name, "err", err)
			break
		}
		now[container] = true
	}
	return now
}
