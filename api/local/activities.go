package local

import (
	"net/http"

	"ddocker/api/types"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// PathActivities returns a [types.Activity] for each running container of the cluster on a node, by its ID.
const PathActivities = "/ddocker/local/activities"

func (l *Local) activities(w http.ResponseWriter, r *http.Request) {
	all := map[string]types.Activity{}
	for _, p := range ledger.See(l.Cfg.Log, func(state *ledger.Ledger) []*ledger.Placement { return state.Placed(l.Cfg.Self) }) {
		if p.Rests() || !p.IsMade() {
			continue
		}
		if has, err := l.Cfg.Engine.Fixed(r.Context(), p.Container); err == nil && has.Running {
			all[p.Container] = types.Activity{AutoRemove: has.AutoRemove}
		}
	}
	wire.Reply(w, http.StatusOK, all)
}
