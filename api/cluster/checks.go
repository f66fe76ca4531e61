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

func (a *Cluster) testGPUs(w http.ResponseWriter, c *fleet.Call) error {
	return a.answerOnHost(w, c, func() { wire.Reply(w, http.StatusOK, a.Cfg.TestGPUs(c.Context(), c.Caller)) })
}

func (a *Cluster) showHostReport(w http.ResponseWriter, c *fleet.Call) error {
	return a.answerOnHost(w, c, func() { wire.Reply(w, http.StatusOK, a.Cfg.HostReport(c.Context())) })
}

// answerOnHost calls answer if the call names this host, and otherwise hands the call over to the host that it names.
func (a *Cluster) answerOnHost(w http.ResponseWriter, c *fleet.Call, answer func()) error {
	if c.HandedOver || c.Ref == a.Cfg.Name { // without a quorum, the ledger may not know this host
		answer()
		return nil
	}
	n, err := a.FindNode(c)
	switch {
	case err != nil:
		return err
	case n.Node == a.Cfg.Self:
		answer()
	default:
		a.HandOver(w, c, n.Node)
	}
	return nil
}
