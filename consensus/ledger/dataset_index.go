package ledger

import "slices"

// versionIndex has the versions that are not removed.
type versionIndex struct {
	byName  map[string][]*Dataset // oldest first
	pending map[string]*Dataset   // the outputs that wait for their jobs, by ID
	count   int
}

func (x *versionIndex) add(d *Dataset) {
	if x.byName == nil {
		x.byName, x.pending = map[string][]*Dataset{}, map[string]*Dataset{}
	}

	at, _ := slices.BinarySearchFunc(x.byName[d.Name], d, byVersion)
	x.byName[d.Name] = slices.Insert(x.byName[d.Name], at, d)
	if d.IsPending() && d.Output != nil {
		x.pending[d.ID] = d
	}
	x.count++
}

// remove takes a version that the index has.
func (x *versionIndex) remove(d *Dataset) {
	at, _ := slices.BinarySearchFunc(x.byName[d.Name], d, byVersion)
	x.byName[d.Name] = slices.Delete(x.byName[d.Name], at, at+1)
	if len(x.byName[d.Name]) == 0 {
		delete(x.byName, d.Name)
	}
	delete(x.pending, d.ID)
	x.count--
}
