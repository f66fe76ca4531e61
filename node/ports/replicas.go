package ports

import (
	"cmp"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/network/relay"
)

// A port leads to one container for as long as that has it, because two containers with one port may have nothing else in
// common. Only the replicas of a service stand in for each other.

// liveness judges replicas, and remembers what it has said.
type liveness struct {
	machines silence.Machines
	said     map[string]bool // by placement
}

func (v liveness) judge(p *ledger.Placement) bool {
	return p.MayBeRunning() && v.machines.Of(p.Node).State != silence.Silent
}

func (v liveness) lives(p *ledger.Placement) bool {
	v.said[p.ID] = v.judge(p)
	return v.said[p.ID]
}

// isOutdated reports whether lives would give another answer for any placement.
func (v liveness) isOutdated(l *ledger.Ledger) bool {
	for id, lived := range v.said {
		if v.judge(l.Placement(id)) != lived {
			return true
		}
	}
	return false
}

// mayStandIn reports whether a target is a replica that lives, of a container that does not.
func (v liveness) mayStandIn(l *ledger.Ledger, other, to relay.Target) bool {
	if other.Port != to.Port || other.At != to.At {
		return false
	}
	p, q := l.Placement(other.Placement), l.Placement(to.Placement)
	return p.IsSameService(q) && !v.lives(q) && v.lives(p)
}

// isSooner reports whether self answers for p rather than for q: for a container that was requested through self, or else
// for the previous one, so that an address means one container until that ends, or else for the oldest.
func isSooner(p, q *ledger.Placement, self, previous string) bool {
	switch {
	case (p.Asked == self) != (q.Asked == self):
		return p.Asked == self
	case previous == p.ID || previous == q.ID:
		return previous == p.ID
	}
	return cmp.Or(p.Created.Compare(q.Created), cmp.Compare(p.ID, q.ID)) < 0
}
