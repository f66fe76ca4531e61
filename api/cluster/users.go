package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/accounts"
	"ddocker/protocol"
)

// rootName is the user who is an administrator without being added.
const rootName = "root"

// maxKeyLife bounds the lifetime of a user's certificate.
const maxKeyLife = 5 * 366 * 24 * time.Hour

func (a *Cluster) listUsers(w http.ResponseWriter, c *fleet.Call) error {
	rows, now, sees := []protocol.User{}, time.Now(), a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, u := range l.Users() {
			row := protocol.User{Name: u.Name, Role: string(u.Role), By: u.By, Created: u.Created}
			for k := range u.AllKeys {
				if k.Expires.After(now) {
					row.Keys++
				}
			}
			rows = append(rows, row)
		}
		if wire.ParseBool(c.URL.Query().Get(protocol.QueryUse)) {
			rows = addUse(l, rows, sees)
		}
	})
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// addUse returns the added users and all others who own or hold something, sorted by name, with what the caller may see of their use.
func addUse(l *ledger.Ledger, rows []protocol.User, sees func(owner string) bool) []protocol.User {
	held, quotas := sumHeld(l), l.Quotas()
	names := slices.Concat(l.KnownUsers(), slices.Collect(maps.Keys(held)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if l.User(name) == nil && name != "" && sees(name) {
			rows = append(rows, protocol.User{Name: name, Role: string(l.RoleOf(name)), IsUnadded: true})
		}
	}

	for i, row := range rows {
		if sees(row.Name) {
			rows[i].Use = new(describeAccount(l, quotas, row.Name, held[row.Name]))
		}
	}
	slices.SortFunc(rows, func(x, y protocol.User) int { return strings.Compare(x.Name, y.Name) })
	return rows
}

func (a *Cluster) addUser(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	add := ledger.AddUser{Name: query.Get("name"), Role: ledger.Role(query.Get("role")), By: a.Who(c).Name}
	_, err := a.Decide(c.Context(), ledger.Command{AddUser: &add})
	// Clients take a conflict for a user who exists. But the cluster may also have too many users.
	if wire.IsRefused(err, ledger.Conflict) && a.Cfg.Log.Read(c.Context()) == nil &&
		ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.User(add.Name) == nil }) {
		err = &ledger.Refusal{Code: ledger.Invalid, Message: ledger.RefusalIn(err).Message}
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusCreated)
	return nil
}

// removeUser removes a user, and takes its containers out of the queue. A user who was never added, or is removed
// already, counts as long as it owns something.
func (a *Cluster) removeUser(w http.ResponseWriter, c *fleet.Call) error {
	ctx := context.WithoutCancel(c.Context())
	plan, _ := a.planUserRemoval(c.WithQuery(nil)) // the log decides whether there is such a user
	dequeued := plan.Select(func(e protocol.Effect) bool { return e.Change == protocol.ChangeDequeued })

	_, err := a.Decide(ctx, ledger.Command{RemoveUser: &ledger.RemoveUser{Name: c.Ref}, Impacts: plans.Impacts(c.Caller.Name, dequeued.Effects...)})
	if wire.IsUnknown(err) && c.Ref != rootName && a.Cfg.Log.Read(ctx) == nil && a.hasUsed(c.Ref) {
		err = nil
	}
	for _, p := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Migrating) {
		if err == nil && p.Owner == c.Ref && (p.HasQueueEntry() || p.Migration.Start) { // it arrives, and is not started
			_, err = a.Decide(ctx, ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Quit: true, Stop: !p.HasQueueEntry() && p.Rests()}})
		}
	}
	for _, p := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return append(l.LostInQueue(), l.Queue(time.Now())...) }) {
		if err == nil && p.Owner == c.Ref {
			_, err = a.Decide(ctx, ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Quit: true}})
		}
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// changeUser sets a user's role. A local account that was never added is added for that, without a key.
func (a *Cluster) changeUser(w http.ResponseWriter, c *fleet.Call) error {
	if err := a.Cfg.Log.Read(c.Context()); err != nil {
		return err
	}
	plan, err := a.planRole(c)
	if err != nil {
		return err
	}

	role, impacts := ledger.Role(c.URL.Query().Get("role")), plans.Impacts(c.Caller.Name, plan.Effects...)
	_, err = a.Decide(c.Context(), ledger.Command{ChangeUser: &ledger.ChangeUser{Name: c.Ref, Role: role}, Impacts: impacts})
	if wire.IsUnknown(err) {
		_, err = a.Decide(c.Context(), ledger.Command{AddUser: &ledger.AddUser{Name: c.Ref, Role: role, By: a.Who(c).Name}, Impacts: impacts})
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// hasUsed reports whether the user was added or owns something, if only the backup of a removed volume.
func (a *Cluster) hasUsed(name string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return slices.Contains(l.KnownUsers(), name) || len(listRemovedVolumes(l, func(owner string) bool { return owner == name })) > 0
	})
}

