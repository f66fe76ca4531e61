package consensus

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
)

const (
	stableFor = 3 * time.Second // how long a node must be alive and up to date before it may vote
	deadFor   = 2 * time.Minute // how long a voter must be dead before another node takes its vote
)

// changeKind is a kind of change to raft's servers.
type changeKind string

const (
	changeAdd     changeKind = "add"     // make it a server without a vote
	changePromote changeKind = "promote" // give it a vote
	changeDemote  changeKind = "demote"  // take its vote
	changeRemove  changeKind = "remove"  // remove it from the servers
	changeYield   changeKind = "yield"   // transfer leadership to it, so that it can demote this node
)

// change is one change to raft's servers.
type change struct {
	Kind changeKind
	ID   string
}

// peer is what the leader knows about a node. The times are when this leader observed something: a
// new leader starts from zero.
type peer struct {
	Reachable bool      // its address is known
	Alive     bool      // by gossip
	Since     time.Time // when Alive last changed
	FitSince  time.Time // when it was first found alive and up to date; zero if it is not
}

// trait is what the ledger says about a node that affects its place among the servers.
type trait struct {
	Zone    string          // nodes of one zone are expected to fail together
	Want    ledger.Suffrage // the administrator's setting
	Drained bool            // by an administrator; a node that leaves gives up its vote by itself
}

// scene is the complete input of plan.
type scene struct {
	Now     time.Time
	Self    string          // the leader, which plans
	Servers map[string]bool // raft's servers by ID, and whether each votes
	Nodes   []string        // the ledger's nodes
	Traits  map[string]trait
	Peers   map[string]peer
	Yielded time.Time // when this node last tried to transfer its leadership
}

// plan returns the next change towards the servers that the cluster should have, or false if none
// is due. Of the ledger's nodes votersFor vote. Up to maxFollowers more follow the log, so that a
// substitute can vote at once. All others are fed. A dead voter's substitute is promoted before
// the dead voter is demoted, and no change leaves a set of voters without a live quorum. A leader
// that was removed from the ledger transfers its leadership before it changes anything.
func plan(s scene) (change, bool) {
	if len(s.Nodes) == 0 {
		return change{}, false // the founder has not registered yet
	}
	steps := []func(scene, choice) (change, bool){addMissing, removeGone, promoteBest, demoteSurplus, yieldIfUnwanted, removeSurplus, yieldIfDrained}
	if !s.registered(s.Self) {
		// It may end for good at any moment, and a change that it makes might need its own vote to
		// be committed.
		steps = slices.Insert(steps, 0, yieldIfUnwanted)
	}
	for _, step := range steps {
		if c, ok := step(s, s.choose()); ok {
			return c, true
		}
	}
	return change{}, false
}

// votersFor returns how many nodes of a cluster of n should vote.
func votersFor(n int) int {
	switch {
	case n < 3:
		return 1
	case n < 7:
		return 3
	}
	return 5
}

// addMissing adds nodes that should be servers and are not.
func addMissing(s scene, want choice) (change, bool) {
	for _, id := range s.Nodes {
		if _, known := s.Servers[id]; !known && s.Peers[id].Reachable && want.server(id) {
			return change{changeAdd, id}, true
		}
	}
	return change{}, false
}

// removeGone removes nonvoters that are no longer in the ledger.
func removeGone(s scene, _ choice) (change, bool) {
	for _, id := range s.servers() {
		if !s.Servers[id] && !s.registered(id) {
			return change{changeRemove, id}, true
		}
	}
	return change{}, false
}

// promoteBest gives a vote to the chosen node that has been fit for the longest time. If two
// voters are missing while the number of voters is odd and none of them is unsound, it waits until
// two candidates are fit: an even number of voters tolerates no more failures than the odd number
// below it.
func promoteBest(s scene, want choice) (change, bool) {
	voters := s.voters()
	candidates := slices.DeleteFunc(s.candidates(), func(id string) bool { return !slices.Contains(want.voters, id) })
	if len(candidates) == 0 {
		return change{}, false
	}
	missing := len(want.voters) - len(slices.DeleteFunc(slices.Clone(voters), s.unsound))
	grows := !slices.ContainsFunc(voters, s.unsound)
	if grows && missing > 1 && len(candidates) < 2 && len(voters)%2 == 1 {
		return change{}, false
	}
	if !quorate(len(voters)+1, s.living("")+1) {
		return change{}, false
	}
	return change{changePromote, candidates[0]}, true
}

