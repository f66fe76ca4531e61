package consensus

import (
	"cmp"
	"slices"

	"ddocker/consensus/ledger"
)

// maxFollowers is how many servers follow the log without a vote, ready to replace a voter.
const maxFollowers = 2

// choice is the set of raft servers that the cluster should have.
type choice struct{ voters, followers []string }

func (c choice) server(id string) bool {
	return slices.Contains(c.voters, id) || slices.Contains(c.followers, id)
}

// choose returns the servers that the cluster should have. It picks them one at a time, first the
// voters and then the nonvoters: nodes that an administrator wants to vote, then the leader, then
// a node of the zone that has the fewest servers so far. Within a zone a voter keeps its vote.
// While a seat for a voter is open, a node that can vote at once is preferred to one that must
// follow the log first. Drained nodes come last: see relieveDrained.
func (s scene) choose() choice {
	var open []string
	for _, id := range s.Nodes {
		if s.eligible(id) {
			open = append(open, id)
		}
	}

	want := s.seats()
	voters := s.pick(want, open, map[string]int{}, true)
	if len(voters) < want { // dead voters keep their votes until other nodes can replace them
		return choice{voters: append(voters, s.deadVoters(want-len(voters))...)}
	}
	voters = s.relieveDrained(voters, open)

	// A drained voter does not count for its zone, so that a substitute from there begins to follow.
	open = slices.DeleteFunc(open, func(id string) bool { return slices.Contains(voters, id) })
	return choice{voters, s.pick(maxFollowers, open, s.countUndrained(voters), false)}
}

// pick returns the best n nodes of open, as voters or as followers, and counts them in zones.
func (s scene) pick(n int, open []string, zones map[string]int, voting bool) (chosen []string) {
	comesLast := func(id string) bool { return s.Traits[id].Drained }
	if voting {
		comesLast = func(id string) bool { return !s.ready(id) }
	}

	for open = slices.Clone(open); len(chosen) < n && len(open) > 0; {
		pool := slices.DeleteFunc(slices.Clone(open), comesLast)
		if len(pool) == 0 {
			pool = open
		}

		best := slices.MinFunc(pool, func(a, b string) int { return s.compare(a, b, zones, voting) })
		chosen = append(chosen, best)
		zones[s.Traits[best].Zone]++
		open = slices.DeleteFunc(open, func(id string) bool { return id == best })
	}
	return chosen
}

// eligible reports whether a node may be a raft server. The administrator must not have excluded
// it, and it must not be dead. A node that is no server yet must also be alive and have a known
// address.
func (s scene) eligible(id string) bool {
	if s.Traits[id].Want == ledger.Never || s.dead(id) {
		return false
	}
	_, server := s.Servers[id]
	return server || s.alive(id) && s.Peers[id].Reachable
}

// ready reports whether a node votes or could vote at once.
func (s scene) ready(id string) bool { return s.Servers[id] || s.fit(id) }

// seats returns how many nodes should vote.
func (s scene) seats() int { return Seats(len(s.Nodes), s.objectors()) }

// Seats returns how many of a cluster's nodes should vote if objectors of them must not. The
// number is always odd.
func Seats(nodes, objectors int) int {
	want := votersFor(nodes)
	for want > 1 && want > nodes-objectors {
		want -= 2
	}
	return want
}

// objectors counts the nodes that must not vote.
func (s scene) objectors() (n int) {
	for _, id := range s.Nodes {
		if s.Traits[id].Want == ledger.Never {
			n++
		}
	}
	return n
}

// deadVoters returns at most n dead voters that are still in the ledger and that no administrator
// has excluded.
func (s scene) deadVoters(n int) (ids []string) {
	for _, id := range s.voters() {
		if len(ids) < n && s.registered(id) && s.dead(id) && s.Traits[id].Want != ledger.Never {
			ids = append(ids, id)
		}
	}
	return ids
}

// compare returns a negative number if a should be chosen before b. Voting is true if the seat is
// a voter's.
func (s scene) compare(a, b string, zones map[string]int, voting bool) int {
	yes := func(is func(string) bool) int {
		switch x, y := is(a), is(b); {
		case x == y:
			return 0
		case x:
			return -1
		}
		return 1
	}
	server := func(id string) bool { _, known := s.Servers[id]; return known }
	if voting {
		if first := cmp.Or(yes(func(id string) bool { return s.Traits[id].Want == ledger.Always }), yes(func(id string) bool { return id == s.Self })); first != 0 {
			return first
		}
	}
	first := cmp.Compare(zones[s.Traits[a].Zone], zones[s.Traits[b].Zone])
	if !voting { // a nonvoter that is away for a moment keeps its place
		first = cmp.Or(first, yes(server))
	}
	return cmp.Or(first,
		yes(func(id string) bool { return s.Servers[id] }),
		yes(s.alive),
		yes(s.fit),
		yes(server),
		s.Peers[a].FitSince.Compare(s.Peers[b].FitSince),
		cmp.Compare(a, b),
	)
}
