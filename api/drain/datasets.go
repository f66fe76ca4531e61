package drain

import (
	"context"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// listDatasets returns how far other hosts are with their copies of a drained node's versions. The holders ask for those copies
// by themselves.
func (a *Drains) listDatasets(ctx context.Context, node string) []protocol.Evacuee {
	isAlive := func(id string) bool { return id == a.Cfg.Self || a.Cfg.Alive(id) }
	describe := func(fetches []protocol.Fetch) (list []protocol.Evacuee) {
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			for _, d := range l.Datasets() {
				if d.StateOn(node) != ledger.NoCopy {
					list = append(list, describeDataset(l, d, isAlive, fetches))
				}
			}
		})
		return list
	}
	if list := describe(nil); !slices.ContainsFunc(list, protocol.Evacuee.IsUnderWay) {
		return list
	}
	return describe(a.ListFetches(ctx))
}

// describeDataset waits for two copies on other hosts. One is enough if no host can take a second.
func describeDataset(l *ledger.Ledger, d *ledger.Dataset, isAlive func(string) bool, fetches []protocol.Fetch) protocol.Evacuee {
	var holders, receivers []string
	lasting := l.LastingCopies(d)
	for _, node := range lasting {
		if isAlive(node) {
			holders = append(holders, l.NodeName(node))
		}
	}
	slices.Sort(holders)
	why, hasUntried := `the other hosts are down, drained or full: see "ddocker nodes"`, false
	for _, target := range l.CopyTargets(d, isAlive) {
		switch at := slices.IndexFunc(fetches, func(f protocol.Fetch) bool { return f.ID == d.ID && f.Host == target.Name }); {
		case at < 0:
			hasUntried = true
		case fetches[at].Failure == "":
			receivers = append(receivers, target.Name)
		default:
			why = fetches[at].Failure
		}
	}
	isStuck := !hasUntried && len(receivers) == 0
	one := protocol.Evacuee{Name: d.Ref().String(), User: d.Owner, State: protocol.EvacueeNext}
	switch {
	case len(holders) > 0 && (len(lasting) >= ledger.DatasetCopies || isStuck):
		one.State, one.To = protocol.EvacueeMoved, strings.Join(holders, ", ")
	case len(receivers) > 0:
		one.State, one.To = protocol.EvacueeMoves, strings.Join(receivers, ", ")
	case len(d.Damaged) > 0 && !slices.ContainsFunc(d.Nodes, isAlive):
		one.State, one.Why = protocol.EvacueeStays, `it is damaged, and no live host has a whole copy: "ddocker dataset cp" still reads its other files`
	case isStuck:
		one.State, one.Why = protocol.EvacueeStays, why
	}
	return one
}
