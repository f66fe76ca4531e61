package agent

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"

	"ddocker/api/cluster"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/accounts"
	"ddocker/protocol"
)

// A login through ssh lasts only as long as the host that has vouched for it admits the account. While that host is down, any
// host that has admitted the account during the login may end it. If it has left the cluster, another one takes its place.

const (
	// examineEvery is how often an account is looked up. A loss must be found twice, because a file may be half written.
	examineEvery = 20 * time.Second
	// hearsayTime is how long a directory service must deny an account while it answers for others. nscd answers for ten
	// minutes without it.
	hearsayTime = 15 * time.Minute
	// orphanTime is how long a login outlasts its host if no other host admits the account.
	orphanTime = 15 * time.Minute
	// loginsPause is how often the ledger is checked for new logins.
	loginsPause = 2 * time.Second
)

// watchedLogin is what this host has found out about a login.
type watchedLogin struct {
	examined time.Time
	// account is zero unless this host vouches for the account, or has admitted it.
	account ledger.LoginAccount
	// lost and orphaned say since when the account has been lost here, and since when the login's host has been gone.
	lost, orphaned time.Time
}

// watchLogins ends the logins whose accounts are gone, until ctx ends.
func (a *agent) watchLogins(ctx context.Context) {
	watched := map[string]*watchedLogin{}
	for clock.Tick(ctx, loginsPause) {
		before := watched
		watched = map[string]*watchedLogin{}
		var inquiry *accounts.Inquiry

		for _, u := range ledger.See(a.Log, (*ledger.Ledger).Users) {
			for _, k := range u.Logins {
				if !k.Expires.After(time.Now()) || ctx.Err() != nil {
					continue
				}
				w := before[k.Hash]
				if w == nil {
					w = new(watchedLogin)
				}
				watched[k.Hash] = w

				// While the login's own host runs, the others ask a directory service only once, to spare it.
				host := ledger.See(a.Log, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed(k.Host) })
				isOthers := k.Host != a.Cfg.Name && host != nil && a.Alive(host.Node)
				isInFiles := w.account.IsLocal || w.account.IsLocalMember
				if isOthers && !isInFiles && !w.examined.IsZero() {
					w.lost, w.orphaned = time.Time{}, time.Time{}
					continue
				}
				if time.Since(w.examined) < examineEvery {
					continue
				}

				if inquiry == nil {
					inquiry = a.accounts.Inquire(a.Cfg.Socket)
				}
				a.examineLogin(ctx, inquiry, u.Name, k, w, isOthers, host == nil)
			}
		}
	}
}

// examineLogin looks up the account of a login, and proposes what follows. A proposal that fails is made again next time.
// IsOthers says that another host vouches for the login, and runs.
func (a *agent) examineLogin(ctx context.Context, inquiry *accounts.Inquiry, user string, k ledger.Login, w *watchedLogin, isOthers, isOrphan bool) {
	isOwn := k.Host == a.Cfg.Name
	if isOwn {
		w.account = cmp.Or(k.Account, w.account)
	}
	found := inquiry.Examine(user, w.account)
	w.examined = time.Now()
	if isOwn || found.IsAdmitted {
		w.account = cmp.Or(found.Account, w.account)
	}

	// That a host has never had the account says nothing about another host.
	isLost := found.Loss != "" && (isOwn || w.account.UID != "")
	w.lost, w.orphaned = holdsSince(w.lost, isLost), holdsSince(w.orphaned, isOrphan)
	patience := examineEvery
	if found.IsHearsay {
		patience = hearsayTime
	}

	switch {
	case found.IsAdmitted:
		if isOrphan || isOwn && found.Account != k.Account {
			a.changeLogin(ctx, user, ledger.ChangeLogin{Hash: k.Hash, From: k.Host, Host: a.Cfg.Name, Account: found.Account})
		}
	case isLost && time.Since(w.lost) >= patience && isOthers:
		// Only this host has closed the account, which must not end the login at the other's next reboot.
		w.account = ledger.LoginAccount{}
	case isLost && time.Since(w.lost) >= patience:
		a.changeLogin(ctx, user, ledger.ChangeLogin{Hash: k.Hash, From: k.Host, Host: a.Cfg.Name, Loss: found.Loss})
	case isOrphan && time.Since(w.orphaned) >= orphanTime:
		a.changeLogin(ctx, user, ledger.ChangeLogin{Hash: k.Hash, From: k.Host, Host: k.Host, Loss: ledger.HostGone})
	}
}

// holdsSince returns since when a condition has held, or zero. Since is the result of the last look.
func holdsSince(since time.Time, holds bool) time.Time {
	switch {
	case !holds:
		return time.Time{}
	case since.IsZero():
		return time.Now()
	}
	return since
}

// changeLogin proposes a change, and writes the end of a login to the audit log.
func (a *agent) changeLogin(ctx context.Context, user string, c ledger.ChangeLogin) {
	ctx, cancel := context.WithTimeout(ctx, examineEvery)
	defer cancel()
	if _, _, err := a.Log.Propose(ctx, ledger.Command{ChangeLogin: &c}); err != nil {
		a.Cfg.Logger.Debug("a login is not changed yet", "user", user, "err", err)
		return
	}
	if c.Loss == "" {
		return
	}

	e := protocol.AuditEntry{
		Time: time.Now().UTC(), Node: a.Cfg.Name, User: protocol.ClusterUser, From: "accounts", Method: http.MethodDelete, Route: protocol.PathUserKey,
		Object: cluster.KeyID(c.Hash) + " of " + user, Owner: user, Args: url.Values{"cause": {string(c.Loss)}}.Encode(), Status: http.StatusNoContent,
	}
	if err := a.audit.Append(e); err != nil {
		a.Cfg.Logger.Error("cannot write the end of a login to the audit log", "user", user, "err", err)
	}
}
