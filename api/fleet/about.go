package fleet

import (
	"context"
	"encoding/json"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// about is what a host registers about its engine. Without it, every node would ask every engine
// before its first create.
type about struct {
	API APIRange          `json:"api"`
	Can request.Abilities `json:"can"`
}

// About returns the text for ledger.Register.About, or "" if this node's engine does not answer.
func (h *Hosts) About(ctx context.Context) string {
	self := h.api.Cfg.Self
	can, ok := h.askAbilities(ctx, self) // first: its answer shows an upgrade
	if ok && h.Own().Newest == "" {
		h.AskRange(ctx, self, PingLateness)
	}
	is := about{h.Own(), can}
	if !ok || is.API.Newest == "" {
		return ""
	}
	return string(wire.Raw(is))
}

// readAbout takes from the ledger what another node has registered since the last call. Later
// answers of its engine replace that.
func (h *Hosts) readAbout(id string) {
	if id == h.api.Cfg.Self || h.api.Gone(id) {
		return
	}
	n := ledger.See(h.api.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(id) })
	h.Mu.Lock()
	defer h.Mu.Unlock()
	if n == nil || n.About == h.about[id] {
		return
	}
	var is about
	if h.about[id] = n.About; json.Unmarshal([]byte(n.About), &is) == nil {
		h.Versions[id], h.able[id] = is.API, is.Can
	}
}
