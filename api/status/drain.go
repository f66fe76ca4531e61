package status

import (
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// DescribeOrder returns an evacuation as clients get it, or nil for nil.
func DescribeOrder(e *ledger.Evacuation) *protocol.DrainOrder {
	if e == nil {
		return nil
	}
	return &protocol.DrainOrder{By: e.By, Due: e.Due, Typed: e.Typed}
}

// evictionOf returns nil unless a drain waits for the container, or cannot move it.
func (v *Standings) evictionOf(p *ledger.Placement) *protocol.Eviction {
	h := v.ledger.DrainBlockerOf(p)
	if h == nil || p.IsFrozen() || !h.Stays() && p.Rests() {
		return nil
	}
	return &protocol.Eviction{Due: v.ledger.EvacuationOf(p).Due, Stays: h.Stays() && !p.IsMigrating()}
}

func checkDrainedGPU(s *Status, l *ledger.Ledger) protocol.Condition {
	if s.Placement == nil || s.Phase == Lost || l.Node(s.Node).DrainUnder(&s.Placement.Grant) == nil {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionGPUDrained, Text: "its GPU is drained"}
}

func (e *explainer) drainedGPU(protocol.Condition) string {
	n := e.ledger.Node(e.Node)
	return n.DescribeDrain(n.DrainUnder(&e.Placement.Grant)) + ": the container holds it, but needs another GPU for its next start."
}
