package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/trust/identity"
)

// CertificateRequest asks a voter to sign a certificate for a node. An empty Node is the node that
// sends the request.
type CertificateRequest struct {
	Node          string
	CSR           []byte
	Name, Address string
}

// certify returns a new certificate for a node that recognize has accepted. If this node does not
// have the CA's key, a voter signs.
func (a *Membership) certify(ctx context.Context, h Hello) ([]byte, error) {
	request := CertificateRequest{h.Node, h.CSR, h.Name, h.Address}
	if a.CA() == nil {
		reply, err := AskVoters[JoinReply](ctx, a, "/rpc/renew", request)
		if no := (*link.RefusedError)(nil); errors.As(err, &no) && no.Gone == nil {
			return nil, errors.New(no.Message) // not final: another voter may sign later
		}
		if err != nil {
			return nil, err
		}
		return reply.Cert, nil
	}
	return a.sign(request, h.Node)
}

// SignRenewal signs a certificate for the node that sends the request, or for a node that has said
// hello to it.
func (a *Membership) SignRenewal(ctx context.Context, request CertificateRequest) (*JoinReply, error) {
	by := link.CallerNode(ctx)
	if request.Node == "" {
		request.Node = by
	}
	cert, err := a.sign(request, by)
	return &JoinReply{Cert: cert}, err
}

// sign signs a certificate for a node. The request must have the key that the node has registered.
// If the ledger has no key for the node, only the node itself may ask. By is the node that asks.
func (a *Membership) sign(request CertificateRequest, by string) ([]byte, error) {
	ca := a.CA()
	if ca == nil {
		return nil, errors.New("this voter does not have the CA's key yet")
	}
	key, err := identity.RequestKey(request.CSR)
	if err != nil {
		return nil, err
	}
	registered := ""
	a.Log.View(func(l *ledger.Ledger) {
		if gone := l.GoneNode(request.Node); gone != nil {
			err = removedError(gone)
		} else if n := l.Node(request.Node); n != nil {
			registered = n.Key
		}
	})
	if err == nil {
		err = a.checkName(request.Node, request.Name)
	}
	switch {
	case err != nil:
		return nil, err
	case registered != "" && registered != key:
		return nil, fmt.Errorf("the certificate request does not have the key of node %s", request.Node)
	case registered == "" && by != request.Node:
		return nil, fmt.Errorf("the key of node %s is not known yet: only the node itself can request its certificate", request.Node)
	}
	return ca.Sign(request.CSR, subject(&a.Cfg, request.Node, request.Name, a.dropForeignAddress(request.Node, request.Address)))
}

// subject returns the content of a node's certificate. An empty address is left out.
func subject(cfg *link.Config, id, name, address string) identity.Subject {
	hosts := []string{name, "localhost"}
	if host, _, err := net.SplitHostPort(address); err == nil {
		hosts = append(hosts, host)
	}
	return identity.Subject{NodeID: id, Name: name, Hosts: hosts, Life: cfg.CertificateLife}
}

// checkName refuses a name for a node that clients could take for another node's. Host names are
// not case-sensitive, and an IP address is not a name.
func (a *Membership) checkName(node, name string) error {
	if _, err := netip.ParseAddr(name); err == nil || !link.NodeName.MatchString(name) {
		return fmt.Errorf("%q is not a valid name for a node", name)
	}
	var own, taken *ledger.Node
	a.Log.View(func(l *ledger.Ledger) {
		own = l.Node(node)
		for _, n := range l.Nodes() {
			if n.Node != node && strings.EqualFold(n.Name, name) {
				taken = n
			}
		}
	})
	if self := a.ID.NodeID(); taken == nil && node != self && strings.EqualFold(a.Cfg.Name, name) { // a founder registers a moment later
		taken = &ledger.Node{Register: ledger.Register{Node: self, Name: a.Cfg.Name, Address: a.Cfg.Advertise}}
	}
	if taken == nil {
		return nil
	}
	known := fmt.Sprintf("a node named %s is already in the cluster, at %s", taken.Name, taken.Address)
	switch {
	case own != nil:
		return fmt.Errorf("%s: start this agent with another --name or with its previous name, %s", known, own.Name)
	case a.Alive(taken.Node):
		return fmt.Errorf("%s: start this agent with another --name", known)
	}
	return fmt.Errorf(`%s, and does not answer: to replace it with this machine, run "ddocker node rm %s" on %s and join again; otherwise start this agent with another --name`,
		known, taken.Name, a.Cfg.Name)
}

// dropForeignAddress returns the address, or "" if it belongs to another node: no certificate may
// be valid for another node's address.
func (a *Membership) dropForeignAddress(node, address string) string {
	a.Log.View(func(l *ledger.Ledger) {
		host, _, _ := net.SplitHostPort(address)
		for _, n := range l.Nodes() {
			if other, _, _ := net.SplitHostPort(n.Address); n.Node != node && other == host {
				address = ""
			}
		}
	})
	return address
}
