package local

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// PathEndTimes returns when a node's stopped containers have ended, by their IDs. It leaves out the times that the ledger
// has, and those that it cannot read.
const PathEndTimes = "/ddocker/local/end-times"

func (l *Local) endTimes(w http.ResponseWriter, r *http.Request) {
	var all []container.Summary
	docker, err := l.Cfg.Engine.Client(r.Context())
	if err == nil {
		all, err = docker.ContainerList(r.Context(), container.ListOptions{All: true})
	}
	if err != nil {
		wire.Fail(w, http.StatusInternalServerError, "%s", err)
		return
	}
	times := map[string]time.Time{}
	for _, c := range all {
		p := ledger.See(l.Cfg.Log, func(state *ledger.Ledger) *ledger.Placement { return state.PlacementOf(c.ID) })
		if c.State == "running" || p != nil && p.End != nil { // sweeps have thousands of members
			continue
		}
		var in struct {
			State struct{ FinishedAt time.Time }
		}
		if text, err := l.Cfg.Engine.Inspect(r.Context(), c.ID); err == nil && json.Unmarshal(text, &in) == nil {
			times[c.ID] = in.State.FinishedAt
		}
	}
	wire.Reply(w, http.StatusOK, times)
}
