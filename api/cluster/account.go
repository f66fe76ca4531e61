package cluster

import (
	"net/http"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/notices/notice"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// showAccount answers from the ledger alone, so a silent host does not delay it.
func (a *Cluster) showAccount(w http.ResponseWriter, c *fleet.Call) error {
	a.ReadSoon(c.Context())
	me := protocol.Account{User: a.Who(c).Name, Role: string(a.Who(c).Role)}
	var gpus sched.GPUCount
	add := func(g *sched.Grant) {
		has := request.CountGranted(g)
		me.Held.MilliCPU += has.MilliCPU
		me.Held.Memory += has.Memory
		gpus += g.CountGPUs()
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		own := notice.Reader{Gets: func(user string) bool { return user == me.User }, Key: a.Who(c).Key}
		for _, n := range notice.ListExpiringLogins(l, own, time.Now()) {
			me.ExpiringLogins = append(me.ExpiringLogins, n.Text.String())
		}

		given := l.UnmanagedOwners()
		for _, n := range l.Nodes() {
			for _, p := range l.Live(n.Node) {
				if p.CountsFor() == me.User && (p.Replaces == "" || l.Placement(p.Replaces) == nil) {
					add(&p.Grant)
				}
			}
			for _, o := range n.Observed.Containers {
				if given[o.ID] == me.User {
					add(&o.Grant)
				}
			}
		}
		me.Held.GPUs, me.Exact = gpus.RoundUp(), &protocol.ExactGPUs{Held: gpus.Float()}
		if quotas := l.Quotas(); quotas != nil {
			may, used, exempt := quotas.Of(me.User), quotas.Held(me.User), l.CountExemptGPUs(me.User)
			me.Limits = &protocol.UserLimits{GPUsUsed: used.RoundUp(), HardGPUsUsed: exempt.RoundUp(), Time: may.Time, Idle: may.Idle}
			me.Exact.QuotaUsed, me.Exact.HardLimitUsed = used.Float(), exempt.Float()
			me.Limits.GPUs, me.Exact.Quota = unlessUnlimited(may.GPUs)
			me.Limits.HardGPUs, me.Exact.HardLimit = unlessUnlimited(may.HardGPUs)
		}
	})
	wire.Reply(w, http.StatusOK, me)
	return nil
}

func unlessUnlimited(n float64) (rounded *int, exact *float64) {
	if n == settings.Unlimited {
		return nil, nil
	}
	return new(ledger.CountLimit(n).RoundUp()), &n
}
