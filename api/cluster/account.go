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
	who := a.Who(c)
	var me protocol.Account
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		me = describeAccount(l, l.Quotas(), who.Name, sumHeld(l)[who.Name])
		own := notice.Reader{Gets: func(user string) bool { return user == me.User }, Key: who.Key}
		for _, n := range notice.ListExpiringLogins(l, own, time.Now()) {
			me.ExpiringLogins = append(me.ExpiringLogins, n.Text.String())
		}
	})

	me.Role = string(who.Role)
	wire.Reply(w, http.StatusOK, me)
	return nil
}

// heldResources is what the containers of a user or an account hold.
type heldResources struct {
	milliCPU, memory int64
	gpus             sched.GPUCount
}

// sumHeld returns what containers hold, by the names for which they count.
func sumHeld(l *ledger.Ledger) map[string]heldResources {
	all := map[string]heldResources{}
	add := func(name string, g *sched.Grant) {
		sum, has := all[name], request.CountGranted(g)
		all[name] = heldResources{sum.milliCPU + has.MilliCPU, sum.memory + has.Memory, sum.gpus + g.CountGPUs()}
	}

	given := l.UnmanagedOwners()
	for _, n := range l.Nodes() {
		for _, p := range l.Live(n.Node) {
			if p.Replaces == "" || l.Placement(p.Replaces) == nil {
				add(p.CountsFor(), &p.Grant)
			}
		}
		for _, o := range n.Observed.Containers {
			add(given[o.ID], &o.Grant)
		}
	}
	return all
}

// describeAccount returns what a user holds, and the limits.
func describeAccount(l *ledger.Ledger, quotas *ledger.Quotas, name string, held heldResources) protocol.Account {
	is := protocol.Account{
		User: name, Role: string(l.RoleOf(name)), Exact: &protocol.ExactGPUs{Held: held.gpus.Float()},
		Held: protocol.Resources{MilliCPU: held.milliCPU, Memory: held.memory, GPUs: held.gpus.RoundUp()},
	}
	if !quotas.HasLimits() {
		return is
	}

	may, used, exempt := quotas.Of(name), quotas.Held(name), l.CountExemptGPUs(name)
	is.Limits = &protocol.UserLimits{GPUsUsed: used.RoundUp(), HardGPUsUsed: exempt.RoundUp(), Time: may.Time, Idle: may.Idle}
	is.Exact.QuotaUsed, is.Exact.HardLimitUsed = used.Float(), exempt.Float()
	is.Limits.GPUs, is.Exact.Quota = unlessUnlimited(may.GPUs)
	is.Limits.HardGPUs, is.Exact.HardLimit = unlessUnlimited(may.HardGPUs)
	return is
}

func unlessUnlimited(n float64) (rounded *int, exact *float64) {
	if n == settings.Unlimited {
		return nil, nil
	}
	return new(ledger.CountLimit(n).RoundUp()), &n
}
