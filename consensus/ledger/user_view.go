package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// The kinds of things that have an owner and are no [Object].
const (
	KindContainer Kind = "container"
	KindImage     Kind = "image"
	KindDataset   Kind = "dataset"
)

// OwnedKinds returns the kinds of things that have an owner, those that use others first.
func OwnedKinds() []Kind { return []Kind{KindContainer, Volume, Network, KindImage, KindDataset} }

// Belonging is a thing that can have an owner.
type Belonging struct {
	Kind Kind
	// Key identifies it in its kind: the ID of a placement or of a container from outside the cluster, a [Dataset.Key], or the name.
	Key   string
	Name  string
	Owner string
	Host  string // the name of its host; empty for an image or dataset
	// Container is a container's ID. If it has none yet, its name stands in.
	Container string
	// Outside marks a container that was made outside the cluster, and Lost a container or volume that is lost.
	Outside, Lost bool
	// NewName is set in the plan of a chown that renames a dataset.
	NewName string
}

// things iterates over all that can have an owner, in random order. Images that are being made are left out.
func (l *Ledger) things() iter.Seq[Belonging] {
	return func(yield func(Belonging) bool) {
		for m := range l.packed.on("") {
			is := m.identify()
			if !yield(Belonging{Kind: KindContainer, Key: is.id, Container: is.container, Name: is.name, Owner: m.job.owner, Host: l.NodeName(m.node.Value())}) {
				return
			}
		}
		l.unpackedThings()(yield)
	}
}

func (l *Ledger) unpackedThings() iter.Seq[Belonging] {
	return func(yield func(Belonging) bool) {
		for t := range l.targets("") {
			b := Belonging{Kind: KindContainer, Key: t.Container, Container: cmp.Or(t.Container, t.Name), Name: t.Name, Owner: t.Owner(), Host: l.NodeName(t.Node), Outside: t.Placement == nil}
			if !b.Outside {
				b.Key = t.Placement.ID
			}
			if !yield(b) {
				return
			}
		}
		for i := range l.lost {
			p := &l.lost[i].Placement
			listed := !l.lost[i].Quiet || l.keepsCopy(&l.lost[i])
			if !l.HasPlacement(p.ID) && listed && !yield(Belonging{Kind: KindContainer, Key: p.ID, Container: l.lost[i].ID(), Name: p.Name, Owner: p.Owner, Host: l.lost[i].Host, Lost: true}) {
				return
			}
		}
		for _, o := range l.objects {
			if o.Kind != Project && !yield(l.objectThing(o)) {
				return
			}
		}
		for _, lost := range l.LostVolumes() {
			if o := lost.Object; !yield(Belonging{Kind: Volume, Key: o.Name, Name: o.Name, Owner: o.Owner, Host: lost.Host, Lost: true}) {
				return
			}
		}
		datasets := map[string]*Dataset{}
		for _, d := range l.datasets {
			if !d.Removed {
				datasets[d.Key()] = d
			}
		}
		for key, d := range datasets {
			if !yield(Belonging{Kind: KindDataset, Key: key, Name: d.Name, Owner: d.Owner}) {
				return
			}
		}
		for _, i := range l.images {
			if i.ID != "" && !yield(Belonging{Kind: KindImage, Key: i.Name, Name: i.Name, Owner: i.Owner}) {
				return
			}
		}
	}
}

func (l *Ledger) objectThing(o *Object) Belonging {
	return Belonging{Kind: o.Kind, Key: o.Name, Name: o.Name, Owner: o.Owner, Host: l.NodeName(o.Home)}
}

// sortBelongings sorts a list in the order of [OwnedKinds], then by name, and returns it.
func sortBelongings(list []Belonging) []Belonging {
	kinds := OwnedKinds()
	slices.SortFunc(list, func(a, b Belonging) int {
		return cmp.Or(slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Host, b.Host))
	})
	return list
}

// Belongings returns all things of an owner, sorted by kind and name.
func (l *Ledger) Belongings(owner string) []Belonging {
	return l.SelectBelongings(func(b Belonging) bool { return b.Owner == owner })
}

// SelectBelongings returns the things for which keep is true, sorted by kind and name.
func (l *Ledger) SelectBelongings(keep func(Belonging) bool) (list []Belonging) {
	for b := range l.things() {
		if keep(b) {
			list = append(list, b)
		}
	}
	return sortBelongings(list)
}

// KnownUsers returns the names of all users who were added or own something, sorted.
func (l *Ledger) KnownUsers() []string {
	names := map[string]bool{}
	for name := range l.users {
		names[name] = true
	}
	for owner := range l.packed.jobs {
		names[owner] = true
	}
	for b := range l.unpackedThings() {
		names[b.Owner] = true
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

// Owner returns the container's owner, or "" if it has none.
func (t Target) Owner() string {
	if t.Placement != nil {
		return t.Placement.Owner
	}
	return t.GivenTo
}

// UnmanagedOwners returns the owners of containers that were made outside the cluster, by their IDs. The map
// never changes.
func (l *Ledger) UnmanagedOwners() map[string]string { return l.given }

// Accounts returns the values of [Placement.Account] that are in use.
func (l *Ledger) Accounts() map[string]bool {
	accounts := map[string]bool{}
	for account := range l.packed.accounts {
		accounts[account] = true
	}
	for _, p := range l.placements {
		accounts[p.Account] = true
	}
	return accounts
}
