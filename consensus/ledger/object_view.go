package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Object returns the network, volume or project with the name, or nil.
func (l *Ledger) Object(kind Kind, name string) *Object { return l.objects[objectKey{kind, name}] }

// Objects returns all objects of a kind, sorted by name.
func (l *Ledger) Objects(kind Kind) (list []*Object) {
	for _, o := range l.allObjects() {
		if o.Kind == kind {
			list = append(list, o)
		}
	}
	return list
}

func (l *Ledger) allObjects() []*Object {
	return slices.SortedFunc(maps.Values(l.objects), func(a, b *Object) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
}

// FindObject finds a network or volume as Docker does: by ID, by name, or by a unique prefix of
// the ID. It returns nil, nil if the cluster has none. Volumes are only found by name.
func (l *Ledger) FindObject(kind Kind, ref string) (*Object, *Refusal) {
	if o := l.Object(kind, ref); kind == Volume || ref == "" {
		return o, nil
	}
	var prefixed []*Object
	named := l.Object(kind, ref)
	for _, o := range l.Objects(kind) {
		switch {
		case o.ID == ref:
			return o, nil
		case strings.HasPrefix(o.ID, ref):
			prefixed = append(prefixed, o)
		}
	}
	switch {
	case named != nil:
		return named, nil
	case len(prefixed) == 0:
		return nil, nil
	case len(prefixed) > 1:
		return nil, &Refusal{Code: Invalid, Message: fmt.Sprintf("multiple IDs found with provided prefix: %s", ref)}
	}
	return prefixed[0], nil
}

// Anchor returns the node to which the object ties the containers that use it, or "" if the next
// one may go anywhere.
func (l *Ledger) Anchor(o *Object) string { return l.anchor(o) }

// Hold is a node to which a reservation is tied, and the placements that cause it, sorted by ID.
// There may be none, if a volume with data or a dormant member causes it.
type Hold struct {
	Node  string
	Group []*Placement
}

// Holds returns the nodes to which a reservation is tied, by its networks, its volumes and its
// project, and by the placements that share them directly or through others. If there is more than
// one, no node can take it.
func (l *Ledger) Holds(c *Reserve) (holds []Hold) {
	for _, key := range objectKeysOf(c.Networks, c.Volumes, c.Project) {
		o := l.objects[key]
		if o == nil || !l.ties(o, c) || !l.isAnchoredFor(o, c) {
			continue
		}
		at := o.Home
		if o.Kind == Volume {
			at, _ = l.findVolumeTie(o, c)
		}
		if at != "" && !slices.ContainsFunc(holds, func(h Hold) bool { return h.Node == at }) {
			holds = append(holds, Hold{at, l.group(at, c)})
		}
	}
	return holds
}

func (l *Ledger) group(node string, c *Reserve) (group []*Placement) {
	reached := map[objectKey]bool{}
	reach := func(keys []objectKey) {
		for _, key := range keys {
			if o := l.objects[key]; o == nil || !o.Cache && (!c.Spread || l.ties(o, c)) {
				reached[key] = true
			}
		}
	}
	reach(objectKeysOf(c.Networks, c.Volumes, c.Project))
	in := map[string]bool{}
	for grown := true; grown; {
		grown = false
		for _, p := range l.Live(node) {
			keys := p.objectKeys()
			if in[p.ID] || !slices.ContainsFunc(keys, func(k objectKey) bool { return reached[k] }) {
				continue
			}
			in[p.ID], grown = true, true
			group = append(group, p)
			reach(keys)
		}
	}
	return group
}

// UsersOf returns the placements that use the object, sorted by ID.
func (l *Ledger) UsersOf(o *Object) []*Placement {
	packed := slices.DeleteFunc(l.packed.list(term{termObject, o.Name}), func(p *Placement) bool { return !p.uses(o) })
	return sortByID(append(packed, l.unpackedUsers(o)...))
}

// LiveUsersOf is UsersOf without the dormant placements.
func (l *Ledger) LiveUsersOf(o *Object) []*Placement {
	return slices.DeleteFunc(l.unpackedUsers(o), (*Placement).IsDormant)
}

// CountUsersAway returns how many placements use the object on other hosts than its home.
func (l *Ledger) CountUsersAway(o *Object) int {
	return l.uses.count(o.key()) - l.uses[o.key()][o.Home]
}

func (l *Ledger) countDormantUsers(o *Object) int {
	return l.uses.count(o.key()) - len(l.LiveUsersOf(o))
}

func (l *Ledger) unpackedUsers(o *Object) (list []*Placement) {
	for node := range l.uses[o.key()] {
		for _, p := range l.nodes[node].held {
			if p.uses(o) {
				list = append(list, p)
			}
		}
	}
	slices.SortFunc(list, func(a, b *Placement) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func (p *Placement) uses(o *Object) bool {
	switch o.Kind {
	case Volume:
		return slices.Contains(p.Volumes, o.Name)
	case Network:
		return slices.Contains(p.Networks, o.Name)
	}
	return p.Project == o.Name
}

// Arriving reports whether a placement that uses the object is moving to the object's home and has
// no container there yet. The move may still fail.
func (l *Ledger) Arriving(o *Object) bool {
	return o.Kind == Volume && l.isVolumeInTransit(o.Name) ||
		slices.ContainsFunc(l.LiveUsersOf(o), func(p *Placement) bool { return p.Presence() == PresenceMoving || p.IsFrozen() })
}

// UsedOn reports whether a placement on the node uses the object.
func (l *Ledger) UsedOn(o *Object, node string) bool { return l.uses[o.key()][node] > 0 }

// LeftOn reports whether the node must still remove an instance of a deleted object.
func (l *Ledger) LeftOn(kind Kind, name, node string) bool {
	return slices.ContainsFunc(l.leftovers, func(f Leftover) bool { return f.Kind == kind && f.Name == name && f.Node == node })
}

// Leftovers returns the instances of deleted objects that the node must still remove.
func (l *Ledger) Leftovers(node string) (list []Leftover) {
	for _, f := range l.leftovers {
		if f.Node == node {
			list = append(list, f)
		}
	}
	return list
}
