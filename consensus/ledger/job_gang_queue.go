package ledger

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/sched"
)

// A gang is one entry in the queue: its member of rank 0 stands there for all.

// isInQueue reports whether the placement is a queue entry.
func (p *Placement) isInQueue() bool {
	return p.Waits() && !p.IsMigrating() && (p.Gang() == nil || p.Rank() == 0)
}

// EntryOf returns the placement that waits in the queue for p: rank 0 of its gang, or p itself.
func (l *Ledger) EntryOf(p *Placement) *Placement {
	if peers := l.Peers(p); len(peers) > 0 {
		return peers[0]
	}
	return p
}

// isWhole reports whether all members of a gang are made and wait.
func isWhole(members []*Placement) bool {
	return len(members) > 0 && MissingRank(members) < 0 && !HasRound(members) &&
		!slices.ContainsFunc(members, func(p *Placement) bool { return !p.Waits() || !p.IsMade() })
}

// IsSlowFor reports whether the gang's packets would pass WireGuard outside the node's kernel.
func (l *Ledger) IsSlowFor(g *Gang, node string) bool {
	return g != nil && g.Size > 1 && g.Network != GangHostNetwork && l.TunnelsInAgent(node)
}

// TunnelsInAgent reports whether the packets of networks that spread pass the node's agent, because its kernel has no WireGuard.
func (l *Ledger) TunnelsInAgent(node string) bool {
	n := l.nodes[node]
	return n != nil && n.Survey != nil && n.Survey.Userspace && !l.settings.NetworkPlain
}

// CheckGang refuses the reservation of a member if too few hosts could take one, even if they were empty.
func (l *Ledger) CheckGang(c *Reserve) *Refusal {
	g, could := c.Job.Gang, 0
	var reasons []string
	eligible, _ := l.EligibilityOfNew(c) // the reservation itself gets that refusal
	eligible = eligible.AtLeast(Lasting).Ignoring(RuleFiles)
	for _, h := range l.hosts {
		if why := whyNeverMember(c, eligible, l.nodes[h.ID]); why == "" {
			could++
		} else if len(reasons) < maxReasons {
			reasons = append(reasons, why)
		}
	}
	if could >= g.Size {
		return nil
	}
	if len(reasons) == 0 {
		reasons = []string{"the cluster has no more hosts"}
	}
	return &Refusal{Code: Full, Prospect: Unfit, Message: fmt.Sprintf("job %s needs %d hosts, and only %d could ever take a member: %s",
		c.Job.Name, g.Size, could, strings.Join(reasons, "; "))}
}

// whyNeverMember says why a node could not take the member of a gang even if it were empty, or returns "".
func whyNeverMember(c *Reserve, eligible *Eligibility, n *Node) string {
	x, isOut := eligible.RulesOut(n)
	if x.Rule == RuleRequest {
		return n.Name + " " + x.Shortage().Predicate()
	}
	if shortage, fits := fitEmpty(n, c.Request); !fits {
		return shortage.Nameless().String()
	}
	if isOut && n.Survey != nil { // otherwise it is just joining
		return n.Name + ": " + x.Reason()
	}
	return ""
}

// maxReasons is for how many hosts CheckGang says why.
const maxReasons = 5

// withoutPeersFirst sorts the nodes on which a new member can be made. One that has no other member may keep it.
func (l *Ledger) withoutPeersFirst(job *Job, nodes []*Node) []*Node {
	peers := l.gangMembers(job.Name)
	hasPeer := func(n *Node) bool {
		return slices.ContainsFunc(peers, func(p *Placement) bool { return p.Node == n.Node })
	}
	return slices.Concat(slices.DeleteFunc(slices.Clone(nodes), hasPeer), slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !hasPeer(n) }))
}

// MatchHosts gives as many members as it can a host of their own for which fits is true, and returns the nodes by
// rank, or "". A member stays where its container is, unless that host is slow and a fast one is left, or
// another member needs that host.
func (l *Ledger) MatchHosts(members []*Placement, fits func(p *Placement, node string) bool) []string {
	nodes, taken := make([]string, len(members)), map[string]bool{}
	may := make([][]*sched.Host, len(members))
	eligible := make([]*Eligibility, len(members))
	for i, p := range members {
		eligible[i] = l.Eligibility(p, ForQueue).Ignoring(RulePorts) // the grant checks them
		// A member whose own host does not suit the gang must not choose before the other members have got theirs.
		alone := eligible[i].Ignoring(ruleGang)
		may[i] = alone.Crowd().sort(l.smallFirst(p, alone.queueHosts(), nil))
	}
	suits := func(i int, node string) bool {
		return eligible[i].Allows(node) && fits(members[i], node)
	}
	assign := func(choose func(i int) []*sched.Host, slow bool) {
		for i, p := range members {
			for _, h := range choose(i) {
				if nodes[i] != "" || taken[h.ID] {
					continue
				}
				if l.IsSlowFor(p.Gang(), h.ID) == slow && suits(i, h.ID) {
					nodes[i], taken[h.ID] = h.ID, true
				}
			}
		}
	}
	only := func(i int) []*sched.Host {
		if len(may[i]) > 1 {
			return nil
		}
		return may[i]
	}
	assign(only, false)
	assign(only, true)
	for _, slow := range []bool{false, true} {
		assign(func(i int) []*sched.Host { return may[i][:min(1, len(may[i]))] }, slow)
		assign(func(i int) []*sched.Host { return may[i][min(1, len(may[i])):] }, slow)
	}
	// In old logs, a member did not give its host to a member that no other host suited.
	if !l.replaysBelow(23) {
		completeMatch(nodes, may, suits, func(node string) bool { return l.IsSlowFor(members[0].Gang(), node) })
	}
	return nodes
}

