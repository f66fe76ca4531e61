package ledger

import (
	"fmt"
	"maps"
	"slices"
)

// Confinement is why a network has no Span, and so stays on one host.
type Confinement string

// The confinements. The zero value means the same as ConfinedEarly.
const (
	ConfinedEarly     Confinement = "early"     // not all hosts had a ddocker with networks that spread
	ConfinedLabel     Confinement = "label"     // the user has forbidden it
	ConfinedDriver    Confinement = "driver"    // it is no plain bridge
	ConfinedAddresses Confinement = "addresses" // the user's subnets do not allow it
	ConfinedPool      Confinement = "pool"      // no subnet was free
)

// WhyConfined says why a network stays on one host, and how to get one that spreads. It is empty for other objects.
func (o *Object) WhyConfined() string {
	switch {
	case o.Kind != Network || o.Span != nil:
		return ""
	case o.Stays:
		return `it was created with plain docker: for a multi-host network, create a new one with "ddocker network create"`
	}
	switch o.Confined {
	case ConfinedLabel:
		return "its label ddocker.spread=false limits it to one host"
	case ConfinedDriver:
		return "for a multi-host network, create a new one with the driver bridge and its usual options"
	case ConfinedAddresses:
		return "for a multi-host network, create a new one without --ip-range and --aux-address, and with at most one subnet of 64 or more addresses for each IP version"
	case ConfinedPool:
		return `no subnet of network_pool was free for it: see "ddocker doctor", then create a new one to get a multi-host network`
	}
	return "it was created before the cluster had multi-host networks: create a new one"
}

// explainHome says on which host an object is and, for a network that cannot spread, why.
func (l *Ledger) explainHome(o *Object, node string) string {
	where := fmt.Sprintf("%s %s is on host %s", o.Kind, o.Name, l.NodeName(node))
	// In old logs, no network could spread, so none had a reason of its own.
	if why := o.WhyConfined(); why != "" && !l.replaysBelow(13) {
		return where + " (" + why + ")"
	}
	return where
}

// CanSpread reports whether one of the networks has a Span.
func (l *Ledger) CanSpread(networks []string) bool {
	return slices.ContainsFunc(networks, func(name string) bool {
		o := l.Object(Network, name)
		return o != nil && o.Span != nil
	})
}

// HostsOf returns the nodes on which containers use the object, sorted.
func (l *Ledger) HostsOf(o *Object) []string { return slices.Sorted(maps.Keys(l.uses[o.key()])) }

// HostNamesOf returns the names of those nodes, sorted.
func (l *Ledger) HostNamesOf(o *Object) (names []string) {
	for node := range l.uses[o.key()] {
		names = append(names, l.NodeName(node))
	}
	slices.Sort(names)
	return names
}

// ties reports whether the object can tie the reservation to a host.
func (l *Ledger) ties(o *Object, c *Reserve) bool {
	switch o.Kind {
	case Network:
		return !c.Apart && (!c.Spread || o.Span == nil)
	case Project:
		// In old logs, a project was on one host.
		spread := !l.replaysBelow(13) && len(l.uses[o.key()]) > 1 && c.Request.FollowsCompanion()
		return !c.Apart && !spread && (!c.Spread || !l.CanSpread(c.Networks))
	}
	return true
}

// mayLeave reports whether a placement may move away from the other users of a network or project.
func (l *Ledger) mayLeave(p *Placement, o *Object) bool {
	if o.Kind != Project || !l.CanSpread(p.Networks) {
		return o.Span != nil
	}
	for _, q := range l.nodes[p.Node].held {
		if q.Project == p.Project && q.Request.FollowsCompanion() {
			return false
		}
	}
	return true
}

// WhyUnable says why a node takes no part in networks that spread. It is empty if it does.
func (n *Node) WhyUnable() string {
	if n.Survey == nil {
		return "its agent has not reported its networks yet"
	}
	return n.Survey.Unable
}

// whyUnjoinable says why networks cannot be extended to the node, or returns "". Leaving counts the containers that come from
// another host. With apart they need not reach the others.
func (l *Ledger) whyUnjoinable(networks []string, n *Node, leaving uses, apart bool) string {
	for _, name := range networks {
		o := l.Object(Network, name)
		if o == nil || o.Span == nil || l.UsedOn(o, n.Node) {
			continue
		}
		if i, here := o.Instance(n.Node); here && i.Block == NoBlock {
			return "it has another network of the name " + name
		} else if !here && n.Survey != nil {
			for _, t := range n.Survey.Taken {
				if t.Network != "" && t.Network != name && o.Span.overlaps(t.Prefix) {
					return fmt.Sprintf("another network of it has %s, which overlaps with network %s", t.Prefix, name)
				}
				// A route to the subnet itself may be that of an instance which was just removed.
				if own := o.chosenSubnet(); t.Network == "" && t.Prefix != own && t.Prefix.Overlaps(own) {
					return fmt.Sprintf("it has a route to %s, which overlaps with network %s: create a new network", t.Prefix, name)
				}
			}
		}
		others := slices.DeleteFunc(l.HostsOf(o), func(node string) bool { return l.uses[o.key()][node] == leaving[o.key()][node] })
		if len(others) == 0 {
			continue
		}
		if o.Span.BlockOf(n.Node) == NoBlock && l.findBlock(o, n.Node) == NoBlock {
			return "network " + name + " has no addresses left for another host: create one with a larger --subnet"
		}
		for _, node := range append([]string{n.Node}, others...) {
			if why := l.nodes[node].WhyUnable(); why != "" && !apart {
				return fmt.Sprintf("network %s cannot be extended to it, because of host %s: %s", name, l.NodeName(node), why)
			}
		}
	}
	return ""
}
