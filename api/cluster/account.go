package cluster

import (
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// showAccount answers from the ledger alone, so a silent host does not delay it.
func (a *Cluster) showAccount(w http.ResponseWriter, c *fleet.Call) {
	a.ReadSoon(c.Context())
	me := protocol.Account{User: a.Who(c).Name, Role: string(a.Who(c).Role)}
	add := func(g *sched.Grant) {
		has := wish.CountGranted(g)
		me.Held.MilliCPU += has.MilliCPU
		me.Held.Memory += has.Memory
		me.Held.GPUs += has.GPUs
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		given := l.OutsiderOwners()
		for _, n := range l.Nodes() {
			for _, p := range l.Placed(n.Node) {
				if p.Owner == me.User && (p.Replaces == "" || l.Placement(p.Replaces) == nil) {
					add(&p.Grant)
				}
			}
			for _, o := range n.Observed.Containers {
				if given[o.ID] == me.User {
					add(&o.Grant)
				}
			}
		}
		if quotas := l.Quotas(); quotas != nil {
			may := quotas.Of(me.User)
			me.Limits = &protocol.UserLimits{
				GPUs: unlessUnlimited(may.GPUs), GPUsUsed: quotas.Held(me.User).RoundUp(),
				HardGPUs: unlessUnlimited(may.HardGPUs), HardGPUsUsed: l.CountExemptGPUs(me.User).RoundUp(),
				Time: may.Time, Idle: may.Idle,
			}
		}
	})
	wire.Reply(w, http.StatusOK, me)
}

func unlessUnlimited(n float64) *int {
	if n == settings.Unlimited {
		return nil
	}
	return new(ledger.CountLimit(n).RoundUp())
}
