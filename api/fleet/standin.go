package fleet

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// Some requests need an engine, but no certain one: a login, a pull, a build. They use this node's. While
// that does not work, another host stands in.

const (
	// OwnPatience is how long this node's engine may take for a short question before another one is asked.
	OwnPatience = 2 * time.Second
	// pathStandIn is put before the path of a client's request that another node serves as a whole.
	// headerCaller has the caller, in the form of a query.
	pathStandIn  = "/ddocker/local/for"
	headerCaller = "Ddocker-Caller"
)

// StandIns returns at most [Tries] other hosts whose engines are expected to work. They follow this node in the
// order of names, so the requests of one build get the same, and not all nodes choose the same.
func (a *Fleet) StandIns() (ids []string) {
	all := a.Hosts.All()
	at := slices.IndexFunc(all, func(h Host) bool { return h.ID == a.Cfg.Self })
	for _, h := range slices.Concat(all[at+1:], all[:at]) {
		n := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(h.ID) })
		if n == nil || n.Observed.Unschedulable != "" || !a.Hosts.Answers(h.ID) {
			continue
		}
		if ids = append(ids, h.ID); len(ids) == Tries {
			break
		}
	}
	return ids
}

// WorkingHost returns this node if its engine works, otherwise a host whose engine has just answered. If there
// is none, it returns this node all the same.
func (a *Fleet) WorkingHost(ctx context.Context) string {
	others := a.StandIns()
	if len(others) == 0 || !a.Unschedulable(a.Cfg.Self) && a.pings(ctx, a.Cfg.Self) {
		return a.Cfg.Self
	}
	for _, id := range others {
		if a.pings(ctx, id) {
			return id
		}
	}
	return a.Cfg.Self
}

// pings reports whether the node's engine answers now, and notes the result.
func (a *Fleet) pings(ctx context.Context, node string) bool {
	wait := OwnPatience
	if !a.Hosts.Answers(node) {
		wait = Patience
	}
	soon, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	_, err := a.Hosts.Do(soon, http.MethodGet, node, "/_ping", nil)
	if err != nil && ctx.Err() == nil {
		a.Hosts.NoteSilent(node)
	}
	return err == nil
}

// SendToAny passes the request to the engine of [Fleet.WorkingHost].
func (a *Fleet) SendToAny(w http.ResponseWriter, c *Call) error {
	node := a.WorkingHost(c.Context())
	if err := a.KeepActive(c.Context(), node); err != nil {
		return err
	}
	a.Send(w, c, node, c.Ref)
	return nil
}

// ServingHost returns the node that should serve a whole call which needs a working engine: see [Fleet.HandOver].
func (a *Fleet) ServingHost(c *Call) string {
	if c.HandedOver {
		return a.Cfg.Self
	}
	return a.WorkingHost(c.Context())
}

// HandOver lets another node serve the call as if the caller had asked there. The entry in the audit log stays
// on this node.
func (a *Fleet) HandOver(w http.ResponseWriter, c *Call, node string) {
	out := c.Request.Clone(c.Context())
	out.URL.Path, out.URL.RawPath = pathStandIn+c.URL.Path, ""
	if c.ProtoMajor == 1 && c.ContentLength != 0 {
		wire.Duplex(w)
	}
	proxy := wire.Forward(a.Cfg.Peer(node), "host "+a.Hosts.Name(node), a.Log, a.Local.Buffers)
	rewrite := proxy.Rewrite
	proxy.Rewrite = func(r *httputil.ProxyRequest) { // after it has dropped the headers that the client names in Connection
		rewrite(r)
		r.Out.Header.Set(headerCaller, url.Values{"name": {c.Caller.Name}, "role": {string(c.Caller.Role)}, "from": {c.Caller.From}}.Encode())
	}
	proxy.ServeHTTP(w, out)
}

// TakeOver returns the client's request in one that a node has sent with [Fleet.HandOver], and its caller. It
// returns nil for other requests. r must come from a node.
func TakeOver(w http.ResponseWriter, r *http.Request) (*http.Request, Caller) {
	path, ok := strings.CutPrefix(r.URL.Path, pathStandIn+"/")
	if !ok {
		return nil, Caller{}
	}
	who, _ := url.ParseQuery(r.Header.Get(headerCaller)) // without it the caller has no name and no role
	asked := r.Clone(r.Context())
	asked.URL.Path, asked.URL.RawPath = "/"+path, ""
	asked.Header.Del(headerCaller)
	if strings.HasPrefix(r.Header.Get("Content-Type"), wire.TypeGRPC) { // nodes carry it over HTTP/1.1
		asked.ProtoMajor = 2
		wire.Duplex(w)
	}
	return asked, Caller{Name: who.Get("name"), Role: ledger.Role(who.Get("role")), From: who.Get("from")}
}
