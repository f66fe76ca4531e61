package link

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/gossip"
	"ddocker/trust/identity"
)

// Links reaches the other nodes of the cluster. Package agent sets the fields while it builds the
// agent. Until then Gossip and Log are nil.
type Links struct {
	Cfg       Config
	ID        *identity.Identity
	Peers     *Peers
	Transport *http.Transport
	Port      *identity.Port
	Gossip    *gossip.Gossip
	Log       *consensus.Consensus
	Buffers   BufferPool
	Outgoing  OutgoingConns
}

// Dial connects to the node with this ID, whatever its address is now. Proto is one of the Proto
// constants of package identity.
func (a *Links) Dial(ctx context.Context, proto, id string) (net.Conn, error) {
	addr, ok := a.AddressOf(id)
	if !ok {
		return nil, asDial(fmt.Errorf("the address of node %s is not known yet", id))
	}
	net := a.Outgoing.network(id, a.Cfg.Net)
	if proto != identity.ProtoRPC {
		return DialTLS(ctx, net, addr, a.ID.Client(proto, id))
	}
	c, err := DialTLS(ctx, BatchedNetwork{net, &a.Buffers}, addr, a.ID.Client(proto, id))
	if err != nil {
		return nil, err
	}
	return newLink(c, true)
}

// AddressOf returns the last known address of a node. It asks gossip first, then the ledger, then the
// file from earlier runs of this agent.
func (a *Links) AddressOf(id string) (addr string, ok bool) {
	if m, ok := a.Gossip.Member(id); ok && m.Addr != "" {
		return m.Addr, true
	}
	if addr := a.addressInLedger(id); addr != "" {
		return addr, true
	}
	addr, ok = a.Peers.address(id)
	return addr, ok
}

func (a *Links) addressInLedger(id string) (addr string) {
	a.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(id); n != nil {
			addr = n.Address
		}
	})
	return addr
}

// HolderAddress returns the IP address at which other machines reach the published ports of a node.
// It returns false if the address is unknown, or if it is also this machine's: a relay would
// connect to itself.
func (a *Links) HolderAddress(id string) (ip string, ok bool) {
	addr, _ := a.AddressOf(id)
	ip, _, err := net.SplitHostPort(addr)
	own, _, _ := net.SplitHostPort(a.Cfg.Advertise)
	return ip, err == nil && ip != own
}

// Addresses returns the last known addresses of all nodes by ID, with this one.
func (a *Links) Addresses() map[string]string {
	addrs := map[string]string{}
	for _, m := range a.Gossip.Members() {
		addrs[m.ID] = m.Addr
	}
	addrs[a.ID.NodeID()] = a.Cfg.Advertise
	return addrs
}

// Members returns the nodes that gossip knows, for package consensus.
func (a *Links) Members() []consensus.Member {
	var list []consensus.Member
	for _, m := range a.Gossip.Members() {
		list = append(list, consensus.Member{ID: m.ID, Name: m.Name, Alive: m.Alive})
	}
	return list
}

// Alive reports whether gossip considers a node alive. This node is always alive.
func (a *Links) Alive(id string) bool {
	if id == a.ID.NodeID() {
		return true
	}
	m, ok := a.Gossip.Member(id)
	return ok && m.Alive
}

// NewTransport returns a transport for requests to other nodes. The host in a request's URL is the
// ID of the node.
func (a *Links) NewTransport() *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	return &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			id, _, err := net.SplitHostPort(addr)
			if err != nil {
				return nil, asDial(err)
			}
			return a.Dial(ctx, identity.ProtoRPC, id)
		},
		Protocols: protocols, DisableCompression: true,
		MaxIdleConnsPerHost: 128, IdleConnTimeout: 90 * time.Second,
		WriteBufferSize: peerBuffer, ReadBufferSize: peerBuffer,
	}
}

// peerBuffer is the size of net/http's buffers for a connection to a node, in bytes: two TLS
// records. Larger pieces do not pass through the buffer, and fill records of their own.
const peerBuffer = 32 << 10
