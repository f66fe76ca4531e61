package ledger

import (
	"maps"
	"slices"

	"ddocker/settings"
)

// Limits of what is remembered about restored snapshots. Beyond them the oldest are forgotten.
const (
	maxOrigins  = 16
	maxExpected = 1024
)

// Inherit adds records from a saved snapshot. It changes nothing that the ledger has, so repeating it
// does no harm unless something was removed in between. A restore takes several.
type Inherit struct {
	// Origin identifies the cluster that saved the snapshot, if that is another one. The ledger merges it into
	// what it knows of that cluster. Its users are added, or made administrators.
	Origin *Origin `json:"origin,omitempty"`
	// Expected are hosts of the snapshot that have not joined yet.
	Expected []Expected `json:"expected,omitempty"`
	Things
}

// Origin is another cluster whose snapshot was restored into this one, with the rights that came from
// it. If one of them is missing later, it was taken in this cluster, and no restore gives it again.
type Origin struct {
	// Nodes are the IDs of its nodes, also of removed ones, sorted. Two snapshots that share one are of the
	// same cluster.
	Nodes []string `json:"nodes"`
	// Index is that of its newest snapshot whose users and settings were restored completely.
	Index uint64 `json:"index,omitempty"`
	// Things is that of its newest snapshot whose things were restored, too.
	Things uint64 `json:"things,omitempty"`
	// Users are without keys: certificates of another cluster admit no one.
	Users []User `json:"users,omitempty"`
	// Rights has the fields of its settings that give users rights.
	Rights *settings.Settings `json:"rights,omitempty"`
}

// Expected is what a host of this name gets when it joins.
type Expected struct {
	Name    string            `json:"name"`
	Labels  map[string]string `json:"labels,omitempty"`
	Drained string            `json:"drained,omitempty"`

	DrainReason string       `json:"drainReason,omitempty"`
	DrainedGPUs []DrainedGPU `json:"drainedGPUs,omitempty"`
}

func (l *Ledger) inherit(c *Inherit) Result {
	if c.Origin != nil {
		if refusal := l.inheritUsers(c.Origin.Users); refusal != nil {
			return Result{Refusal: refusal}
		}
		l.noteOrigin(c.Origin)
	}
	for _, e := range c.Expected {
		if n := l.NodeNamed(e.Name); n == nil || n.Name != e.Name {
			list := slices.DeleteFunc(slices.Clone(l.expected), func(old Expected) bool { return old.Name == e.Name })
			l.expected = append(list[max(0, len(list)+1-maxExpected):], e)
		}
	}
	l.inheritRemoved(c.Removed)
	l.settleInheritedPoints(&c.Things)
	l.inheritObjects(c.Objects)
	l.inheritContainers(c.Containers, c.Given)
	l.inheritImages(c.Images)
	return Result{}
}

func (l *Ledger) inheritUsers(users []User) *Refusal {
	added := 0
	for _, u := range users {
		if !settings.ValidUser(u.Name) || u.Name == rootName || u.Name == unnamedUser || !u.Role.known() {
			return refuse(Invalid, "the snapshot has a user with the invalid name %q or role %q", u.Name, u.Role).Refusal
		}
		if l.users[u.Name] == nil {
			added++
		}
	}
	if len(l.users)+added > maxUsers {
		return refuse(Conflict, "the cluster would have more than %d users, which is the maximum: remove some", maxUsers).Refusal
	}
	for _, u := range users {
		if old := l.users[u.Name]; old == nil {
			u.Keys, u.Logins = nil, nil
			l.users[u.Name] = &u
		} else if u.Role == Admin {
			l.changeUser(&ChangeUser{Name: u.Name, Role: Admin})
		}
	}
	return nil
}

// noteOrigin merges o into the record of its cluster, which becomes the newest.
func (l *Ledger) noteOrigin(o *Origin) {
	var merged Origin
	list := slices.Clone(l.origins)
	nodes := slices.Sorted(slices.Values(o.Nodes))
	if at := slices.IndexFunc(list, func(old Origin) bool { return shareOne(old.Nodes, nodes) }); at >= 0 {
		merged, list = list[at], slices.Delete(slices.Clone(list), at, at+1)
	}
	merged.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(merged.Nodes, nodes))))
	merged.Index, merged.Things = max(merged.Index, o.Index), max(merged.Things, o.Things)
	if o.Rights != nil {
		merged.Rights = o.Rights
	}
	roles := map[string]Role{}
	for _, u := range slices.Concat(merged.Users, o.Users) {
		if roles[u.Name] != Admin {
			roles[u.Name] = u.Role
		}
	}
	merged.Users = nil
	for _, name := range slices.Sorted(maps.Keys(roles)) {
		merged.Users = append(merged.Users, User{Name: name, Role: roles[name]})
	}
	l.origins = append(list[max(0, len(list)+1-maxOrigins):], merged)
}

// shareOne reports whether two sorted lists have an element in common.
func shareOne(a, b []string) bool {
	return slices.ContainsFunc(a, func(id string) bool {
		_, found := slices.BinarySearch(b, id)
		return found
	})
}

// welcome gives a new node the labels and the drains that a restored snapshot has for its name.
func (l *Ledger) welcome(n *Node) {
	if at := slices.IndexFunc(l.expected, func(e Expected) bool { return e.Name == n.Name }); at >= 0 {
		n.Labels, n.Drained = l.expected[at].Labels, l.expected[at].Drained
		n.DrainReason, n.DrainedGPUs = l.expected[at].DrainReason, l.expected[at].DrainedGPUs
		l.expected = slices.Delete(slices.Clone(l.expected), at, at+1)
	}
}

// EverNodes returns the IDs of all nodes, also of the removed ones that the ledger remembers, sorted.
func (l *Ledger) EverNodes() []string {
	ids := l.NodeIDs()
	for _, g := range l.gone {
		ids = append(ids, g.ID)
	}
	slices.Sort(ids)
	return ids
}

// SameCluster reports whether two ledgers are states of one cluster.
func (l *Ledger) SameCluster(other *Ledger) bool { return shareOne(l.EverNodes(), other.EverNodes()) }

// Origins returns the other clusters whose snapshots were restored into this one, oldest first.
func (l *Ledger) Origins() []Origin { return l.origins }

// OriginOf returns what the ledger knows of the cluster that saved a snapshot, or nil.
func (l *Ledger) OriginOf(saved *Ledger) *Origin {
	nodes := saved.EverNodes()
	if at := slices.IndexFunc(l.origins, func(o Origin) bool { return shareOne(o.Nodes, nodes) }); at >= 0 {
		return &l.origins[at]
	}
	return nil
}

// ExpectedHosts returns the hosts of restored snapshots that have labels or a drain, and have not joined yet.
func (l *Ledger) ExpectedHosts() []Expected { return l.expected }
