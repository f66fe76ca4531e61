package consensus

import (
	"context"
	"slices"
	"time"

	"ddocker/consensus/ledger"
)

// yieldEvery is the shortest time between two transfers of the leadership by a drained leader that keeps its vote. No entry
// is accepted during a transfer, so one that keeps failing must be rare.
const yieldEvery = time.Minute

// relieveDrained replaces the drained nodes among the chosen voters by other nodes of open, because a drained host is likely to be
// switched off. A substitute must be able to vote at once. The number of votes stays, and so does the tolerance for a lost zone.
func (s scene) relieveDrained(voters, open []string) []string {
	// The leader has the first seat, and comes last. Two drained leaders would otherwise yield to each other for one substitute.
	for seat, id := range slices.Backward(voters) {
		if !s.Traits[id].Drained || s.Traits[id].Want == ledger.Always {
			continue
		}

		with := func(substitute string) []string {
			return slices.Replace(slices.Clone(voters), seat, seat+1, substitute)
		}
		able := slices.DeleteFunc(slices.Clone(open), func(other string) bool {
			weakens := s.survivesAnyZone(voters) && !s.survivesAnyZone(with(other))
			return slices.Contains(voters, other) || !s.active(other) || !s.ready(other) || weakens
		})
		if len(able) > 0 {
			zones := s.countUndrained(voters)
			voters = with(slices.MinFunc(able, func(a, b string) int { return s.compare(a, b, zones, true) }))
		}
	}
	return voters
}

// active reports whether a node is alive and expected to stay so.
func (s scene) active(id string) bool {
	return s.alive(id) && s.registered(id) && !s.Traits[id].Drained
}

// countUndrained counts by zone the nodes that are not drained.
func (s scene) countUndrained(ids []string) map[string]int {
	zones := map[string]int{}
	for _, id := range ids {
		if !s.Traits[id].Drained {
			zones[s.Traits[id].Zone]++
		}
	}
	return zones
}

// survivesAnyZone reports whether these voters keep a quorum whichever zone fails.
func (s scene) survivesAnyZone(voters []string) bool {
	zones := map[string]int{}
	for _, id := range voters {
		zone := s.Traits[id].Zone
		zones[zone]++
		if !quorate(len(voters), len(voters)-zones[zone]) {
			return false
		}
	}
	return true
}

// yieldIfDrained transfers the leadership away from a drained leader, even if no node can take its vote.
func yieldIfDrained(s scene, want choice) (change, bool) {
	if !s.Traits[s.Self].Drained || s.Now.Sub(s.Yielded) < yieldEvery {
		return change{}, false
	}

	for _, id := range s.heirs() {
		if s.active(id) && slices.Contains(want.voters, id) {
			return change{changeYield, id}, true
		}
	}
	return change{}, false
}

// heirs returns the other live voters, the best leader first.
func (s scene) heirs() []string {
	var active, others []string
	for _, id := range s.voters() {
		switch {
		case id == s.Self || !s.alive(id):
		case s.active(id):
			active = append(active, id)
		default:
			others = append(others, id)
		}
	}
	return slices.Concat(active, others)
}

// checkHandOver returns an error if a change takes the vote or the leadership of a drained node too early.
func (c *Consensus) checkHandOver(ctx context.Context, s scene, next change) error {
	from := next.ID
	if next.Kind == changeYield {
		from = s.Self
	} else if next.Kind != changeDemote {
		return nil
	}

	if c.cfg.CheckHeirs == nil || !s.Traits[from].Drained || !s.alive(from) {
		return nil
	}
	return c.cfg.CheckHeirs(ctx, from, slices.DeleteFunc(s.voters(), func(id string) bool { return !s.active(id) }))
}
