package why

import (
	"fmt"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/standby"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/protocol"
)

// explainFailover adds to the explanation of a container whether it would fail over, and its last failover.
func (a *Explainer) explainFailover(c *fleet.Call, x *protocol.Explanation, t ledger.Target) {
	p, machine := t.Placement, a.Cfg.Machines.Of(t.Node).State
	if x.Failover = a.DescribeFailover(c, t); x.Failover == nil {
		x.Says += a.explainIgnoredLabel(c, t)
		return
	}
	x.Says += a.explainLastFailover(p, x.Failover.Last)
	if last := p.LastFailover(); last.Restarted {
		x.Says += " It went down with its host or Docker Engine, and was restarted at " + standby.FormatTime(last.At) + "."
	}
	x.Says += explainProtection(x.Failover, machine)
	if why := p.LastFailover().Why; why != "" && machine == silence.Silent && a.ReadsEnv(c, t) {
		x.Says += " The last attempt failed: " + why + "."
	}
}

// explainIgnoredLabel returns sentences if a container without failover has a label that asks for it, or "".
func (a *Explainer) explainIgnoredLabel(c *fleet.Call, t ledger.Target) string {
	var in struct{ Config wish.Wish }
	if t.Placement.Displaced || !a.Hosts.Answers(t.Node) || a.Inspect(c.Context(), t.Node, t.Container, &in) != nil {
		return ""
	}
	if delay, err := in.Config.Failover(); delay == 0 && err == nil {
		return ""
	}
	return " It does not fail over, because its label " + protocol.LabelFailover + " comes from its image, or was set through a host with an older ddocker." +
		` Create it again with that label, in compose with "docker compose up -d --force-recreate".`
}

func explainProtection(is *protocol.Failover, machine silence.State) string {
	because := "."
	if is.Why != "" {
		because = ", because " + is.Why + "."
	}
	switch left := time.Until(is.Due).Round(time.Second); {
	case is.State == protocol.FailoverUnderWay:
		return " It is failing over to host " + is.Standby + "."
	case is.State == protocol.FailoverPreparing:
		return " Its failover is not ready yet" + because
	case is.State != protocol.FailoverProtected && machine == silence.Silent:
		return " It does not fail over" + because
	case is.State != protocol.FailoverProtected:
		return " It would not fail over now" + because
	case is.Due.IsZero() && machine == silence.AgentAway:
		return fmt.Sprintf(" It fails over to host %s only if its machine, and not just the agent, is unreachable for %s.", is.Standby, is.Delay)
	case is.Due.IsZero():
		return fmt.Sprintf(" If its machine is unreachable for %s, it fails over to its standby host %s.", is.Delay, is.Standby)
	case left > 0:
		return fmt.Sprintf(" It fails over to host %s in %s, unless its machine answers again.", is.Standby, left)
	}
	return fmt.Sprintf(" Its failover to host %s is due. That host waits while some host reaches the machine, or most other hosts are unreachable.", is.Standby)
}

// explainLastFailover returns sentences about a failover, which may be nil, and about the container that it has left behind.
func (a *Explainer) explainLastFailover(p *ledger.Placement, last *protocol.FailedOver) (says string) {
	if last == nil {
		return ""
	}
	source := "its image"
	if !last.Backup.IsZero() {
		source = "its backup of " + standby.FormatTime(last.Backup)
	}
	says = fmt.Sprintf(" It failed over from host %s at %s, and was recreated from %s.", last.From, standby.FormatTime(last.At), source)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if ref := l.FindNewerCopy(p, last.Backup, last.At); ref != "" {
			says += ` A newer, inconsistent backup was kept: read it with "ddocker cp --from-backup ` + ref + `:PATH .".`
		}
		for _, d := range l.Displaced() {
			if d.Placement != p.ID || d.Host != last.From {
				continue
			}
			if d.Shelved.IsZero() {
				says += " The old container stays on " + d.Host + ", and is stopped when that host is back."
				return
			}
			if old := l.PlacementOf(d.Container); d.IsOwn(old) && old.Owner == p.Owner {
				says += " The old container is kept on " + d.Host + " as " + old.Name + "."
			}
		}
	})
	return says
}
