package ledger

import (
	"fmt"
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
	// Account is what Host has last seen. It is zero until Host has looked.
	Account LoginAccount `json:"account,omitzero"`
	// Loss says why Host has ended the login. Expires is zero then.
	Loss LoginLoss `json:"loss,omitempty"`
}

// LoginAccount is what tells an account that is gone from one whose directory service is down, and from a later one of its name.
type LoginAccount struct {
	UID           string `json:"uid"`
	IsLocal       bool   `json:"local,omitempty"`       // it is in the host's own files
	IsLocalMember bool   `json:"localMember,omitempty"` // so is its membership of the group that admits it
}

// LoginLoss is why a login has ended early.
type LoginLoss string

// The reasons for which a login ends early.
const (
	AccountGone     LoginLoss = "account-gone"
	AccountReplaced LoginLoss = "account-replaced"
	MembershipGone  LoginLoss = "membership-gone"
	HostGone        LoginLoss = "host-gone"
)

// Explain tells a user what has happened on a host, and what to do.
func (loss LoginLoss) Explain(user, host string) string {
	switch loss {
	case AccountReplaced:
		return fmt.Sprintf(`the account %s on host %s has another user ID now: if it is yours, run "ddocker login ssh://%[2]s"`, user, host)
	case MembershipGone:
		return fmt.Sprintf(`the account %s is not in the group ddocker on host %s: ask an administrator to add it, and run "ddocker login ssh://%[2]s"`, user, host)
	case HostGone:
		return fmt.Sprintf(`host %s has left the cluster, and no other host has confirmed the account %s: run "ddocker login ssh://HOST" with a host that admits you`, host, user)
	}
	return fmt.Sprintf(`the account %s on host %s was deleted or renamed: if you have another, run "ddocker login ssh://USER@%[2]s"`, user, host)
}

// AddLogin gives a user a [Login]. A user who was never added becomes a [Member].
type AddLogin struct {
	User    string `json:"user"`
	Hash    string `json:"hash"`
	Host    string `json:"host"`
	Machine string `json:"machine,omitempty"`
	// Replaces is the hash of a login that ends with this one. It is ignored if the user has no such login.
	Replaces string       `json:"replaces,omitempty"`
	Account  LoginAccount `json:"account,omitzero"`
}

// ChangeLogin lets a host vouch for a [Login] anew, or with Loss end it. It is refused unless From still vouches for it.
type ChangeLogin struct {
	Hash    string       `json:"hash"`
	From    string       `json:"from"`
	Host    string       `json:"host"`
	Account LoginAccount `json:"account,omitzero"`
	Loss    LoginLoss    `json:"loss,omitempty"`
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
	key := UserKey{c.Hash, l.at.Add(loginLife).UTC().Truncate(time.Second)}
	u.Logins = append(u.Logins, Login{UserKey: key, Host: c.Host, Machine: c.Machine, Account: c.Account})
	l.setUser(old, &u)
	return Result{}
}

// changeLogin keeps a login that has ended, like one that has expired, so that its user can be told why.
func (l *Ledger) changeLogin(c *ChangeLogin) Result {
	k := l.LoginByKey(c.Hash)
	if k == nil || k.Loss != "" || k.Host != c.From || c.Host == "" {
		return refuse(Conflict, "the login has ended, or another host vouches for it")
	}

	now := *k
	now.Host, now.Account, now.Loss = c.Host, c.Account, c.Loss
	if c.Loss != "" {
		now.Expires = time.Time{} // which is over by every host's clock
	}

	old := l.users[l.keys[c.Hash]]
	u := *old
	u.Logins = slices.Clone(old.Logins)
	u.Logins[slices.Index(u.Logins, *k)] = now
	l.setUser(old, &u)
	return Result{}
}

// WhyLoginEnded explains why the key of a login is not accepted any more. It returns "" for any other key.
func (l *Ledger) WhyLoginEnded(hash string) string {
	switch k := l.LoginByKey(hash); {
	case k == nil:
		return ""
	case k.Loss != "":
		return "your login has ended, because " + k.Loss.Explain(l.keys[hash], k.Host)
	default:
		return fmt.Sprintf(`your login has expired: run "ddocker login ssh://%s"`, k.Host)
	}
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
