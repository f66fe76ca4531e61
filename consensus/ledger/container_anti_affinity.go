package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"ddocker/protocol"
	"ddocker/sched"
)

// Containers stay apart because of anti-affinities, and because they are replicas of a service that fails over. The log
// decides that, so that containers which get their hosts at the same moment see each other.

// AvoidContainer is the Key of an anti-affinity against containers by their names or IDs.
const AvoidContainer = "container"

// Avoid is an anti-affinity: a rule against the hosts of containers that have a label, or a name.
type Avoid struct {
	// Key is that of a label, or AvoidContainer. In Value, * and ? are wildcards.
	Key   string `json:"key"`
	Value string `json:"value"`
	// Soft makes the rule a preference.
	Soft bool `json:"soft,omitempty"`
	// Self says that the container matches its own rule in a way that the ledger cannot see: by a label that the ledger
	// does not keep, such as one of its image, or by a regular expression.
	Self bool `json:"self,omitempty"`
}

// String returns the rule as users write it.
func (a Avoid) String() string {
	if a.Soft {
		return "affinity:" + a.Key + "!=~" + a.Value
	}
	return "affinity:" + a.Key + "!=" + a.Value
}

// Matches reports whether the ledger can tell that the rule means the container of q.
func (a Avoid) Matches(q *Placement) bool {
	if slices.ContainsFunc(q.Avoids, func(b Avoid) bool { return b.Self && b.Key == a.Key && b.Value == a.Value }) {
		return true
	}
	if a.Key == AvoidContainer {
		return slices.ContainsFunc(q.Handles(), func(word string) bool { return matchWildcards(a.Value, word) })
	}
	value, has := q.Labels[a.Key]
	return has && matchWildcards(a.Value, value)
}

// maxWildcards bounds the patterns and texts that the log compares by wildcards, in bytes. The time grows with their product.
const maxWildcards = 128

// matchWildcards reports whether a pattern matches the whole text.
func matchWildcards(pattern, text string) bool {
	if max(len(pattern), len(text)) > maxWildcards || !strings.ContainsAny(pattern, "*?") {
		return pattern == text
	}
	p, t := []rune(pattern), []rune(text)
	i, j, star, resume := 0, 0, -1, 0
	for j < len(t) {
		switch {
		case i < len(p) && p[i] == '*':
			star, resume, i = i, j, i+1
		case i < len(p) && (p[i] == '?' || p[i] == t[j]):
			i, j = i+1, j+1
		case star < 0:
			return false
		default: // the last star takes another character
			resume++
			i, j = star+1, resume
		}
	}
	return strings.Trim(string(p[i:]), "*") == ""
}

// Handles returns the names and IDs that mean the placement's container. While compose recreates a container, that
// includes the name which the new one is going to get.
func (p *Placement) Handles() []string {
	words := []string{p.Name}
	if short, name, found := strings.Cut(p.Name, "_"); found && len(short) == 12 && p.predecessor() != "" {
		words = append(words, name)
	}
	for _, i := range append(slices.Clip(p.Was), Instance{ID: p.Container}) {
		if i.ID != "" {
			words = append(words, i.ID, Short(i.ID))
		}
	}
	return words
}

// predecessor returns the ID of the placement that p was made to replace, on any host, or "".
func (p *Placement) predecessor() string { return cmp.Or(p.Replaces, p.Recreates) }

// StaysApart reports whether the placement itself asks to be away from others.
func (p *Placement) StaysApart() bool { return len(p.Avoids) > 0 || p.isReplica() }

// isReplica reports whether the placement belongs to a compose service that fails over.
func (p *Placement) isReplica() bool { return p.Failover != 0 && p.Labels[labelService] != "" }

// IsSameService reports whether two placements belong to one compose service of one owner. A container of "compose run" has
// another command than the replicas.
func (p *Placement) IsSameService(q *Placement) bool {
	differs := func(label string) bool { return p.Labels[label] != q.Labels[label] }
	return p.Labels[labelService] != "" && p.Owner == q.Owner && !slices.ContainsFunc([]string{labelProject, labelService, protocol.LabelOneOff}, differs)
}

// isSettled reports whether the placement counts on its host. A job that has ended does not, nor a queued container
// that may still be dispatched anywhere. A stopped container does, because its owner can start it there.
func (p *Placement) isSettled() bool {
	switch {
	case p.Displaced:
		return false
	case p.IsFailingOver(): // an abort takes it back to its old host
		return true
	case p.Rests() && p.Job != nil:
		return false
	}
	return !p.Waits() || p.QueueEntry.Stays
}

// service names the compose service of a placement, as a key of Ledger.apart. No user has such a name.
func (p *Placement) service() string {
	return p.Owner + "\x00" + p.Labels[labelProject] + "\x00" + p.Labels[labelService]
}

// noteSettled keeps the indexes of settled placements.
func (l *Ledger) noteSettled(id string) {
	l.apart.set(id)
	l.replacing.set(id)
	p := l.Placement(id)
	if p == nil || !p.isSettled() {
		return
	}
	if len(p.Avoids) > 0 {
		l.apart.set(id, p.Owner)
	} else if p.isReplica() {
		l.apart.set(id, p.service())
	}
	if p.predecessor() != "" {
		l.replacing.set(id, p.predecessor())
	}
}

// minds reports whether the ledger holds the anti-affinities of p against q. Other users' containers count only if all users
// see them, and never against a container that fails over.
func (l *Ledger) minds(p, q *Placement) bool {
	return q.Owner == p.Owner || l.settings.Visibility != "own" && p.Failover == 0
}

