package ledger

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"ddocker/sched"
	"ddocker/settings"
)

// The methods below read the ledger. Callers must not modify what they return.

// Index returns the log index of the last entry that was applied.
func (l *Ledger) Index() uint64 { return l.index }

// Settings returns the cluster's settings.
func (l *Ledger) Settings() settings.Settings { return l.settings }

// Hosts returns the resources of every node and what is held of them, sorted by name. Later
// commands modify the result.
func (l *Ledger) Hosts() []*sched.Host { return l.hosts }

// Host returns the resources of the node and what is held of them, or nil if there is no such
// node. Later commands modify the result.
func (l *Ledger) Host(node string) *sched.Host {
	if n := l.nodes[node]; n != nil {
		return n.host
	}
	return nil
}

// Node returns the node with the ID, or nil.
func (l *Ledger) Node(id string) *Node { return l.nodes[id] }

// NodeNamed returns the node with the name or the ID, or nil.
func (l *Ledger) NodeNamed(ref string) *Node {
	for _, n := range l.nodes {
		if n.Name == ref {
			return n
		}
	}
	return l.nodes[ref]
}

// Nodes returns all nodes, by name.
func (l *Ledger) Nodes() []*Node {
	nodes := make([]*Node, len(l.hosts))
	for i, h := range l.hosts {
		nodes[i] = l.nodes[h.ID]
	}
	return nodes
}

// NodeIDs returns the IDs of all nodes, ascending.
func (l *Ledger) NodeIDs() []string { return slices.Sorted(maps.Keys(l.nodes)) }

// Placed returns the placements on a node, by ID. It decodes the dormant ones, so everyday work uses [Ledger.Live].
func (l *Ledger) Placed(node string) []*Placement {
	n := l.nodes[node]
	if n == nil {
		return nil
	}

	list := slices.Collect(maps.Values(n.held))
	for m := range l.packed.on(node) {
		list = append(list, m.decode())
	}
	return sortByID(list)
}

// SeePlaced is [Ledger.Placed] in a [ViewHistory].
func SeePlaced(v Viewer, node string) (list []*Placement) {
	ViewHistory(v, func(l *Ledger) { list = l.Placed(node) })
	return list
}

// StillLive reports whether [Ledger.Live] would return the same as it did before, at less cost.
func (l *Ledger) StillLive(node string, before []*Placement) bool {
	n := l.nodes[node]
	return n != nil && len(n.held)-len(l.unpackedDormant(node)) == len(before) && !slices.ContainsFunc(before, func(p *Placement) bool { return n.held[p.ID] != p })
}

// Expired reports whether the placement was released before its container was ever seen. Only the
// newest such placements are remembered. It is also true for the former containers of lost placements.
func (l *Ledger) Expired(id string) bool { return slices.Contains(l.expired, id) }

// GaveUp reports whether the placement was dispatched to the node and went back unconfirmed. The node's engine may
// have made a container all the same. It is remembered like Expired, also after the placement's end.
func (l *Ledger) GaveUp(id, node string) bool { return l.Expired(id + "@" + node) }

// Tokens returns the join tokens, sorted by hash. Some may have expired or have no uses left:
// these are deleted only when a new token is added.
func (l *Ledger) Tokens() []Token {
	return slices.SortedFunc(maps.Values(l.tokens), func(a, b Token) int { return cmp.Compare(a.Hash, b.Hash) })
}

// HasToken reports whether there is a join token with the hash. It may have expired: only UseToken
// checks that.
func (l *Ledger) HasToken(hash string) bool {
	_, ok := l.tokens[hash]
	return ok
}

// NameTaken returns the refusal that a reservation with the container name would get now, or nil.
func (l *Ledger) NameTaken(name string) *Refusal { return l.nameTaken(name, "") }

// Target is the container that a name or ID stands for.
type Target struct {
	Node string
	// Container is the engine's full ID; empty while the container is being created.
	Container string
	Name      string
	// Placement is nil for a container made outside the cluster.
	Placement *Placement
	// GivenTo is the owner of such a container, if it was given one.
	GivenTo string
}

