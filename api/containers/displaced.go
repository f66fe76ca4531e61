package containers

import (
	"slices"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A displaced container has the labels of its successor, and the only copy of what was written after the backup. Only a
// command that names it removes it: compose does not see it, and a prune spares it.

func (a *Containers) isDisplaced(container string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsDisplaced(container) })
}

// hideFromCompose returns the rows of a list as if displaced containers had none of compose's labels.
func (a *Containers) hideFromCompose(rows []containerRow, f wire.Filters) []containerRow {
	displaced := ledger.See(a.Cfg.Log, (*ledger.Ledger).DisplacedIDs)
	if f.NamesCompose() {
		return slices.DeleteFunc(rows, func(r containerRow) bool { return displaced[r.id] })
	}
	for i := range rows {
		if displaced[rows[i].id] {
			rows[i].Data = wire.Edit(rows[i].Data, "Labels", wire.WithoutCompose)
		}
	}
	return rows
}
