package runner

import (
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// reportStarved tells an owner that the kernel has killed a process at the container's memory limit. Containers that rest after
// their end need no report, because the ledger learns how they have ended.
func (n *Runners) reportStarved(p *ledger.Placement) {
	n.Notify(ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Impact {
		if p.Job != nil || l.MayRest(p) && !p.AutoRemove {
			return nil
		}

		limit := ""
		if _, memory := l.DefaultLimits(p, p.Node); memory > 0 {
			limit = sched.Bytes(memory)
		}
		return l.DraftReport(p, protocol.ChangeStarved, "", limit, time.Now())
	}))
}
