package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/trust/identity"
)

// connLimiter limits the connections of a server. Idle connections are closed to make room for new
// ones. A client with too many open requests gets a refusal.
type connLimiter struct {
	host      string
	known     *identity.Limiter
	strangers *identity.Limiter // unidentified clients, which take no space from known ones
	refused   *identity.Limiter // clients that read a refusal

	unread atomic.Int64 // number of connections whose first request is not read yet

	mu   sync.Mutex // guards open
	open map[net.Conn]*limitedConn
}

// limitedConn is what a connLimiter knows about a connection.
type limitedConn struct {
	slot        *identity.Slot
	source      string
	known       bool
	refused     string      // name of the client if it has no room, else ""
	limit       *time.Timer // closes the connection of an unidentified or refused client; else nil
	hijacked    atomic.Bool
	requestRead func() // called when the first request is read or the connection has ended
	close       func()
}

type connKey struct{}

func (a *agent) newConnLimiter(most limits) *connLimiter {
	return &connLimiter{
		host: a.Cfg.Name, open: map[net.Conn]*limitedConn{}, known: identity.NewCrowd(most.clients, most.each, freshTime),
		strangers: identity.NewCrowd(most.strangers, most.strangers, 0), refused: identity.NewCrowd(most.strangers, most.strangers, 0),
	}
}

// limitKey returns the client whose connections count together with this one. Known is false if the
// client is not identified: the limit is then for its IP address.
func (a *agent) limitKey(ctx context.Context, c net.Conn) (name string, known bool) {
	if ctx.Value(localKey{}) != nil {
		uid, err := a.Cfg.PeerUser(c)
		return fmt.Sprintf("user %d", uid), err == nil
	}
	peer := link.Caller(ctx)
	a.Log.View(func(l *ledger.Ledger) {
		if peer.Node != "" {
			name, known = "host "+peer.Node, l.GoneNode(peer.Node) == nil
		} else if u := l.UserByKey(peer.Key, time.Now()); u != nil {
			name, known = u.Name, true
		}
	})
	if !known {
		name = identity.Source(c)
	}
	return name, known
}

// admit finds room for a new connection, and adds it to ctx for handler. If there is no room, the
// connection stays open until the client has read the refusal.
func (v *connLimiter) admit(ctx context.Context, c net.Conn, source string, known bool) context.Context {
	v.unread.Add(1)
	out := func() { rawConn(c).Close() }
	one := &limitedConn{source: source, known: known, requestRead: sync.OnceFunc(func() { v.unread.Add(-1) }), close: out}
	if known {
		one.slot = v.known.Acquire(source, out)
	} else {
		one.slot = v.strangers.Acquire(source, out)
		one.limit = time.AfterFunc(strangerTimeout, out)
	}
	if one.slot == nil {
		one.known, one.refused = false, source
		one.slot = v.refused.Acquire(source, out)
		one.limit = time.AfterFunc(refusedTimeout, out)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.open[c] = one
	return context.WithValue(ctx, connKey{}, one)
}

// rawConn returns the connection below TLS. Closing it does not wait for a last TLS message.
func rawConn(c net.Conn) net.Conn {
	if watched, ok := c.(*readConn); ok {
		c = watched.Conn
	}
	if secure, ok := c.(interface{ NetConn() net.Conn }); ok {
		return secure.NetConn()
	}
	return c
}

// stateChanged updates the limits when the state of a connection changes.
func (v *connLimiter) stateChanged(c net.Conn, state http.ConnState) {
	v.mu.Lock()
	one := v.open[c]
	if state == http.StateClosed || state == http.StateHijacked {
		delete(v.open, c)
	}
	v.mu.Unlock()
	switch {
	case one == nil:
	case state == http.StateHijacked:
		one.hijacked.Store(true)
		if watched, ok := c.(*readConn); ok {
			watched.patient.Store(true)
		}
	case state == http.StateClosed:
		one.requestRead()
		one.end()
	case one.known:
		one.slot.SetBusy(state == http.StateActive)
	}
}

func (one *limitedConn) end() {
	one.slot.Release()
	if one.limit != nil {
		one.limit.Stop()
	}
}

// handler refuses the requests of clients that have no room, and passes on all others.
func (v *connLimiter) handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		one, ok := r.Context().Value(connKey{}).(*limitedConn)
		if ok {
			one.requestRead()
		}
		if ok && one.refused != "" {
			v.refuse(w, one.refused)
			return
		}
		if ok && r.ProtoMajor == 2 {
			// Many requests share this connection, but each needs one of its own to an engine or node.
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			place := v.known.Acquire(one.source, cancel)
			if place == nil {
				v.refuse(w, one.source)
				return
			}
			defer place.Release()
			place.SetBusy(true)
			r = r.WithContext(ctx)
		}
		defer func() { // nothing else tells when a hijacked connection ends
			if ok && one.hijacked.Load() {
				one.end()
			}
		}()
		h.ServeHTTP(w, r)
	})
}

func (v *connLimiter) refuse(w http.ResponseWriter, who string) {
	w.Header().Set("Connection", "close")
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusServiceUnavailable)
	json.NewEncoder(w).Encode(map[string]string{"message": fmt.Sprintf(
		"%s has too many open requests on host %s: close some of them, or connect to another host", who, v.host)})
}