// completeMatch gives a member without a node the host of another member, if that member can go elsewhere. The hosts that
// suit members may differ: one engine may have refused only one of them.
func completeMatch(nodes []string, may [][]*sched.Host, suits func(member int, node string) bool, isSlow func(node string) bool) {
	memberOn := map[string]int{}
	for member, node := range nodes {
		memberOn[node] = member
	}
	isFree := func(node string) bool { _, isTaken := memberOn[node]; return !isTaken }
	// Free hosts come first, so that few members move.
	choices := []func(node string) bool{
		func(node string) bool { return !isSlow(node) && isFree(node) },
		func(node string) bool { return isSlow(node) && isFree(node) },
		func(node string) bool { return !isFree(node) },
	}
	tried := map[string]bool{} // since the last change of nodes
	var seat func(member int) bool
	seat = func(member int) bool {
		for _, isChoice := range choices {
			for _, h := range may[member] {
				if tried[h.ID] || !isChoice(h.ID) || !suits(member, h.ID) {
					continue
				}
				tried[h.ID] = true
				if isFree(h.ID) || seat(memberOn[h.ID]) {
					nodes[member], memberOn[h.ID] = h.ID, member
					return true
				}
			}
		}
		return false
	}
	for member := range nodes {
		if nodes[member] == "" && seat(member) {
			clear(tried)
		}
	}
}

// findPlaces returns the nodes and the grants that the members would get beside the rooms, by rank.
func (l *Ledger) findPlaces(members []*Placement, capacities map[string]*ahead, reserved *ReservedHosts, now time.Time, may func(*Placement, string) bool) (nodes []string, grants []*sched.Grant) {
	type place struct{ placement, node string }
	offers := map[place]*sched.Grant{}
	full := map[string]bool{} // members differ only in their ports
	nodes = l.MatchHosts(members, func(p *Placement, node string) bool {
		if full[node] || !may(p, node) {
			return false
		}
		h, r := l.nodes[node].host, p.next(node)
		if at := capacities[node]; at != nil {
			h = at.host
		}
		shortage, fits := sched.Fit(h, &r)
		if !fits || reserved.For(node, members[0], &r, now) != nil || slices.ContainsFunc(members, func(m *Placement) bool { return m.failed(node, now) }) {
			full[node] = fits || shortage.Kind != sched.NoPort
			return false
		}
		offers[place{p.ID, node}], _, fits = l.grantOn(l.nodes[node], p, capacities[node])
		return fits
	})
	for rank, node := range nodes {
		grants = append(grants, offers[place{members[rank].ID, node}])
	}
	return nodes, grants
}

// settleAll is settle for the gang whose entry in the queue is w. It returns the node of rank 0, or "".
func (l *Ledger) settleAll(w *Placement, capacities map[string]*ahead, reserved *ReservedHosts, now time.Time, may func(*Placement, string) bool) string {
	nodes, grants := l.findPlaces(l.Peers(w), capacities, reserved, now, may)
	if slices.Contains(nodes, "") {
		return ""
	}
	for rank, node := range nodes {
		l.takeAhead(capacities, node, w, grants[rank])
	}
	return nodes[0]
}

// CountFitting returns how many members of a waiting gang would find a host now, if may allows it.
func (l *Ledger) CountFitting(p *Placement, now time.Time, may func(node string) bool) int {
	members := l.Peers(p)
	nodes, _ := l.findPlaces(members, l.aheadOf(members[0].ID, now), l.ReservedHosts(), now, func(_ *Placement, node string) bool { return may(node) })
	return len(slices.DeleteFunc(nodes, func(node string) bool { return node == "" }))
}

// dispatchGang gives all members of a whole gang their places, or none.
func (l *Ledger) dispatchGang(c *Dispatch, members []*Placement, before map[string]*ahead) Result {
	first := members[0]
	nodes, grants := l.findPlaces(members, before, l.ReservedHosts(), l.at, func(_ *Placement, node string) bool { return slices.Contains(c.Candidates, node) })
	if slices.Contains(nodes, "") {
		return Result{Refusal: &Refusal{Code: Full, Prospect: Later, Message: fmt.Sprintf("job %s needs free resources on %d hosts", first.Job.Name, len(members))}}
	}
	if first.Gang().Network == GangOwnNetwork {
		if why := l.defineJobNetwork(first, nodes); why != "" {
			l.changeMember(first.ID, func(p *Placement, _ *Gang) { p.QueueEntry, p.Why = nil, why })
			return Result{Placement: first}
		}
	}
	for rank, p := range members {
		l.changeMember(p.ID, func(p *Placement, g *Gang) { p.Why, p.End, g.Phase = "", nil, PhaseDispatched })
		l.grantDispatched(l.Placement(p.ID), l.nodes[nodes[rank]], grants[rank])
	}
	if first.Gang().Network == GangOwnNetwork {
		l.changeGang(first.Job.Name, l.joinJobNetwork)
	}
	return Result{Placement: first}
}
