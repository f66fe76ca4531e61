package ledger

import "slices"

// index finds placements by keys, of which each may have several. Its zero value is empty.
type index struct {
	ids  map[string][]string // by key, sorted
	keys map[string][]string // by placement
}

// set replaces the keys of a placement.
func (x *index) set(id string, keys ...string) {
	for _, key := range x.keys[id] {
		if x.ids[key] = slices.DeleteFunc(x.ids[key], func(other string) bool { return other == id }); len(x.ids[key]) == 0 {
			delete(x.ids, key)
		}
	}
	if delete(x.keys, id); len(keys) == 0 {
		return
	}
	if x.keys == nil {
		x.ids, x.keys = map[string][]string{}, map[string][]string{}
	}
	x.keys[id] = keys
	for _, key := range keys {
		if at, has := slices.BinarySearch(x.ids[key], id); !has {
			x.ids[key] = slices.Insert(x.ids[key], at, id)
		}
	}
}

// listUnder returns the placements that an index has under a key, sorted by ID.
func (l *Ledger) listUnder(x *index, key string) (list []*Placement) {
	for _, id := range x.ids[key] {
		list = append(list, l.Placement(id))
	}
	return list
}
