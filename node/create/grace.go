package create

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// firstSeen is when this agent first saw a reservation without a container and
// without an open create.
type firstSeen struct {
	at        time.Time
	open      bool // its create was under way when last seen
	inherited bool // the reservation may be older than this life of the agent
}

// PendingPlacements returns the placements whose create is under way, and the reservations that are
// within their grace. It is called with the lock held.
func (n *Creator) PendingPlacements(placed []*ledger.Placement, now time.Time) (open, fresh map[string]bool) {
	open, fresh = map[string]bool{}, map[string]bool{}
	seen := map[string]firstSeen{}
	for _, p := range placed {
		open[p.ID] = n.Creating[p.ID] != nil
		if p.IsMade() {
			continue
		}
		s, known := n.seen[p.ID]
		if !known || s.open || open[p.ID] {
			s = firstSeen{now, open[p.ID], n.seen == nil}
		}
		seen[p.ID] = s
		wait := host.Grace
		if s.inherited {
			wait = host.InheritedGrace
		}
		if p.Presence() == ledger.PresenceMoving {
			wait = host.MovedGrace
		}
		fresh[p.ID] = now.Sub(s.at) < wait || p.Dispatched() && p.Presence() == ledger.PresenceMoving // see startDispatched
	}
	n.seen = seen
	return open, fresh
}

// Unsettled reports whether a reservation waits for its container, or for the end of its grace.
func (n *Creator) Unsettled() bool {
	var waiting []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.Live(n.Cfg.ID) {
			if !p.IsMade() {
				waiting = append(waiting, p.ID)
			}
		}
	})
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return slices.ContainsFunc(waiting, func(id string) bool { return n.Creating[id] == nil })
}
