package status

import (
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// rule finds one kind of condition, and explains it. Rules only get containers that have a placement.
type rule struct {
	// check returns the zero value if there is no such condition. It runs for each row of each list, so it must be quick.
	check func(*Status, *ledger.Ledger) protocol.Condition
	// explain returns whole sentences with the next command, or "" if they are not for this reader.
	explain func(*explainer, protocol.Condition) string
	place   place
}

// place says where an explanation has the sentences of a rule.
type place uint8

const (
	after  place = iota // after those about the container's host or its position in the queue
	before              // before them
	alone               // if the container has this condition, nothing else matters
)

// rules lists all conditions, the most important first.
var rules = []rule{
	{check: checkLost, explain: (*explainer).lost, place: alone},
	{check: checkMoving, explain: (*explainer).moving, place: alone},
	{check: checkLastRun, explain: (*explainer).lastRunAndLimit, place: before},
	{check: checkUnreachable, explain: (*explainer).unreachable},
	{check: checkStartFailed, explain: (*explainer).startFailed, place: before},
	{check: checkNoHost, explain: (*explainer).noHost},
	{check: checkDrainedGPU, explain: (*explainer).drainedGPU},
	{check: checkInputs, explain: (*explainer).inputs},
	{check: checkRemovedData, explain: (*explainer).removedData},
	{check: checkOld, explain: (*explainer).old},
	{check: checkRemount, explain: (*explainer).remount},
	{check: checkVolumes, explain: (*explainer).volumes},
	{check: checkOldVolume, explain: (*explainer).oldVolume},
	{check: checkGPUTaken, explain: (*explainer).gpuTaken},
	{check: checkForbidden, explain: (*explainer).forbidden},
	{check: checkBackup, explain: (*explainer).backup},
}

func (s *Status) listConditions(l *ledger.Ledger) (list []protocol.Condition) {
	for _, r := range rules {
		if c := r.check(s, l); c.Code != "" {
			list = append(list, c)
		}
	}
	return list
}

func checkMoving(s *Status, _ *ledger.Ledger) protocol.Condition {
	if s.MovesTo == "" {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionMoving, Text: "moving to host " + s.MovesTo}
}

func (e *explainer) moving(protocol.Condition) string {
	p := e.Placement
	if p.IsFailingOver() { // see [explainer.failover]
		return ""
	}
	from, to := e.ledger.NodeName(p.Source()), e.MovesTo
	what := fmt.Sprintf("It is moving from host %s to host %s", from, to)
	if from == to {
		what = "It is being resized on host " + to
	}
	if m := e.Move; m.Bytes > 0 {
		what += fmt.Sprintf(" (%d%%)", min(100, 100*m.Received/m.Bytes))
	}
	how := "its files are being copied"
	if e.Phase == Moving {
		how = "it is stopped while the last changes are copied"
	} else if p.Migration.Early {
		how += ", and it keeps running until the deadline of the drain"
	}
	return fmt.Sprintf(`%s: %s. Watch the progress with "ddocker move %s %s", or cancel with "ddocker move --cancel %[3]s".`, what, how, p.Name, to)
}

func checkStartFailed(s *Status, _ *ledger.Ledger) protocol.Condition {
	if s.StartFailure() == "" || s.Phase == Queued {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionStartFailed, Text: "could not start"}
}

func (e *explainer) startFailed(protocol.Condition) string {
	return "It left the queue but could not start: " + e.HideNames(e.ledger, e.StartFailure()) + "."
}

func checkNoHost(s *Status, l *ledger.Ledger) protocol.Condition {
	own := l.Node(s.Node)
	if s.Phase != Queued || own == nil {
		return protocol.Condition{}
	}
	// These rules only choose among hosts, or are an ordinary part of a wait. The last two also read all containers.
	const ordinary = ledger.RuleFiles | ledger.RuleRequest | ledger.RuleAddress | ledger.RuleVolumes | ledger.RuleAntiAffinity | ledger.RulePorts
	x, isOut := l.Eligibility(s.Placement, ledger.ForQueue).Ignoring(ordinary | ledger.RuleData).RulesOut(own)
	if !isOut || len(l.MayTakeAfterCopy(s.Placement)) > 0 {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionNoHost, Text: fmt.Sprintf("no host can take it (%s: %s)", s.Host, x.Reason())}
}

func (e *explainer) noHost(protocol.Condition) string {
	return "No host can take it now, whatever resources are free."
}

func checkOld(s *Status, _ *ledger.Ledger) protocol.Condition {
	if !s.Is(ledger.Old) && !s.Placement.Displaced { // the latter also holds while it is lost
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionOld, Text: "given up or replaced, keeps its files"}
}

func (e *explainer) old(protocol.Condition) string {
	what := "It is the old " + e.Past.Name + ", which was replaced"
	switch {
	case e.Is(ledger.GivenUp):
		what = "It is the old " + e.Past.Name + ", which was given up"
	case e.Past.Name == "":
		what = "Another container has replaced it"
	}
	return what + `. Compose ignores it, and it stays only because of its files: "ddocker cp ` + e.Name + `:PATH ." copies them.`
}

func checkForbidden(s *Status, l *ledger.Ledger) protocol.Condition {
	if s.Phase == Lost || s.Placement.IsDoneJob() {
		return protocol.Condition{}
	}
	if !s.IsStartRefused && l.CheckOwner(s.Placement, ledger.OnStart) == nil {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionForbidden, Text: "its next start is not allowed"}
}

func (e *explainer) forbidden(protocol.Condition) string {
	if !e.Manages {
		return ""
	}
	const killed = "If a restart policy starts such a container, the host kills it (exit code 137)."
	if why := e.ledger.WhyForbidden(e.Placement, ledger.OnStart); why != "" {
		return fmt.Sprintf(`Host %s refuses its next start, also after a move or a restore, because %s: %s. %s`, e.Host, why, e.ledger.AdviseForbidden(e.Placement), killed)
	}
	return fmt.Sprintf(`It has a privilege, mount, network or volume that is lost or that its owner may not use, so host %s refuses its next start: `+
		`"ddocker start %s" names the cause. %s`, e.Host, e.Name, killed)
}
