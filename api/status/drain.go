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
