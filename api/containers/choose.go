package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/sched"
)

// addAvoids gives the reservation the anti-affinities against containers.
func (a *Containers) addAvoids(ctx context.Context, rules []request.Rule, spec *request.Spec, r *ledger.Reserve) {
	draft := r.Draft()
	for _, one := range rules {
		if one.Kind != request.Affinity || !one.Not || one.Key == "image" {
			continue
		}
		var own []string // what the rule would look at in this container
		if one.Key == ledger.AvoidContainer {
			own = draft.Handles()
		} else if value, has := spec.Labels[one.Key]; has {
			own = []string{value}
		} else if value, has := a.images.ImageConfig(ctx, spec.Image).Labels[one.Key]; has {
			own = []string{value}
		}
		avoid := ledger.Avoid{Key: one.Key, Value: one.Value, Soft: one.Soft}
		avoid.Self = one.Matches(own...) && !avoid.Matches(draft)
		r.Avoids = append(r.Avoids, avoid)
	}
}

// counter tells whether a container that matches a rule counts. It gets the node, the container's ID and its placement, or nil.
type counter func(node, container string, q *ledger.Placement) bool

// findAvoid returns the anti-affinity of p that the rule is, or nil.
func findAvoid(p *ledger.Placement, r *request.Rule) *ledger.Avoid {
	if at := slices.IndexFunc(p.Avoids, func(a ledger.Avoid) bool { return a.String() == r.Text }); at >= 0 {
		return &p.Avoids[at]
	}
	return nil
}

// countFor returns the counter of a rule of p. An anti-affinity leaves to the log what the log accounts for.
func countFor(l *ledger.Ledger, p *ledger.Placement, r *request.Rule) counter {
	avoid := findAvoid(p, r)
	if avoid == nil {
		return func(string, string, *ledger.Placement) bool { return true }
	}
	crowd := l.CrowdOf(p)
	return func(node, container string, q *ledger.Placement) bool {
		return !l.IsDisplaced(container) && !crowd.Covers(*avoid, node, q)
	}
}

// ApplyRules turns the placement rules of p, which may be a draft, into sets of hosts: those that the container must go to, and
// those that it prefers. Only the containers and images that the caller sees count.
func (a *Containers) ApplyRules(c *fleet.Call, rules []request.Rule, p *ledger.Placement, r *sched.Request) error {
	ctx := c.Context()
	if slices.ContainsFunc(rules, func(one request.Rule) bool { return one.Kind == request.Affinity }) {
		a.Cfg.Log.Read(ctx) // to see containers made a moment ago; without a quorum, the known ones must do
	}
	var facts []hostFacts
	for _, one := range rules {
		if one.NamesHost() {
			host := a.nodeName(one.Value)
			if err := request.RestrictToHost(r, host, request.NamedHostReason(host)); err != nil {
				return err
			}
			continue
		}
		if one.Kind == request.Constraint && one.Key != "node" && facts == nil {
			facts = a.facts(ctx)
		}
		on, err := a.meeting(c, &one, p, facts)
		if err != nil {
			return err
		}
		if findAvoid(p, &one) != nil && len(on) == len(a.Hosts.All()) {
			continue // a set would rule out hosts that join later
		}
		chosen := sched.Rule{Words: one.Text, Hosts: on}
		if one.Soft {
			r.Prefer = append(r.Prefer, chosen)
		} else {
			r.Only = append(r.Only, chosen)
		}
	}
	return nil
}

// nodeName returns the name of the node that has ref as its name or ID. It returns ref itself if
// there is no such node.
func (a *Containers) nodeName(ref string) string {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.NodeNamed(ref); n != nil {
			ref = n.Name
		}
	})
	return ref
}

// meeting returns the IDs of the hosts that meet a rule of p, sorted.
func (a *Containers) meeting(c *fleet.Call, r *request.Rule, p *ledger.Placement, facts []hostFacts) (on []string, err error) {
	var has map[string]bool
	switch {
	case r.Kind == request.Constraint && r.Key == "node":
		has = a.nodesNamed(r)
	case r.Kind == request.Constraint:
		has, err = factsMeet(r, facts)
	case r.Key == "container":
		has = a.withContainer(c, r, p)
	case r.Key == "image":
		has = a.withImage(c, r)
	default:
		has, err = a.withLabel(c, r, p)
	}
	for _, h := range a.Hosts.All() {
		if has[h.ID] != r.Not {
			on = append(on, h.ID)
		}
	}
	slices.Sort(on)
	return on, err
}

func (a *Containers) nodesNamed(r *request.Rule) map[string]bool {
	has := map[string]bool{}
	for _, h := range a.Hosts.All() {
		has[h.ID] = r.Matches(h.Name, h.ID)
	}
	return has
}

