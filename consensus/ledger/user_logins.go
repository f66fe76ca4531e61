package ledger

import (
	"slices"
	"time"
)

const (
	// loginLife is how long the key of a login is accepted.
	loginLife = 30 * 24 * time.Hour
	// How long before its end a login and a login file give notice.
	loginNotice = 5 * 24 * time.Hour
	fileNotice  = 14 * 24 * time.Hour
	// maxLogins is how many logins one user can have at a time.
	maxLogins = 16
)

// Login is a key that a user has added without an administrator. It has no role of its own.
type Login struct {
	UserKey
	Host    string `json:"host"`              // the name of the node that has vouched for the account
	Machine string `json:"machine,omitempty"` // the name that the user's machine has given itself
}

// AddLogin gives a user a [Login]. A user who was never added becomes a [Member].
type AddLogin struct {
	User    string `json:"user"`
	Hash    string `json:"hash"`
	Host    string `json:"host"`
	Machine string `json:"machine,omitempty"`
	// Replaces is the hash of a login that ends with this one. It is ignored if the user has no such login.
	Replaces string `json:"replaces,omitempty"`
}

// RevokeKey removes one of a user's keys or logins.
type RevokeKey struct {
	User string `json:"user"`
	Hash string `json:"hash"`
}

func (l *Ledger) addLogin(c *AddLogin) Result {
	if _, taken := l.keys[c.Hash]; taken || c.Hash == "" {
		return refuse(Invalid, "the key has no hash, or is in use already: log in with a new one")
	}
	if l.users[c.User] == nil {
		if r := l.addUser(&AddUser{Name: c.User, Role: Member, By: c.User}); r.Refusal != nil {
			return r
		}
	}
	old := l.users[c.User]
	u := *old
	u.Logins = slices.DeleteFunc(slices.Clone(old.Logins), func(k Login) bool { return k.Hash == c.Replaces || !k.Expires.After(l.at) })
	if len(u.Logins) >= maxLogins {
		return refuse(Conflict, "%s has %d logins, which is the maximum: on host %s, see \"ddocker user keys\", and end one with \"ddocker user keys revoke ID\"",
			c.User, maxLogins, c.Host)
	}
	u.Logins = append(u.Logins, Login{UserKey{c.Hash, l.at.Add(loginLife).UTC().Truncate(time.Second)}, c.Host, c.Machine})
	l.setUser(old, &u)
	return Result{}
}

func (l *Ledger) revokeKey(c *RevokeKey) Result {
	old := l.users[c.User]
	if old == nil || l.keys[c.Hash] != c.User {
		return refuse(Unknown, "No such key: it was revoked already: see \"ddocker user keys\"")
	}
	u := *old
	u.Keys = slices.DeleteFunc(slices.Clone(old.Keys), func(k UserKey) bool { return k.Hash == c.Hash })
	u.Logins = slices.DeleteFunc(slices.Clone(old.Logins), func(k Login) bool { return k.Hash == c.Hash })
	l.setUser(old, &u)
	return Result{}
}

// LoginByKey returns the login with the key, also if it has expired, or nil.
func (l *Ledger) LoginByKey(hash string) *Login {
	if u := l.users[l.keys[hash]]; u != nil {
		if at := slices.IndexFunc(u.Logins, func(k Login) bool { return k.Hash == hash }); at >= 0 {
			return &u.Logins[at]
		}
	}
	return nil
}

// AllKeys yields the user's keys and those of its logins, also expired ones.
func (u *User) AllKeys(yield func(UserKey) bool) {
	for _, k := range u.Keys {
		if !yield(k) {
			return
		}
	}
	for _, k := range u.Logins {
		if !yield(k.UserKey) {
			return
		}
	}
}

// IsFile reports whether the key is that of a login file, which only an administrator can renew.
func (k Login) IsFile() bool { return k.Host == "" }

// WarnsFrom returns when the notice of the key's end begins.
func (k Login) WarnsFrom() time.Time {
	if k.IsFile() {
		return k.Expires.Add(-fileNotice)
	}
	return k.Expires.Add(-loginNotice)
}

// ExpiringLogins returns the user's logins and login files that end soon and were not renewed. A later file renews all files, and
// a later login renews those of its machine. InUse is the hash of a key that is evidently still needed, or empty.
func (u *User) ExpiringLogins(now time.Time, inUse string) (expiring []Login) {
	all := slices.Clone(u.Logins)
	for _, k := range u.Keys {
		all = append(all, Login{UserKey: k})
	}

	for _, k := range all {
		if now.Before(k.WarnsFrom()) || !now.Before(k.Expires) {
			continue
		}
		isRenewed := slices.ContainsFunc(all, func(later Login) bool {
			return later.IsFile() == k.IsFile() && later.Machine == k.Machine && later.Expires.After(k.Expires)
		})
		if !isRenewed || k.Hash == inUse {
			expiring = append(expiring, k)
		}
	}
	return expiring
}
