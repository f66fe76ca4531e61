package containers

import (
	"slices"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// stateLost is the state of a container whose host was removed from the cluster, or whose engine runs
// without it.
const stateLost = "lost"

// lostRows returns the lost containers, if the filters may
// match them and their owners are visible to the caller.
func (a *Containers) lostRows(nodes []string, f wire.Filters, visible func(owner string) bool) (rows []containerRow) {
	losts := a.Records(ledger.Lost)
	known := Holdings{}
	for i := range losts {
		lost := &losts[i]
		p := lost.Placement
		if len(nodes) > 0 && !slices.Contains(nodes, lost.Host) || !f.MayMatch(factsOf(p, lost.ID())) || !visible(p.Owner) {
			continue
		}
		x := known.placement(p)
		x.Node, x.Lost, x.Ports, x.GPUs = lost.Host, true, nil, nil // the ports and GPUs are free again
		x.Backup = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *protocol.Backup { return DescribeBackup(l, p) })
		r := bareRow(factsOf(p, lost.ID()), p.Image, p.Created.Unix(), x)
		r["State"], r["Status"] = wire.Raw(stateLost), wire.Raw(lostStatus(lost))
		rows = append(rows, containerRow{id: lost.ID(), created: p.Created.Unix(), stamp: p.Created.UnixNano(), Owner: p.Owner, account: p.Account, Data: wire.Raw(r)})
	}
	return rows
}

func lostStatus(lost *ledger.Record) string {
	status := "Host removed"
	if lost.Loss == ledger.HostLeft {
		status = "Host left"
	}
	if lost.Loss == ledger.MissingFromEngine {
		status = "Missing from its engine"
	}
	if lost.Placement.Container == "" {
		status += ", may not have been made"
	}
	return status
}
