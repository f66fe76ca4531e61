package cluster

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// keyIDLength is how many digits of its hash name a key.
const keyIDLength = 12

// machineName matches what a user's machine may call itself.
var machineName = regexp.MustCompile(`^[\w.-]{0,64}$`)

// KeyID returns the ID by which users name a key.
func KeyID(hash string) string { return hash[:min(len(hash), keyIDLength)] }

// logIn lets a key act for the caller.
func (a *Cluster) logIn(w http.ResponseWriter, c *fleet.Call) error {
	query, who := c.URL.Query(), a.Who(c)
	add := ledger.AddLogin{User: who.Name, Hash: query.Get("hash"), Host: a.Cfg.Name, Machine: query.Get("name"), Replaces: query.Get("replaces")}
	if err := checkLogin(who, &add); err != nil {
		return err
	}

	// A session keeps its groups, so the socket still admits a user who has been taken out of the group.
	found := a.Cfg.Accounts.Inquire(a.Cfg.Socket).Examine(who.Name, ledger.LoginAccount{})
	if found.Loss == ledger.MembershipGone && !found.IsHearsay {
		return wire.Forbidden("you cannot log in: %s", found.Loss.Explain(who.Name, add.Host))
	}
	add.Account = found.Account

	spares := a.findSpares(c.Context()) // first, so that the answer follows the end of the replaced key at once
	if _, err := a.Decide(c.Context(), ledger.Command{AddLogin: &add}); err != nil {
		return err
	}
	login := protocol.Login{ID: KeyID(add.Hash), User: who.Name, CA: string(a.Cfg.Members.RootCerts()), Addresses: a.addresses(), Spares: spares}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if k := l.LoginByKey(add.Hash); k != nil { // it may have been revoked already
			login.Expires = k.Expires
		}
	})
	wire.Reply(w, http.StatusCreated, login)
	return nil
}

// checkLogin returns an error unless the caller may have that login. Only an account can, so that access ends
// with the account.
func checkLogin(who fleet.Caller, add *ledger.AddLogin) error {
	switch {
	case who.Proof == fleet.ByCertificate:
		return wire.Forbidden(`you cannot request a new key while logged in with a key: run "ddocker login ssh://%s"`, add.Host)
	case who.Name == rootName:
		return wire.Forbidden(`root cannot log in: run "ddocker login ssh://USER@%s" with your own account, or see "ddocker user add --help"`, add.Host)
	case who.Proof != fleet.ByAccount:
		return wire.Forbidden(`host %s cannot confirm the account %s: try again when "getent passwd" finds the account on that host`, add.Host, who.Name)
	case !fleet.KeyHash.MatchString(add.Hash), add.Replaces != "" && !fleet.KeyHash.MatchString(add.Replaces):
		return wire.Invalid("a key must be given as its SHA-256 hash, in hexadecimal")
	case !machineName.MatchString(add.Machine):
		return wire.Invalid("the name of a machine has at most 64 letters, digits, dots, dashes and underscores")
	}
	return nil
}

// findSpares returns a few other hosts that run an sshd, with its keys.
func (a *Cluster) findSpares(ctx context.Context) []protocol.SSHHost {
	ids := a.StandIns()
	spares := make([]protocol.SSHHost, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			n := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(id) })
			if text, err := a.Hosts.Get(ctx, id, local.PathSSHKeys, nil); err == nil && n != nil && json.Unmarshal(text, &spares[i].Keys) == nil {
				spares[i].Name = n.Name
				spares[i].Address, _, _ = net.SplitHostPort(n.Address)
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(spares, func(h protocol.SSHHost) bool { return len(h.Keys) == 0 || h.Address == "" })
}

// heldKey is a key with its whole hash.
type heldKey struct {
	protocol.UserKey
	hash string
}

// visibleKeys returns the keys that the caller may see and revoke: all for an administrator, otherwise the caller's own.
// Expired ones are left out.
func (a *Cluster) visibleKeys(who fleet.Caller) (keys []heldKey) {
	now := time.Now()
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, u := range l.Users() {
			if !who.Admin() && u.Name != who.Name {
				continue
			}
			add := func(k ledger.UserKey, host, machine string) {
				if k.Expires.After(now) {
					keys = append(keys, heldKey{protocol.UserKey{ID: KeyID(k.Hash), User: u.Name, Expires: k.Expires, Host: host, Machine: machine}, k.Hash})
				}
			}
			for _, k := range u.Keys {
				add(k, "", "")
			}
			for _, k := range u.Logins {
				add(k.UserKey, k.Host, k.Machine)
			}
		}
	})
	return keys
}

func (a *Cluster) listUserKeys(w http.ResponseWriter, c *fleet.Call) error {
	user, who := c.URL.Query().Get("user"), a.Who(c)
	if user != "" && user != who.Name && !who.Admin() {
		return wire.Forbidden("only admins see the keys of other users: \"ddocker user keys\" lists yours")
	}
	rows := []protocol.UserKey{}
	for _, k := range a.visibleKeys(who) {
		if user == "" || k.User == user {
			rows = append(rows, k.UserKey)
		}
	}
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// revokeKey revokes all keys with the ID. Users choose their hashes, so one may have several with the same.
func (a *Cluster) revokeKey(w http.ResponseWriter, c *fleet.Call) error {
	if err := a.Cfg.Log.Read(c.Context()); err != nil { // the key may have been added through another host just now
		return err
	}
	keys := slices.DeleteFunc(a.visibleKeys(a.Who(c)), func(k heldKey) bool { return k.ID != c.Ref })
	if len(keys) == 0 {
		return wire.Refusef(http.StatusNotFound, "No such key: %s: see \"ddocker user keys\"", c.Ref)
	}
	for _, k := range keys {
		c.Audit.On(k.ID + " of " + k.User)
		if _, err := a.Decide(c.Context(), ledger.Command{RevokeKey: &ledger.RevokeKey{User: k.User, Hash: k.hash}}); err != nil {
			return err
		}
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
