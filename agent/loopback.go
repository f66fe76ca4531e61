package agent

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/network/relay"
	"ddocker/sched"
	"ddocker/trust/identity"
)

// A port that a container publishes on 127.0.0.1 is only for the host through which the container
// was created. If the container runs on another host, the agents of both hosts carry the
// connections.

// pathLoopback is the route to a port on a node's loopback interface.
const pathLoopback = "/rpc/loopback"

// loopbackTimeout limits how long it may take to connect to that port.
const loopbackTimeout = 3 * time.Second

// dialLoopback connects to an address on the loopback interface of a node, through that node's
// agent.
func (a *agent) dialLoopback(ctx context.Context, node, addr string) (net.Conn, error) {
	conn, err := a.Dial(ctx, identity.ProtoRPC, node)
	if err != nil {
		return nil, err
	}
	taken, err := engine.Upgrade(conn, pathLoopback+"?"+url.Values{"to": {addr}}.Encode(), "tcp")
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect to %s on node %s: %w", addr, node, err)
	}
	return taken, nil
}

// serveLoopback carries a connection from another node to a port on this host's loopback interface.
// A container that was created through that node must publish the port.
func (a *agent) serveLoopback(w http.ResponseWriter, r *http.Request) {
	to := r.URL.Query().Get("to")
	if !a.publishesFor(link.CallerNode(r.Context()), to) {
		http.Error(w, "no container that was created through your node publishes this port", http.StatusNotFound)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), loopbackTimeout)
	defer cancel()
	far, err := a.Cfg.RelayNet.Dial(ctx, to)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack() // there is no buffered input: the client waits for the reply
	if err != nil {
		far.Close()
		return
	}
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"); err != nil {
		far.Close()
		conn.Close()
		return
	}
	relay.Join(conn, far)
}

// publishesFor reports whether a container on this host that was created through the node publishes
// a port at this loopback address.
func (a *agent) publishesFor(node, addr string) (does bool) {
	host, port, err := net.SplitHostPort(addr)
	ip, fault := netip.ParseAddr(host)
	number, bad := strconv.ParseUint(port, 10, 16)
	if err != nil || fault != nil || bad != nil || !ip.IsLoopback() {
		return false
	}
	at := sched.Socket{Number: uint16(number), Proto: "tcp", IP: host}
	a.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.Live(a.ID.NodeID()) {
			for _, b := range p.Grant.Ports {
				does = does || p.Asked == node && b.Socket() == at
			}
		}
	})
	return does
}
