package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"time"

	"ddocker/agent/link"
	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/machine/accounts"
)

// root is the user who may do everything on a machine, and therefore in the cluster.
const root = "root"

// localKey is the context key of a function that returns the user at the other end of a unix
// socket.
type localKey struct{}

// withLocalUser adds the user at the other end of a unix socket to ctx. The user's name is looked
// up when the first request needs it: that may take a while, and would delay other connections
// here. After a refusal, the next request looks it up again.
func (a *agent) withLocalUser(ctx context.Context, c net.Conn) context.Context {
	uid, fault := a.Cfg.PeerUser(c)
	var known atomic.Pointer[accounts.Account]
	return context.WithValue(ctx, localKey{}, func() (who fleet.Caller, err error) {
		if fault != nil {
			return who, fmt.Errorf("find the user at the other end of the socket: %w", fault)
		}
		is := known.Load()
		if is == nil {
			found, err := a.localAccount(uid)
			if err != nil {
				return who, err
			}
			is = &found
		}
		who = fleet.Caller{Name: is.Name, From: "socket", Proof: fleet.ByAccount}
		if is.Remembered || is.UID == "" && uid != 0 {
			who.Proof = fleet.ByNumber
		}
		a.Log.View(func(l *ledger.Ledger) { who.Role = l.RoleOf(who.Name) })
		if is.Remembered && who.Admin() { // the account may have been deleted, and its number given again
			known.Store(nil)
			return fleet.Caller{}, fmt.Errorf("host %s cannot confirm that user %d is still the administrator %s: use sudo, or try again when \"getent passwd %d\" answers there", a.Cfg.Name, uid, who.Name, uid)
		}
		known.Store(is)
		return who, nil
	})
}

// peerUser returns the ID of the user at the other end of a unix socket.
func peerUser(c net.Conn) (uid uint32, err error) {
	conn, ok := c.(syscall.Conn)
	if !ok || c.LocalAddr().Network() != "unix" {
		return 0, fmt.Errorf("%T is not a unix socket", c)
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var cred *syscall.Ucred
	var fault error
	if err := raw.Control(func(fd uintptr) {
		cred, fault = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	}); err != nil || fault != nil {
		return 0, errors.Join(err, fault)
	}
	return cred.Uid, nil
}

// caller returns the user who sent a request: a local user, or the owner of a client certificate.
func (a *agent) caller(r *http.Request) (fleet.Caller, error) {
	if local, ok := r.Context().Value(localKey{}).(func() (fleet.Caller, error)); ok {
		return local()
	}
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	peer := link.Caller(r.Context())
	if peer.Node != "" {
		return a.nodeCaller(peer.Node, from)
	}
	return a.userCaller(peer.Key, from)
}

// nodeCaller returns the caller for a node's certificate. Only root can read that file, and root on
// one machine is the same user as root on another.
func (a *agent) nodeCaller(id, from string) (who fleet.Caller, err error) {
	who = fleet.Caller{Name: root, Role: ledger.Admin, From: from}
	a.Log.View(func(l *ledger.Ledger) {
		if gone := l.GoneNode(id); gone != nil {
			err = fmt.Errorf("host %s was removed from the cluster: its certificate is not accepted any more", gone.Name)
		} else if n := l.Node(id); n != nil {
			who.From = n.Name + " (" + from + ")"
		} else {
			err = errors.New("the host with this certificate is not registered in the cluster yet: try again in a moment")
		}
	})
	return who, err
}

// userCaller returns the user who has registered the key of a client certificate.
func (a *agent) userCaller(key, from string) (who fleet.Caller, err error) {
	err = errors.New("a client certificate of this cluster is needed, and it must not be expired or revoked: " +
		`run "ddocker login ssh://HOST" if you have an account on a host, or ask an administrator to add you with "ddocker user add"`)
	a.Log.View(func(l *ledger.Ledger) {
		if u := l.UserByKey(key, time.Now()); u != nil {
			who, err = fleet.Caller{Name: u.Name, Role: u.Role, From: from, Key: key}, nil
		} else if why := l.WhyLoginEnded(key); why != "" {
			err = errors.New(why)
		}
	})
	return who, err
}