// yieldIfUnwanted transfers leadership away from a leader that should stop voting, to a voter that
// should keep its vote. A leader that left the cluster accepts any live voter; one that stays in
// the cluster waits for a voter that should keep its vote.
func yieldIfUnwanted(s scene, want choice) (change, bool) {
	if slices.Contains(want.voters, s.Self) {
		return change{}, false
	}
	heirs := s.heirs()
	for _, id := range heirs {
		if slices.Contains(want.voters, id) {
			return change{changeYield, id}, true
		}
	}
	if s.registered(s.Self) || len(heirs) == 0 {
		return change{}, false
	}
	return change{changeYield, heirs[0]}, true
}

// demoteSurplus takes the vote of one voter too many: first of nodes that left the cluster, then
// of dead ones, then of those that are away, then of any other except the leader. A voter that is
// away for a moment is not demoted if the remaining quorum would depend on a node that has left,
// because such a node is about to end.
func demoteSurplus(s scene, want choice) (change, bool) {
	voters := s.voters()
	surplus := func(id string) bool {
		return len(voters) > len(want.voters) && !slices.Contains(want.voters, id)
	}
	for _, step := range []struct {
		unfit func(string) bool
		rest  func(string) int
	}{
		{func(id string) bool { return !s.registered(id) }, s.living},
		{func(id string) bool { return surplus(id) && s.dead(id) }, s.living},
		{func(id string) bool { return surplus(id) && !s.alive(id) }, s.livingMembers}, // it is expected to return
		{surplus, s.livingMembers},
	} {
		for _, id := range voters {
			if id != s.Self && step.unfit(id) && quorate(len(voters)-1, step.rest(id)) {
				return change{changeDemote, id}, true
			}
		}
	}
	return change{}, false
}

// removeSurplus removes a nonvoter that need not follow the log; it is fed from then on. The node
// must be up to date, which proves that it knows that it has no vote. With an older configuration,
// nodes that return together could consider themselves a quorum.
func removeSurplus(s scene, want choice) (change, bool) {
	for _, id := range s.servers() {
		if !s.Servers[id] && !want.server(id) && s.fit(id) {
			return change{changeRemove, id}, true
		}
	}
	return change{}, false
}

// servers returns the IDs of raft's servers in ascending order.
func (s scene) servers() []string {
	var ids []string
	for id := range s.Servers {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func (s scene) voters() []string {
	return slices.DeleteFunc(s.servers(), func(id string) bool { return !s.Servers[id] })
}

// candidates returns the fit nonvoters that are in the ledger, the longest fit first.
func (s scene) candidates() []string {
	ids := slices.DeleteFunc(s.servers(), func(id string) bool { return s.Servers[id] || !s.registered(id) || !s.fit(id) })
	slices.SortStableFunc(ids, func(a, b string) int { return s.Peers[a].FitSince.Compare(s.Peers[b].FitSince) })
	return ids
}

// fit reports whether a node has been alive and up to date for stableFor.
func (s scene) fit(id string) bool {
	fit := s.Peers[id].FitSince
	return !fit.IsZero() && s.Now.Sub(fit) >= stableFor
}

func (s scene) registered(id string) bool { return slices.Contains(s.Nodes, id) }

func (s scene) alive(id string) bool { return id == s.Self || s.Peers[id].Alive }

// dead reports whether a node has been away for deadFor. It is then not expected to return by
// itself.
func (s scene) dead(id string) bool {
	return !s.alive(id) && s.Now.Sub(s.Peers[id].Since) >= deadFor
}

// unsound reports whether a voter should lose its vote.
func (s scene) unsound(id string) bool { return s.dead(id) || !s.registered(id) }

// living returns the number of live voters other than except.
func (s scene) living(except string) int { return s.count(except, s.alive) }

// livingMembers is living without the nodes that have left the cluster: these end as soon as they
// learn of it.
func (s scene) livingMembers(except string) int {
	return s.count(except, func(id string) bool { return s.alive(id) && (id == s.Self || s.registered(id)) })
}

func (s scene) count(except string, counts func(string) bool) (n int) {
	for _, id := range s.voters() {
		if id != except && counts(id) {
			n++
		}
	}
	return n
}

// quorate reports whether the living of so many voters can commit.
func quorate(voters, living int) bool { return living > voters/2 }
