package ledger

import (
	"cmp"
	"maps"
	"time"
)

// A user may be able to replace a part of a mounted path by a link. Her own containers are held to her bind_roots. That rule does
// not fit what she has adopted from outside the cluster, nor what an administrator has taken from her. So these things are held
// to the real paths that they had at the chown.

// Approval has the real path that an administrator has approved for each mounted path of a host, or "" for none. An empty
// Approval is pending: the host was down at the chown, or the chown was before level 32. The host then sends [Approve].
type Approval map[string]string

// Adoption is what an administrator has approved for a container from outside the cluster.
type Adoption struct {
	// Since is the leader's time from which the owner's rules hold. They end no run that has begun before.
	Since time.Time `json:"since"`
	Paths Approval  `json:"paths,omitempty"`
	// Shared has the networks and volumes of other users that the container had before level 32.
	Shared []Borrowed `json:"shared,omitempty"`
}

// Borrowed is a network or volume that has another owner than its container.
type Borrowed struct {
	Kind  Kind   `json:"kind"`
	Name  string `json:"name"`
	Owner string `json:"owner"`
}

// Approve fills the pending [Approval] of a container or volume. Only as a part of a [Chown] does it replace an earlier one.
type Approve struct {
	// Kind and Key are as in [Belonging].
	Kind   Kind       `json:"kind"`
	Key    string     `json:"key"`
	Paths  Approval   `json:"paths,omitempty"`
	Shared []Borrowed `json:"shared,omitempty"`
}

// IsRestricted reports whether the settings "allow" and "bind_roots" hold for an owner.
func (l *Ledger) IsRestricted(owner string) bool { return owner != "" && l.RoleOf(owner) != Admin }

// AdoptionOf returns the Adoption of a container, or nil.
func (l *Ledger) AdoptionOf(container string) *Adoption { return l.adoptions[container] }

// ApprovalOf returns the Approval of a container or volume. It is nil if the thing needs none.
func (l *Ledger) ApprovalOf(kind Kind, key string) Approval {
	var paths Approval
	isNeeded := false
	switch o := l.Object(kind, key); {
	// In old logs, nothing needed an approval.
	case l.replaysBelow(32):
	case kind == Volume && o != nil:
		paths, isNeeded = o.Approved, l.IsRestricted(o.Owner)
	case kind != KindContainer:
	case l.HasPlacement(key):
		paths = l.Placement(key).Privileges.Approved
	case l.adoptions[key] != nil:
		paths, isNeeded = l.adoptions[key].Paths, true
	default:
		isNeeded = l.IsRestricted(l.given[key])
	}

	if paths == nil && isNeeded {
		return Approval{}
	}
	return paths
}

// MayHavePaths reports whether a thing may mount paths of its host. Only the host knows that of a volume from outside the cluster.
func (l *Ledger) MayHavePaths(b Belonging) bool {
	if b.Kind != Volume {
		return b.Kind == KindContainer
	}
	o := l.Object(Volume, b.Key)
	return o == nil || o.Owner == "" || o.Stays || o.Backing() != BackingDisk
}

// PendingApprovals returns the containers and volumes of a node that may have paths, and whose Approval is pending.
func (l *Ledger) PendingApprovals(node string) (pending []Belonging) {
	host := l.NodeName(node)
	for b := range l.unpackedThings() {
		if b.Host != host || !l.MayHavePaths(b) {
			continue
		}
		if paths := l.ApprovalOf(b.Kind, b.Key); paths != nil && len(paths) == 0 {
			pending = append(pending, b)
		}
	}
	return sortBelongings(pending)
}

func (l *Ledger) approve(c *Approve) Result {
	if len(l.ApprovalOf(c.Kind, c.Key)) == 0 {
		l.setApproval(c)
	}
	return Result{}
}

// setApproval ignores a thing that needs no approval.
func (l *Ledger) setApproval(c *Approve) {
	paths := c.Paths.orPending()
	switch {
	case l.ApprovalOf(c.Kind, c.Key) == nil:
	case c.Kind == Volume:
		o := *l.Object(Volume, c.Key)
		o.Approved = paths
		l.objects[o.key()] = &o
	case l.HasPlacement(c.Key):
		p := *l.Placement(c.Key)
		p.Privileges.Approved = paths
		l.replace(&p)
	default:
		adoption := *cmp.Or(l.adoptions[c.Key], &Adoption{Since: l.at.UTC(), Shared: c.Shared})
		adoption.Paths = c.Paths
		l.adoptions[c.Key] = &adoption
	}
}

// orPending returns a copy with the paths that are approved. It is never nil.
func (a Approval) orPending() Approval {
	kept := Approval{}
	for source, real := range a {
		if real != "" {
			kept[source] = real
		}
	}
	return kept
}

// approveGift records what a chown has approved. A thing whose host has not answered keeps its earlier Approval.
func (l *Ledger) approveGift(c *Chown, g gift) {
	// In old logs, nothing needed an approval.
	if l.replaysBelow(32) {
		return
	}

	maps.DeleteFunc(l.adoptions, func(id string, _ *Adoption) bool { return l.given[id] == "" })
	for _, b := range g.things {
		switch o := l.Object(b.Kind, b.Key); {
		case !l.IsRestricted(b.Owner) && !l.IsRestricted(c.To):
		case b.Outside:
			before := cmp.Or(l.adoptions[b.Key], &Adoption{})
			l.adoptions[b.Key] = &Adoption{Since: l.at.UTC(), Paths: before.Paths}
		case b.Kind == Volume && o != nil:
			given := *o
			given.Approved = o.Approved.orPending()
			l.objects[o.key()] = &given
		}
	}

	for i := range c.Approved {
		l.setApproval(&c.Approved[i])
	}
}

// Supposed is a change of rights that has not happened yet. The zero value is the present.
type Supposed struct {
	User string
	// Role is the user's new role, or "" if that stays.
	Role Role
	// Given become the user's, as by a chown that approves their present paths.
	Given []Belonging
}

// Suppose returns a separate ledger in which the change has happened.
func (f Fork) Suppose(change Supposed) (*Ledger, error) {
	l, err := f.Open()
	if err != nil {
		return nil, err
	}
	l.at = time.Unix(1, 0) // any time marks a placement as given

	if change.Role != "" {
		l.readmitUser(&ReadmitUser{Name: change.User})
		l.users[change.User] = &User{Name: change.User, Role: change.Role}
	}

	for _, kind := range OwnedKinds() {
		c := &Chown{To: change.User, Kind: kind, Rename: true, Found: map[string]Instance{}}
		for _, b := range change.Given {
			if b.Kind != kind {
				continue
			}
			c.Keys, c.Approved = append(c.Keys, b.Key), append(c.Approved, Approve{Kind: kind, Key: b.Key})
			if n := l.NodeNamed(b.Host); n != nil {
				c.Found[b.Key] = Instance{Node: n.Node, ID: b.Key}
			}
		}
		if len(c.Keys) == 0 {
			continue
		}
		if refusal := l.chown(c).Refusal; refusal != nil {
			return nil, refusal
		}
	}
	return l, nil
}
