package ledger

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"time"

	"ddocker/settings"
)

// Limits of users.
const (
	maxUsers = 1 << 14
	maxKeys  = 64 // per user; the oldest are deleted first
)

// rootName is the user who may do everything on a machine, and therefore in the cluster.
const rootName = "root"

// plainUser matches the names of users that nodes accept below level 12.
var plainUser = regexp.MustCompile(`^[a-zA-Z0-9_][a-zA-Z0-9._-]{0,63}$`)

func invalidUser(name string) Result {
	return refuse(Invalid, "invalid user name %q: %s; %q is reserved", name, settings.UserNameRule, unnamedUser)
}

func (r Role) known() bool { return r == Admin || r == Member }

func (l *Ledger) addUser(c *AddUser) Result {
	switch {
	// In old logs, fewer names were valid, and the refusal had these words.
	case l.replaysBelow(12) && (!plainUser.MatchString(c.Name) || c.Name == rootName || c.Name == unnamedUser):
		return refuse(Invalid, "invalid user name %q: use 1 to 64 letters, digits, dots, dashes and underscores, and not %q", c.Name, rootName)
	case !settings.ValidUser(c.Name) || c.Name == unnamedUser:
		return invalidUser(c.Name)
	case c.Name == rootName:
		return refuse(Invalid, "invalid user name %q: it is an administrator on every host, and cannot be added", c.Name)
	case !c.Role.known():
		return refuse(Invalid, "invalid role %q: use %q or %q", c.Role, Admin, Member)
	case l.users[c.Name] != nil:
		return refuse(Conflict, "user %s already exists: see \"ddocker user ls\"", c.Name)
	case len(l.users) >= maxUsers:
		return refuse(Conflict, "the cluster already has %d users, which is the maximum: remove some", maxUsers)
	}
	l.users[c.Name] = &User{Name: c.Name, Role: c.Role, By: c.By, Created: l.at.UTC()}
	return l.readmitUser(&ReadmitUser{Name: c.Name})
}

func (l *Ledger) changeUser(c *ChangeUser) Result {
	old := l.users[c.Name]
	switch {
	case old == nil:
		return noUser(c.Name)
	case !c.Role.known():
		return refuse(Invalid, "invalid role %q: use %q or %q", c.Role, Admin, Member)
	}
	u := *old
	u.Role = c.Role
	l.users[u.Name] = &u
	return Result{}
}

func noUser(name string) Result {
	return refuse(Unknown, "No such user: %s: see \"ddocker user ls\"", name)
}

func (l *Ledger) removeUser(c *RemoveUser) Result {
	old := l.users[c.Name]
	if old != nil {
		for k := range old.AllKeys {
			delete(l.keys, k.Hash)
		}
		delete(l.users, c.Name)
	}

	// A local account is a user without being added, so the removal is remembered. Those who own nothing are forgotten.
	// In old logs, a removal was not remembered.
	if !l.replaysBelow(32) && c.Name != rootName {
		var removed []string
		for _, name := range l.KnownUsers() {
			if name == c.Name || l.IsRemoved(name) {
				removed = append(removed, name)
			}
		}
		if old != nil || slices.Contains(removed, c.Name) {
			l.removedUsers = removed
		}
	}

	if old == nil && !l.IsRemoved(c.Name) {
		return noUser(c.Name)
	}
	return Result{}
}

func (l *Ledger) readmitUser(c *ReadmitUser) Result {
	l.removedUsers = except(l.removedUsers, func(name *string) bool { return *name == c.Name })
	return Result{}
}

// IsRemoved reports whether an owner was removed, and has not come back. Removals below level 32 are not known.
func (l *Ledger) IsRemoved(name string) bool {
	_, found := slices.BinarySearch(l.removedUsers, name)
	return found
}

func (l *Ledger) addKey(c *AddKey) Result {
	old := l.users[c.User]
	switch owner, taken := l.keys[c.Key.Hash]; {
	case old == nil:
		return noUser(c.User)
	case c.Key.Hash == "" || !c.Key.Expires.After(l.at):
		return refuse(Invalid, "the key has no hash, or has expired")
	case taken && owner != c.User:
		return refuse(Conflict, "the key belongs to another user")
	}
	u := *old
	u.Keys = slices.Clone(old.Keys)
	u.Keys = append(slices.DeleteFunc(u.Keys, func(k UserKey) bool {
		return k.Hash == c.Key.Hash || !k.Expires.After(l.at)
	}), c.Key)
	u.Keys = u.Keys[max(0, len(u.Keys)-maxKeys):]
	l.setUser(old, &u)
	return Result{}
}

// setUser adds user u, or replaces old by it if old is not nil.
func (l *Ledger) setUser(old, u *User) {
	if old != nil {
		for k := range old.AllKeys {
			delete(l.keys, k.Hash)
		}
	}
	for k := range u.AllKeys {
		l.keys[k.Hash] = u.Name
	}
	l.users[u.Name] = u
}

// Users returns all users, by name.
func (l *Ledger) Users() []*User {
	return slices.SortedFunc(maps.Values(l.users), func(a, b *User) int { return cmp.Compare(a.Name, b.Name) })
}

// User returns the user of that name, or nil.
func (l *Ledger) User(name string) *User { return l.users[name] }

// UserByKey returns the user whom the key identifies at the time now, or nil.
func (l *Ledger) UserByKey(hash string, now time.Time) *User {
	u := l.users[l.keys[hash]]
	if u == nil {
		return nil
	}
	for k := range u.AllKeys {
		if k.Hash == hash && k.Expires.After(now) {
			return u
		}
	}
	return nil
}

// RoleOf returns the role of the user with that name. Root is an Admin. A user who was never added
// is a Member.
func (l *Ledger) RoleOf(name string) Role {
	if name == rootName {
		return Admin
	}
	if u := l.users[name]; u != nil {
		return u.Role
	}
	return Member
}
