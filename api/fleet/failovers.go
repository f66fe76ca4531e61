package fleet

import (
	"time"

	"ddocker/api/standby"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// ViewStandbys returns this node's present view of failovers. The caller must not be reading the ledger.
func (a *Fleet) ViewStandbys() standby.View {
	alive := func(node string) bool { return !a.Gone(node) }
	return standby.View{Alive: alive, Machines: a.Cfg.Machines, Voters: a.Cfg.Raft.Status().Voters, Now: time.Now()}
}

// DescribeFailover returns the failover of a container as the caller may see it, or nil.
func (a *Fleet) DescribeFailover(c *Call, t ledger.Target) *protocol.Failover {
	if !t.Placement.FailsOver() {
		return nil
	}
	view := a.ViewStandbys()
	view.IsExact = true
	is := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *protocol.Failover { return view.Describe(l, t.Placement) })
	if is.Why = a.CallVolumes(c).InText(is.Why); !a.ReadsEnv(c, t) {
		is.Why = ""
	}
	return is
}