// Resolve finds a container as Docker does: by full ID, then by name, then by a unique prefix of
// its ID. "node/name" searches one node only. If there is no such container, or more than one, it
// returns a Refusal with the code Unknown or Invalid.
func (l *Ledger) Resolve(ref string) (Target, *Refusal) {
	only := ""
	if node, name, ok := strings.Cut(strings.TrimPrefix(ref, "/"), "/"); ok {
		n := l.NodeNamed(node)
		if n == nil {
			return Target{}, &Refusal{Code: Unknown, Message: fmt.Sprintf("No such node: %s", node)}
		}
		only, ref = n.Node, name
	}
	ref = strings.TrimPrefix(ref, "/")
	if ref == "" {
		return l.single(ref, nil)
	}
	var named, prefixed []Target
	for _, p := range []*Placement{l.PlacementOf(ref), l.placementNamed(ref)} {
		if p == nil || only != "" && p.Node != only {
			continue
		}
		t := Target{p.Node, p.Container, p.Name, p, ""}
		if p.Container == ref {
			return t, nil
		}
		named = append(named, t)
	}
	for t := range l.unmanagedContainers(only) {
		switch {
		case only == "" && l.isLeftover(t):
		case t.Container == ref:
			return t, nil
		case t.Name == ref && len(named) > 0 && l.DisplacedAs(t.Container) != nil: // its host has not reported its new name yet
		case t.Name == ref:
			named = append(named, t)
		}
	}
	if len(named) > 0 {
		return l.single(ref, named)
	}
	for t := range l.targets(only) {
		if (strings.HasPrefix(t.Container, ref) || t.was(ref)) && (only != "" || !l.isLeftover(t)) {
			prefixed = append(prefixed, t)
		}
	}
	isMeant := func(p *Placement) bool {
		return cmp.Or(only, p.Node) == p.Node && (strings.HasPrefix(p.Container, ref) || TargetOf(p).was(ref))
	}
	for _, p := range l.packed.decodeSome(l.packed.containers.between(idKeys(ref)), maxMatches, isMeant) {
		prefixed = append(prefixed, TargetOf(p))
	}
	return l.single(ref, prefixed)
}

// maxMatches bounds the packed members that a prefix finds. It exceeds the number of IDs that one placement has.
const maxMatches = 2 * maxWas

// isLeftover reports whether a container was dispatched from the queue to another host, and is about to be removed
// here. Its name and its ID mean the new one.
func (l *Ledger) isLeftover(t Target) bool {
	p := l.PlacementOf(t.Container)
	return t.Placement == nil && p != nil && !p.Woke.IsZero()
}

// was reports whether the placement had a container with that ID prefix before it was moved.
func (t Target) was(prefix string) bool {
	return t.Placement != nil && slices.ContainsFunc(t.Placement.Was, func(i Instance) bool { return strings.HasPrefix(i.ID, prefix) })
}

func (l *Ledger) single(ref string, found []Target) (Target, *Refusal) {
	switch len(found) {
	case 0:
		return Target{}, NoSuchContainer(ref)
	case 1:
		return found[0], nil
	}
	var where []string
	for _, t := range found {
		where = append(where, l.nodes[t.Node].Name+"/"+t.Name)
	}
	slices.Sort(where)
	return Target{}, Refuse(Invalid, Sentencef("multiple IDs found with provided prefix: %s is one of %s", ref, NameUnowned(strings.Join(where, ", "), SeveralContainers)))
}

// targets iterates over all containers, or over those of one node. It leaves out packed members.
func (l *Ledger) targets(node string) iter.Seq[Target] {
	return func(yield func(Target) bool) {
		for _, n := range l.nodes {
			if node != "" && n.Node != node {
				continue
			}
			for _, p := range n.held {
				if !yield(Target{n.Node, p.Container, p.Name, p, ""}) {
					return
				}
			}
		}
		l.unmanagedContainers(node)(yield)
	}
}

// unmanagedContainers iterates over the containers that the cluster did not create, or over those of one
// node.
func (l *Ledger) unmanagedContainers(node string) iter.Seq[Target] {
	return func(yield func(Target) bool) {
		for _, n := range l.nodes {
			if node != "" && n.Node != node {
				continue
			}
			for i := range n.Observed.Containers {
				o := &n.Observed.Containers[i]
				if !l.IsFormer(o.ID) && !yield(Target{n.Node, o.ID, o.Name, nil, l.given[o.ID]}) {
					return
				}
			}
		}
	}
}

// IsFormer reports whether the container with this full ID is the old one of a placement that has moved.
func (l *Ledger) IsFormer(container string) bool {
	p := l.PlacementOf(container)
	return p != nil && p.Container != container
}

// NodeCount returns the number of nodes.
func (l *Ledger) NodeCount() int { return len(l.nodes) }
