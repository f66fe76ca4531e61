package status

import (
	"fmt"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The conditions of a container for which no engine answers.

func checkLost(s *Status, _ *ledger.Ledger) protocol.Condition {
	if s.Phase != Lost {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionLost, Text: "lost with host " + s.Host}
}

func (e *explainer) lost(protocol.Condition) string {
	return "It cannot run, because " + DescribeLoss(e.ledger, e.Record) + "."
}

// NameLoss returns the status of a lost container in lists.
func NameLoss(lost ledger.Record) string {
	words := "Host removed"
	switch lost.Loss {
	case ledger.HostLeft:
		words = "Host left"
	case ledger.MissingFromEngine:
		words = "Missing from its engine"
	}
	if lost.Container == "" {
		words += ", may not have been made"
	}
	return words
}

// DescribeLoss says that a container is lost, and goes on with [ExplainLoss].
func DescribeLoss(l *ledger.Ledger, lost ledger.Record) string {
	return "container " + lost.Name + " is lost: " + ExplainLoss(l, lost, ledger.Short(lost.ID()))
}

// ExplainLoss says what became of a lost container, and what its owner can do. Ref selects the container in a command.
func ExplainLoss(l *ledger.Ledger, lost ledger.Record, ref string) string {
	fate := "was removed"
	switch lost.Loss {
	case ledger.HostLeft:
		fate = "left"
	case ledger.MissingFromEngine:
		fate = "started its Docker Engine without it"
	}
	return fmt.Sprintf("it was on host %s, which %s at %s%s", lost.Host, fate, FormatTime(lost.Since), adviseLost(l, lost, ref))
}

func checkUnreachable(s *Status, _ *ledger.Ledger) protocol.Condition {
	canGoElsewhere := s.Phase == Queued && !s.Placement.NeedsItsHost()
	if !s.Reach.IsDown() || s.Phase == Lost || canGoElsewhere {
		return protocol.Condition{}
	}
	what := "host " + s.Host
	if s.Reach == EngineDown {
		what = "the Docker Engine of " + what
	}
	return protocol.Condition{Code: protocol.ConditionUnreachable, Text: what + " does not answer"}
}

func (e *explainer) unreachable(c protocol.Condition) string {
	says := "It is unreachable, and may still be running"
	switch p := e.Placement; {
	case e.Phase == Queued:
		says = "It cannot start"
	case p.Rests():
		says = "It is not running, and is unreachable"
	case p.StopOwed:
		says = "It is stopped when its host is back. Until then it may still be running"
	case e.StoppedByUser:
		says = "It was stopped, and is unreachable"
	}
	says += ", because " + c.Text + ` (see "ddocker nodes").`
	for _, clause := range []string{e.view.AdviseRestore(e.ledger, e.Record), e.view.AdviseGiveUp(e.ledger, e.Target)} {
		if clause != "" {
			says += " " + Capitalize(strings.TrimPrefix(clause, "; ")) + "."
		}
	}
	return says
}
