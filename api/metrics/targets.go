package metrics

import (
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// targetGroup is an element of Prometheus' discovery over HTTP.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// targets lists all hosts, also those that are down: Prometheus is to notice that. The instance is
// the host's name, so that its series go on when its address changes.
func (a server) targets(w http.ResponseWriter, _ *fleet.Call) error {
	var groups []targetGroup
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			groups = append(groups, targetGroup{[]string{n.Address}, map[string]string{"instance": n.Name}})
		}
	})
	if len(groups) == 0 { // after an error, Prometheus keeps the list that it has
		return wire.Refusef(http.StatusServiceUnavailable, "host %s does not know the cluster's hosts yet", a.Cfg.Name)
	}
	wire.Reply(w, http.StatusOK, groups)
	return nil
}
