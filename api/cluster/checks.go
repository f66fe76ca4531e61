package cluster

import (
	"cmp"
	"net/http"
	"strconv"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// showChecks answers with what is wrong in the cluster: see types.PathChecks.
func (a *Cluster) showChecks(w http.ResponseWriter, c *fleet.Call) error {
	value := c.URL.Query().Get("now")
	now, err := strconv.ParseBool(cmp.Or(value, "0"))
	if err != nil {
		return wire.Refusef(http.StatusBadRequest, "now=%q: must be 1 or 0", value)
	}
	wire.Reply(w, http.StatusOK, a.Cfg.Checks(c.Context(), now))
	return nil
}
