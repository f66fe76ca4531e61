package standing

import (
	"ddocker/api/types"
	"ddocker/consensus/ledger"
)

// DescribeOrder returns an evacuation as clients get it, or nil for nil.
func DescribeOrder(e *ledger.Evacuation) *types.DrainOrder {
	if e == nil {
		return nil
	}
	return &types.DrainOrder{By: e.By, Due: e.Due, Typed: e.Typed}
}

// evictionOf returns nil unless a drain waits for the container, or cannot move it.
func (v *View) evictionOf(p *ledger.Placement) *types.Eviction {
	h := v.ledger.HoldupOf(p)
	if h == nil || p.IsFrozen() || !h.Stays() && p.Rests() {
		return nil
	}
	return &types.Eviction{Due: v.ledger.EvacuationOf(p).Due, Stays: h.Stays() && !p.IsMigrating()}
}