// Crowd says on which hosts the containers are that one container must avoid, or should. It is valid as long as its
// ledger does not change.
type Crowd struct {
	l  *Ledger
	of *Placement
	// home is the node that the container has already, or had before its update. No rule keeps it from there: a container
	// that has come later drives none away.
	home   string
	counts map[string]int // by node
	broken map[string]int // by node, the index of the first hard rule that rules it out
}

// CrowdOf returns the crowd of a placement, which may be lost or a [Reserve.Draft]. Code that chooses a host for a container
// prefers the eligible hosts with the lowest [Crowd.Count].
func (l *Ledger) CrowdOf(p *Placement) *Crowd {
	if len(p.Avoids) > 0 {
		return l.crowdAmong(p, maps.Values(l.placements))
	}
	return l.crowdAmong(p, slices.Values(append(l.listUnder(&l.apart, p.Owner), l.listUnder(&l.apart, p.service())...)))
}

// crowdOn is CrowdOf for a single node, without a look at the containers of all others.
func (l *Ledger) crowdOn(p *Placement, n *Node) *Crowd {
	return l.crowdAmong(p, slices.Values(slices.AppendSeq(l.Migrating(), maps.Values(n.held))))
}

func (l *Ledger) crowdAmong(p *Placement, others iter.Seq[*Placement]) *Crowd {
	c := &Crowd{l: l, of: p, counts: map[string]int{}, broken: map[string]int{}}
	if p.Node != "" && (p.isSettled() || p.Displaced) {
		c.home = p.Node
	} else if old := l.Placement(p.predecessor()); old != nil && slices.Equal(old.Avoids, p.Avoids) {
		c.home = old.Node
	}
	for q := range others {
		isSelfOrSuccessor := q.ID == p.ID || p.ID != "" && q.predecessor() == p.ID
		if !q.isSettled() || isSelfOrSuccessor || c.isReplaced(q) {
			continue
		}
		if c.add(q, q.Node); q.IsMigrating() && q.Migration.Other.Node != q.Node {
			c.add(q, q.Migration.Other.Node) // it may end up on either host
		}
		keepsOut := func(a Avoid) bool { return !a.Soft && a.Matches(p) }
		if b := q.Copying(); b != nil && q.Owner == p.Owner && slices.ContainsFunc(q.Avoids, keepsOut) {
			c.counts[b.BackupHost.Node]++ // there it would be in the way of a failover or a restore
		}
	}
	return c
}

func (c *Crowd) isReplaced(q *Placement) bool {
	return q.ID == c.of.predecessor() || len(c.l.replacing.ids[q.ID]) > 0
}

// add notes that q is on the node, or is about to get there.
func (c *Crowd) add(q *Placement, node string) {
	p := c.of
	areReplicas := p.isReplica() && q.isReplica() && p.IsSameService(q)
	// The rules of q are only a preference for p, whose owner has not asked for them.
	counts := areReplicas || q.Owner == p.Owner && slices.ContainsFunc(q.Avoids, func(a Avoid) bool { return a.Matches(p) })
	for i, a := range p.Avoids {
		if !c.l.minds(p, q) || !a.Matches(q) {
			continue
		}
		counts = true
		if first, is := c.broken[node]; !a.Soft && node != c.home && (!is || i < first) {
			c.broken[node] = i
		}
	}
	if counts {
		c.counts[node]++
	}
}

// Covers reports whether the crowd accounts for a container on the node that matches an anti-affinity. The proposer must
// keep away from the others by a rule of the request. Q is nil for a container without a placement.
func (c *Crowd) Covers(a Avoid, node string, q *Placement) bool {
	if node == c.home || q == nil {
		return node == c.home
	}
	return q.Displaced || c.isReplaced(q) || c.l.minds(c.of, q) && a.Matches(q)
}

// Count returns how many of the containers that it should avoid are on the node.
func (c *Crowd) Count(node string) int { return c.counts[node] }

// Matters reports whether the container may prefer some hosts to others, now or because of a simultaneous create.
func (c *Crowd) Matters() bool { return len(c.counts) > 0 || c.of.StaysApart() }

// RulesOut reports whether a hard anti-affinity keeps the container off the node. The shortage names the rule.
func (c *Crowd) RulesOut(node string) (sched.Shortage, bool) {
	i, is := c.broken[node]
	if !is {
		return sched.Shortage{}, false
	}
	return sched.Shortage{Host: c.l.NodeName(node), Kind: sched.Excluded, What: c.of.Avoids[i].String()}, true
}

// Restrict returns the request with a rule for each hard anti-affinity that rules out hosts now.
func (c *Crowd) Restrict(r sched.Request) sched.Request {
	for i := 0; len(c.broken) > 0 && i < len(c.of.Avoids); i++ {
		rule := sched.Rule{Words: c.of.Avoids[i].String()}
		for _, h := range c.l.hosts {
			if first, is := c.broken[h.ID]; !is || first != i {
				rule.Hosts = append(rule.Hosts, h.ID)
			}
		}
		if slices.Sort(rule.Hosts); len(rule.Hosts) < len(c.l.hosts) {
			r.Only = append(slices.Clip(r.Only), rule)
		}
	}
	return r
}

// Compare orders two nodes by their counts, the lower first.
func (c *Crowd) Compare(a, b string) int { return cmp.Compare(c.counts[a], c.counts[b]) }

// sort sorts hosts by their counts, in place.
func (c *Crowd) sort(hosts []*sched.Host) []*sched.Host {
	if len(c.counts) > 0 {
		slices.SortStableFunc(hosts, func(a, b *sched.Host) int { return c.Compare(a.ID, b.ID) })
	}
	return hosts
}