// withContainer returns the hosts that have a container whose name or ID, also an old one, matches the rule.
func (a *Containers) withContainer(c *fleet.Call, r *request.Rule, p *ledger.Placement) map[string]bool {
	has, sees := map[string]bool{}, a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		counts := countFor(l, p, r)
		named, _ := l.Resolve(r.Value) // a pattern does not search the archives
		for _, n := range l.Nodes() {
			placed := l.Live(n.Node)
			if named.Placement.IsDormant() && named.Node == n.Node {
				placed = append(placed, named.Placement)
			}
			for _, q := range placed {
				has[n.Node] = has[n.Node] || sees(q.Owner) && r.Matches(q.Handles()...) && counts(n.Node, q.Container, q)
			}
			for _, o := range n.Observed.Containers {
				has[n.Node] = has[n.Node] || sees("") && r.Matches(o.Name, o.ID, ledger.Short(o.ID)) && counts(n.Node, o.ID, l.PlacementOf(o.ID))
			}
		}
	})
	return has
}

// withImage returns the hosts that have an image whose ID or name, with or without its tag,
// matches the rule.
func (a *Containers) withImage(c *fleet.Call, r *request.Rule) map[string]bool {
	has, onlyOwn, sees := map[string]bool{}, a.OnlyOwn(c), a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			for _, h := range n.Observed.Images {
				names := slices.Concat(h.Names, l.ImageNames(h.ID))
				if onlyOwn {
					if names = images.VisibleNames(l, sees, names); len(names) == 0 {
						continue
					}
				}
				words := []string{h.ID, ledger.Short(h.ID)}
				for _, name := range names {
					words = append(words, name, withoutTag(name))
				}
				has[n.Node] = has[n.Node] || r.Matches(words...)
			}
		}
	})
	return has
}

func withoutTag(name string) string {
	if at := strings.LastIndexByte(name, ':'); at > strings.LastIndexByte(name, '/') && !strings.Contains(name, "@") {
		return name[:at]
	}
	return name
}

// withLabel returns the hosts that have a container with the rule's label. Engines are asked,
// because the ledger does not have all labels.
func (a *Containers) withLabel(c *fleet.Call, r *request.Rule, p *ledger.Placement) (map[string]bool, error) {
	has, onlyOwn, sees := map[string]bool{}, a.OnlyOwn(c), a.Visibility(c)
	query := url.Values{"all": {"1"}, "filters": {wire.Filters{"label": {r.Key}}.String()}}
	type box struct {
		ID     string
		Labels map[string]string
	}
	lists := map[string][]box{} // by node
	for _, one := range a.Hosts.Each(c.Context(), wire.PathContainers, query) {
		var list []box
		if one.Err != nil {
			continue // a host that does not answer gets no container anyway
		}
		if err := json.Unmarshal(one.Body, &list); err != nil {
			return nil, fmt.Errorf("%s: read the containers of host %s: %w", r.Text, one.Name, err)
		}
		lists[one.ID] = list
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		counts := countFor(l, p, r)
		for node, list := range lists {
			for _, b := range list {
				if value, ok := b.Labels[r.Key]; !ok || !r.Matches(value) || onlyOwn && !fleet.SeesContainer(l, sees, b.ID) {
					continue
				}
				// A container that was just made is not confirmed yet, and only its label leads to its placement.
				has[node] = has[node] || counts(node, b.ID, cmp.Or(l.PlacementOf(b.ID), l.Placement(b.Labels[engine.LabelPlacement])))
			}
		}
	})
	return has, nil
}

// hostFacts are the values that constraints can name, apart from the host's name: what its engine
// reports of the machine, the engine's labels, and the labels that an administrator gave the node.
type hostFacts struct {
	node   string
	values map[string]string
}

func (a *Containers) facts(ctx context.Context) (all []hostFacts) {
	for _, one := range a.Hosts.Each(ctx, "/info", nil) {
		var info struct {
			Driver, OperatingSystem, KernelVersion, Architecture, ServerVersion string
			Labels                                                              []string
		}
		if one.Err != nil || json.Unmarshal(one.Body, &info) != nil {
			continue
		}
		values := map[string]string{}
		for _, label := range info.Labels {
			key, value, _ := strings.Cut(label, "=")
			values[key] = value
		}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if n := l.Node(one.ID); n != nil {
				maps.Copy(values, n.Labels)
			}
		})
		for key, value := range map[string]string{
			"storagedriver": info.Driver, "operatingsystem": info.OperatingSystem, "kernelversion": info.KernelVersion,
			"architecture": info.Architecture, "engineversion": info.ServerVersion,
		} {
			values[key] = value
		}
		all = append(all, hostFacts{one.ID, values})
	}
	return all
}

func factsMeet(r *request.Rule, facts []hostFacts) (map[string]bool, error) {
	has, known := map[string]bool{}, false
	for _, f := range facts {
		value, ok := f.values[r.Key]
		known = known || ok
		has[f.node] = ok && r.Matches(value)
	}
	if !known && !r.Soft {
		return nil, wire.Invalid("%s: no host has a value for %q: use node, storagedriver, operatingsystem, kernelversion, architecture, engineversion, or a label of the hosts (\"ddocker node label\") or of their Docker Engines", r.Text, r.Key)
	}
	return has, nil
}

// HasLostPartner reports whether a rule asks for the host of a container that is gone. Compose 1 gives each container that it
// recreates such a rule for the one that it replaces.
func (a *Containers) HasLostPartner(c *fleet.Call, r *request.Rule) bool {
	if r.Kind != request.Affinity || r.Key != "container" || r.Not {
		return false
	}
	on, err := a.meeting(c, r, new(ledger.Placement), nil)
	return err == nil && len(on) == 0
}
