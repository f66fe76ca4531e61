package fleet

import (
	"context"
	"time"

	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/protocol"
)

// View returns what this node knows now beside the ledger. The caller must not be reading the ledger.
func (a *Fleet) View() status.View {
	alive := func(node string) bool { return !a.Gone(node) }
	return status.View{Alive: alive, Machines: a.Cfg.Machines, Voters: a.Cfg.Raft.Status().Voters, Now: time.Now()}
}

// StatusOf is [status.Of] on this node's replica.
func (a *Fleet) StatusOf(f status.Facts) status.Status {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) status.Status { return status.Of(l, f) })
}

// WhyAbsent says why a request to a node's engine got no answer.
func (a *Fleet) WhyAbsent(node string) status.Reach {
	if a.Cfg.Machines.Of(node).State == silence.Answers && a.Hosts.AgentAnswers(node) {
		return status.EngineDown
	}
	return status.HostDown
}

// ReaderOf returns the caller as the reader of what is said about the call's container.
func (a *Fleet) ReaderOf(c *Call) status.Reader {
	sees, reads := a.Visibility(c), a.ReadsContainer(c, c.Container.Target)
	return status.Reader{
		Sees: sees, Manages: c.Caller.Manages(c.Container.Owner()), NameVolumes: a.CallVolumes(c).InText,
		HideNames: func(l *ledger.Ledger, message string) string {
			if !reads {
				return status.HideReason(message)
			}
			return ParseSentence(l, message).For(sees)
		},
	}
}

// DescribeFailover returns the failover of the call's container as the caller may see it, or nil.
func (a *Fleet) DescribeFailover(c *Call, p *ledger.Placement) *protocol.Failover {
	if !p.FailsOver() {
		return nil
	}
	view, reader := a.View(), a.ReaderOf(c)
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *protocol.Failover { return view.FailoverFor(l, p, reader) })
}

// AdviseCopy is [status.View.AdviseRestore] for the container that has a name.
func (a *Fleet) AdviseCopy(name string) string {
	view, r := a.View(), a.FindRecord(name, ledger.Present|ledger.Lost)
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return view.AdviseRestore(l, r) })
}

// AdviseGiveUp is [status.View.AdviseGiveUp] on this node's replica.
func (a *Fleet) AdviseGiveUp(t ledger.Target) string {
	view := a.View()
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return view.AdviseGiveUp(l, t) })
}

// FindImpasses returns the impasses of the wanted containers in the queue, by placement. It first assumes the worst of what
// only hosts know, so an ordinary wait asks no host.
func (a *Fleet) FindImpasses(ctx context.Context, wanted func(*ledger.Placement) bool) map[string]*status.Impasse {
	judge := func(isSeen func(*ledger.Placement, bool) bool) map[string]*status.Impasse {
		return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) map[string]*status.Impasse {
			return status.ListImpasses(l, time.Now(), wanted, isSeen)
		})
	}
	doubted := map[string]bool{}
	worst := judge(func(p *ledger.Placement, _ bool) bool {
		doubted[p.Node] = true
		return true
	})
	if len(worst) == 0 || len(doubted) == 0 {
		return worst
	}
	answers := map[string]map[string]protocol.Activity{}
	a.AskActivities(ctx, func(node string) bool { return doubted[node] }, func(node string, running map[string]protocol.Activity) { answers[node] = running })
	return judge(func(p *ledger.Placement, running bool) bool {
		_, runs := answers[p.Node][p.Container]
		return answers[p.Node] != nil && runs == running
	})
}
