package cluster

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// demotionPatience is how long a slow host can delay the end of an administrator's rights.
const demotionPatience = 5 * time.Second

// planRole returns what another role opens or closes.
func (a *Cluster) planRole(c *fleet.Call) (plan protocol.Plan, err error) {
	user, role := c.Ref, ledger.Role(c.URL.Query().Get("role"))
	if err := a.checkKnown(user); err != nil {
		return plan, err
	}
	if role != ledger.Admin && role != ledger.Member {
		return plan, wire.Invalid("invalid role %q: use %q or %q", role, ledger.Admin, ledger.Member)
	}

	isShared := a.findShared(user)
	var containers []protocol.Effect
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if l.RoleOf(user) == role || user == rootName {
			return
		}
		plan.Add(protocol.Effect{Change: protocol.ChangeRole, Kind: protocol.ItemUser, Name: user, Owner: user, Detail: string(role)})
		plan.Add(compareRoles(l, user, role, isShared)...)
		if role == ledger.Admin {
			plan.Warn("an administrator can become root on every host, and so read and delete all its files")
			return
		}
		for _, h := range describeHoldings(l, l.Belongings(user)) {
			if h.thing.Kind == ledger.KindContainer && !h.thing.Lost {
				containers = append(containers, h.subject)
			}
		}
	})

	ctx, cancel := context.WithTimeout(c.Context(), demotionPatience)
	defer cancel()
	a.addBlocked(ctx, &plan, fleet.Supposed{User: user, Role: role}, containers)
	return plan, nil
}

// compareRoles returns the things of others that a user can read with only one of two roles: the present one, and the given.
func compareRoles(l *ledger.Ledger, user string, role ledger.Role, isShared sharedByOptions) (effects []protocol.Effect) {
	before, after := fleet.Caller{Name: user, Role: l.RoleOf(user)}, fleet.Caller{Name: user, Role: role}
	others := describeHoldings(l, l.SelectBelongings(func(b ledger.Belonging) bool { return b.Owner != user }))
	for _, h := range append(others, listRemovedVolumes(l, func(owner string) bool { return owner != user })...) {
		effects = append(effects, compareAccess(l, &h, isShared, access{before, h.subject.Owner}, access{after, h.subject.Owner})...)
	}
	return effects
}

// planUserRemoval includes what the client does next: a chown with the query "to" and "rename", or a purge with "purge".
func (a *Cluster) planUserRemoval(c *fleet.Call) (plan protocol.Plan, err error) {
	user, query := c.Ref, c.URL.Query()
	if user == rootName {
		return plan, wire.Refusef(http.StatusNotFound, "root is an administrator of every cluster, and cannot be removed")
	}
	if !a.hasUsed(user) {
		return plan, wire.Refusef(http.StatusNotFound, `No such user: %s: see "ddocker user ls"`, user)
	}
	to, purges := query.Get("to"), wire.ParseBool(query.Get("purge"))
	plan.Add(protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemUser, Name: user, Detail: "with all keys and logins"})

	p := a.newPurge(user)
	var runs map[string]string
	if purges {
		runs = a.askRuns(c.Context(), user)
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		plan.Add(compareRoles(l, user, ledger.Member, p.isShared)...)
		holdings := listHoldings(l, user, runs)
		for i := range holdings {
			if purges {
				plan.Add(p.take(l, &holdings[i])...)
			} else {
				plan.Add(leaveBehind(l, &holdings[i], to != "")...)
			}
		}
	})

	if to == "" {
		return plan, nil
	}

	chown, err := a.readChown(c.WithQuery(url.Values{"to": {to}, "from": {user}, "rename": query["rename"]}))
	if err != nil {
		return plan, err
	}
	chown.removedUser = user
	_, gift, err := a.planGift(c.Context(), chown)
	plan.Merge(gift)
	return plan, err
}

// leaveBehind returns what becomes of a removed user's thing that is not purged.
func leaveBehind(l *ledger.Ledger, h *holding, hasHeir bool) (effects []protocol.Effect) {
	if h.thing.Kind != ledger.KindContainer || h.thing.Lost {
		return nil
	}
	if l.Placement(h.thing.Key).Waits() {
		effects = append(effects, h.subject.As(protocol.ChangeDequeued, ""))
	}
	if !hasHeir {
		effects = append(effects, h.subject.As(protocol.ChangeBlocked, "until they are given away, or the owner's account uses the cluster again; running ones keep running"))
	}
	return effects
}
