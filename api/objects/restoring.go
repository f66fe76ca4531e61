package objects

import (
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// addRestoring adds the volumes that are being restored to a list that lacks them. An engine gets such a volume only at the end
// of the restore, which may wait for disk space.
func (a *Objects) addRestoring(c *fleet.Call, rows []wire.Row) []wire.Row {
	for _, o := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Transferring) {
		isIt := func(r wire.Row) bool { return string(r["Name"]) == string(wire.Raw(o.Name)) }
		if !o.IsRestoring() || slices.ContainsFunc(rows, isIt) {
			continue
		}
		known, _ := a.absentObjects(ledger.Volume, o.Home, c) // the engines have accepted the filters
		if at := slices.IndexFunc(known, isIt); at >= 0 {
			rows = append(rows, known[at])
		}
	}
	return rows
}