// checkKnown returns an error if a user's name is probably mistyped: the cluster does not know it, and this host has
// no such account. A number that has no name here is a user, as at the socket.
func (a *Cluster) checkKnown(name string) error {
	if name == rootName || a.hasUsed(name) {
		return nil
	}
	find := a.Cfg.Accounts.ByName
	uid, err := strconv.ParseUint(name, 10, 32)
	numeric := err == nil && strconv.FormatUint(uid, 10) == name
	if numeric {
		find = a.Cfg.Accounts.ByID
	}
	switch is, err := find(name); {
	case err == nil && is.Name == name, numeric && errors.Is(err, accounts.ErrUnknown):
		return nil
	case err == nil:
		return wire.Invalid("No such user: %s: host %s calls that account %s: use this name", name, a.Cfg.Name, is.Name)
	case !errors.Is(err, accounts.ErrUnknown):
		return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf("host %s cannot look up user %s (%s): try again later", a.Cfg.Name, name, err)}
	}
	return &ledger.Refusal{Code: ledger.Unknown, Message: fmt.Sprintf(
		"No such user: %s: this user was never added, owns nothing, and has no account on host %s: "+
			`check the name, run the command on a host that has the account, or see "ddocker user add --help"`, name, a.Cfg.Name)}
}

// addKey lets the certificate whose key has the given hash act for a user. The answer has what
// else a client needs: the certificates of the cluster's authorities, and the addresses of its
// hosts.
func (a *Cluster) addKey(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	life, isDuration := protocol.ParseDuration(query.Get("life"))
	if !isDuration || life < time.Minute || life > maxKeyLife {
		return wire.Refusef(http.StatusBadRequest, "invalid lifetime %q of a certificate: it must be from 1m to %s", query.Get("life"), protocol.FormatDuration(maxKeyLife))
	}
	if !fleet.KeyHash.MatchString(query.Get("hash")) {
		return wire.Refusef(http.StatusBadRequest, "%q is not the SHA-256 hash of a key", query.Get("hash"))
	}
	key := ledger.UserKey{Hash: query.Get("hash"), Expires: time.Now().Add(life).UTC().Truncate(time.Second)}
	if _, err := a.Decide(c.Context(), ledger.Command{AddKey: &ledger.AddKey{User: c.Ref, Key: key}}); err != nil {
		return err
	}
	wire.Reply(w, http.StatusCreated, protocol.AddedKey{CA: string(a.Cfg.Members.RootCerts()), Addresses: a.addresses(), Expires: key.Expires})
	return nil
}

// addresses returns those of all agents, this one's first.
func (a *Cluster) addresses() []string {
	addresses := []string{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			if n.Node == a.Cfg.Self {
				addresses = append([]string{n.Address}, addresses...)
			} else {
				addresses = append(addresses, n.Address)
			}
		}
	})
	return addresses
}
