package ledger

import "slices"

// SoleObjects returns the networks and volumes that would end with the removal of the node: no other
// node's engine has them, and no container elsewhere uses them. They are sorted by kind and name.
func (l *Ledger) SoleObjects(node string) []*Object {
	return slices.DeleteFunc(l.allObjects(), func(o *Object) bool {
		return o.Kind == Project || o.Home != node || l.heir(o, node) != ""
	})
}

// heir returns the node that becomes the object's home when its present home, node, is removed, or
// "" if the object then ends. It is a node whose engine has the object, otherwise one with a
// container that uses it. A volume that was ever used ends with its home, because its data is
// there, unless it is a cache.
func (l *Ledger) heir(o *Object, node string) (heir string) {
	// In old logs, a cache went with its home.
	if o.mayHaveFiles() && (!o.Cache || l.replaysBelow(12)) {
		return ""
	}
	for _, i := range o.On {
		if i.Node != node {
			return i.Node
		}
	}
	for id := range l.uses[o.key()] { // map order is random: take the lowest
		if id != node && (heir == "" || id < heir) {
			heir = id
		}
	}
	return heir
}

// OnlyImages returns the names of the images of which the node has the only copy, sorted.
func (l *Ledger) OnlyImages(node string) (names []string) {
	n := l.nodes[node]
	if n == nil {
		return nil
	}
	for _, h := range n.Observed.Images {
		if len(l.holders[h.ID]) == 1 {
			names = append(names, l.named[h.ID]...)
		}
	}
	slices.Sort(names)
	return names
}
