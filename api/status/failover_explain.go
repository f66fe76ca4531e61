package status

import (
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/protocol"
)

// FailoverFor is [View.Failover] for a single container, as a reader may see it.
func (v View) FailoverFor(l *ledger.Ledger, p *ledger.Placement, r Reader) *protocol.Failover {
	v.IsExact = true
	is := v.Failover(l, p)
	if is == nil {
		return nil
	}
	if !r.Manages {
		is.Why = ""
	}
	is.Why = r.NameVolumes(is.Why)
	return is
}

// failover says whether the container would fail over, and describes its last failover.
func (e *explainer) failover() string {
	is := e.view.FailoverFor(e.ledger, e.Placement, e.Reader)
	if is == nil {
		return e.ignoredLabel()
	}
	last, machine := e.Placement.LastFailover(), e.view.Machines.Of(e.Node).State
	says := e.lastFailover(is.Last)
	if last.Restarted {
		says = Join(says, "It went down with its host or Docker Engine, and was restarted at "+FormatTime(last.At)+".")
	}
	says = Join(says, explainProtection(is, machine, e.view.Now))
	if last.Why != "" && machine == silence.Silent && e.Manages {
		says += " The last attempt failed: " + last.Why + "."
	}
	return says
}

// ignoredLabel explains why a container has no failover although its label asks for that.
func (e *explainer) ignoredLabel() string {
	if !e.AsksForFailover || e.Is(ledger.Old) {
		return ""
	}
	return "It does not fail over, because its label " + protocol.LabelFailover + " comes from its image, or was set through a host with an older ddocker." +
		` Create it again with that label, in compose with "docker compose up -d --force-recreate".`
}

func explainProtection(is *protocol.Failover, machine silence.State, now time.Time) string {
	because := "."
	if is.Why != "" {
		because = ", because " + is.Why + "."
	}
	switch left := is.Due.Sub(now).Round(time.Second); {
	case is.State == protocol.FailoverUnderWay:
		return "It is failing over to host " + is.Standby + "."
	case is.State == protocol.FailoverPreparing:
		return "Its failover is not ready yet" + because
	case is.State != protocol.FailoverProtected && machine == silence.Silent:
		return "It does not fail over" + because
	case is.State != protocol.FailoverProtected:
		return "It would not fail over now" + because
	case is.Due.IsZero() && machine == silence.AgentAway:
		return fmt.Sprintf("It fails over to host %s only if its machine, and not just the agent, is unreachable for %s.", is.Standby, is.Delay)
	case is.Due.IsZero():
		return fmt.Sprintf("If its machine is unreachable for %s, it fails over to its standby host %s.", is.Delay, is.Standby)
	case left > 0:
		return fmt.Sprintf("It fails over to host %s in %s, unless its machine answers again.", is.Standby, left)
	}
	return fmt.Sprintf("Its failover to host %s is due. That host waits while some host reaches the machine, or most other hosts are unreachable.", is.Standby)
}

// lastFailover describes a failover, which may be nil, and the container that it has left behind.
func (e *explainer) lastFailover(last *protocol.FailedOver) string {
	if last == nil {
		return ""
	}
	source := "its image"
	if !last.Backup.IsZero() {
		source = "its backup of " + FormatTime(last.Backup)
	}
	says := fmt.Sprintf("It failed over from host %s at %s, and was recreated from %s.", last.From, FormatTime(last.At), source)
	if read := e.ledger.AdviseNewerCopy(e.Placement, last.Backup, last.At); read != "" {
		says += fmt.Sprintf(" A newer, inconsistent backup was kept: read it with %s.", read)
	}
	for _, old := range e.ledger.Records(ledger.Stranded | ledger.Replaced) {
		switch {
		case old.Past.Successor != e.Key(), old.Host != last.From:
		case old.Is(ledger.Stranded):
			return says + " The old container stays on " + old.Host + ", and is stopped when that host is back."
		case old.Placement != nil && old.Owner() == e.Owner():
			says += " The old container is kept on " + old.Host + " as " + old.Name + "."
		}
	}
	return says
}
