package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/trust/identity"
)

// PathHello is the route for a [Hello]. It is open to clients without a valid certificate.
const PathHello = "/ddocker/hello"

// Limits of a hello.
const (
	helloTimeout = 2 * time.Second
	twinTimeout  = time.Second // for finding a copy of the node; part of helloTimeout
	helloPeers   = 8           // number of nodes that get a hello at the same time
	// LostAfter is how long a node hears of no leader before it asks the others whether it is still
	// in the cluster. lostPause is the longest pause before it asks again.
	LostAfter = 4 * time.Second
	lostPause = 30 * time.Second
)

// Hello is what a node says to others when it starts, when it needs a certificate, and when it
// hears of no leader. It uses the protocol of clients, which needs no valid certificate: that of
// the node may have expired, or its CA may not be trusted any more. The key that the node has
// registered identifies it.
type Hello struct {
	Node, Name, Address string
	Boot                string // random ID of this run of the agent
	CSR                 []byte `json:",omitempty"` // set if the node needs a certificate
}

// HelloReply is the reply to a [Hello]. It has what the node may have missed.
type HelloReply struct {
	Cert  []byte `json:",omitempty"`
	Trust identity.Trust
	Held  secretState
	Peers map[string]string // addresses by node ID
	Now   time.Time
}

// partingFrom returns the error that ends this agent after a refusal. It is a [*Departure] if the
// node was removed.
func partingFrom(u *link.RefusedError) error {
	if u.Gone != nil {
		p := partingOf(u.Gone)
		p.Left = false // the word of one other node is not enough to delete anything
		return p
	}
	return u
}

// isFinal reports whether err says that this machine is not, or not any more, a node of the
// cluster.
func isFinal(err error) bool {
	var no *link.RefusedError
	var gone *Departure
	return errors.As(err, &no) || errors.As(err, &gone)
}

// sayHello says hello to some other nodes, and adopts the first reply. With renew, it asks for a
// new certificate. If isFinal is false for the error, no node could answer.
func (a *Membership) sayHello(ctx context.Context, renew bool) error {
	h := Hello{Node: a.ID.NodeID(), Name: a.Cfg.Name, Address: a.Cfg.Advertise, Boot: a.RunID}
	if renew {
		var err error
		if h.CSR, err = a.ID.CSR(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	addrs := a.helloTargets()
	answers := make(chan error, len(addrs))
	replies := make(chan *HelloReply, len(addrs))
	for _, addr := range addrs {
		go func() {
			var w HelloReply
			err := a.AskAnyNode(ctx, addr, PathHello, h, &w)
			if err == nil && renew && len(w.Cert) == 0 {
				err = fmt.Errorf("%s sent no certificate", addr)
			}
			if err == nil {
				replies <- &w
			}
			answers <- err
		}()
	}
	failed := errors.New("no other node is known")
	for range addrs {
		err := <-answers
		var no *link.RefusedError
		if err == nil {
			return a.Adopt(<-replies)
		}
		if errors.As(err, &no) {
			return partingFrom(no)
		}
		failed = err
	}
	return failed
}

// helloTargets returns the addresses of the nodes to say hello to, voters first.
func (a *Membership) helloTargets() (addrs []string) {
	add := func(list ...string) {
		for _, addr := range list {
			if addr != a.Cfg.Advertise && len(addrs) < helloPeers && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	if a.Log != nil {
		for _, s := range a.Log.Servers() {
			if addr, ok := a.AddressOf(s.ID); ok && s.Role != consensus.Nonvoter && s.ID != a.ID.NodeID() {
				add(addr)
			}
		}
	}
	add(a.Peers.Addresses()...)
	add(a.Seeds...)
	return addrs
}

// AskAnyNode sends a message to whichever node is at addr, over the protocol of clients.
func (a *Membership) AskAnyNode(ctx context.Context, addr, path string, message, reply any) error {
	return a.AskAt(ctx, addr, identity.ProtoHTTP, "", path, message, reply)
}

// AskAt sends a message to a node at a given address, which may differ from the one that is known.
// An empty id accepts any node.
func (a *Membership) AskAt(ctx context.Context, addr, proto, id, path string, message, reply any) error {
	transport := &http.Transport{
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return link.DialTLS(ctx, a.Cfg.Net, addr, a.ID.Client(proto, id))
		},
	}
	defer transport.CloseIdleConnections()
	return link.Post(ctx, transport, "https://node.ddocker.internal"+path, message, reply)
}

// Adopt takes over what another node knows and this one has missed: the trusted CAs, the gossip
// keys, a new certificate, and addresses.
func (a *Membership) Adopt(w *HelloReply) error {
	if skew := time.Since(w.Now).Round(time.Second); skew > maxSkew || skew < -maxSkew {
		a.Cfg.Logger.Warn("this machine's clock differs from another node's: set it, for example with \"timedatectl set-ntp true\"", "ahead", skew)
	}
	mine := a.Secrets.Get()
	// The word of one node is not enough for a new CA: one that is already trusted must vouch for
	// it.
	if mine.CA.before(w.Held.CA) && !a.ID.Proves(w.Trust) {
		w.Held.CA = mine.CA
	}
	if mine.CA.before(w.Held.CA) {
		if err := a.ID.SetTrust(w.Trust); err != nil {
			return err
		}
	}
	if mine.CA.before(w.Held.CA) || mine.Gossip.before(w.Held.Gossip) {
		if err := a.Secrets.set(func(h *secretState) { h.merge(w.Held) }); err != nil {
			return err
		}
		if err := a.applyGossipKeys(); err != nil {
			return err
		}
	}
	if len(w.Cert) > 0 {
		if err := a.ID.Renew(w.Cert); err != nil {
			return err
		}
	}
	delete(w.Peers, a.ID.NodeID())
	return a.Peers.Update(w.Peers, link.ForgetNone)
}

// merge takes over the parts of o that are newer.
func (h *secretState) merge(o secretState) {
	if h.CA.before(o.CA) {
		h.CA = o.CA
	}
	if h.Gossip.before(o.Gossip) && len(o.Salts) > 0 {
		h.Gossip, h.Salts = o.Gossip, o.Salts
	}
}

func (a *Membership) applyGossipKeys() error {
	if a.Gossip == nil {
		return nil // gossip will start with these keys
	}
	return a.Gossip.SetKeys(a.Secrets.Keys())
}

// Introduce says hello before the node does anything else. If another machine runs under the same
// ID, both together would have two votes. Introduce only returns an error if the cluster refuses
// this node. If no node answers, the cluster is off or cannot be reached, and the agent starts
// anyway.
func (a *Membership) Introduce(ctx context.Context) error {
	_, err := a.renewIfStale()
	if err != nil {
		a.Cfg.Logger.Warn("certificate not renewed yet", "until", a.ID.NotAfter(), "err", err)
	}
	// The first reply may only bring a new CA. The second one then has a certificate of that CA.
	for range 2 {
		renew := a.staleCertificate()
		err = a.sayHello(ctx, renew)
		if isFinal(err) {
			return err
		}
		if err == nil && !a.staleCertificate() {
			return nil
		}
		if err != nil && !renew {
			break
		}
	}
	if err != nil {
		a.Cfg.Logger.Debug("no other node has answered yet", "err", err)
	}
	return nil
}

func (a *Membership) renewIfStale() (bool, error) {
	if !a.staleCertificate() {
		return false, nil
	}
	return a.renewHere()
}

// AwaitRefusal asks other nodes whether this one is still in the cluster, whenever it has heard of no
// leader for a while. It returns their refusal, or nil when ctx ends.
func (a *Membership) AwaitRefusal(ctx context.Context) error {
	for heard, ask := time.Now(), LostAfter; clock.Tick(ctx, LostAfter/4); {
		if _, led := a.Log.Leader(); led {
			heard, ask = time.Now(), LostAfter
		}
		// The voters of a large cluster without a leader have enough to do.
		if time.Since(heard) < ask*time.Duration(1+ledger.See(a.Log, (*ledger.Ledger).NodeCount)/20) {
			continue
		}
		ask += min(ask, lostPause)
		if err := a.sayHello(ctx, false); isFinal(err) {
			return err
		}
	}
	return nil
}

// HelloHandler answers hellos. The sender has proved only that it has some key.
func (a *Membership) HelloHandler(w http.ResponseWriter, r *http.Request) {
	var h Hello
	reply, err := (*HelloReply)(nil), json.NewDecoder(http.MaxBytesReader(w, r.Body, link.MaxMessage)).Decode(&h)
	if err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), helloTimeout)
		reply, err = a.answerHello(ctx, h)
		cancel()
	}
	w.Header().Set("Content-Type", "application/json")
	var no *link.RefusedError
	switch {
	case errors.As(err, &no):
		w.WriteHeader(http.StatusForbidden)
		json.NewEncoder(w).Encode(no)
	case err != nil:
		w.WriteHeader(http.StatusServiceUnavailable)
		json.NewEncoder(w).Encode(map[string]string{"message": err.Error()})
	default:
		json.NewEncoder(w).Encode(reply)
	}
}

func (a *Membership) answerHello(ctx context.Context, h Hello) (*HelloReply, error) {
	if err := a.recognize(ctx, h); err != nil {
		return nil, err
	}
	registered := ledger.See(a.Log, func(l *ledger.Ledger) bool { n := l.Node(h.Node); return n != nil && n.Name == h.Name })
	if !registered {
		if err := a.checkName(h.Node, h.Name); err != nil {
			return nil, &link.RefusedError{Message: err.Error()}
		}
	}
	if err := a.checkNotCopied(ctx, h); err != nil {
		return nil, err
	}
	w := &HelloReply{Peers: a.Addresses(), Now: time.Now()}
	// Sign the certificate before reading the trusted CAs, so that these include the one that has
	// signed.
	if len(h.CSR) > 0 {
		cert, err := a.certify(ctx, h)
		if err != nil {
			return nil, fmt.Errorf("renew the certificate of %s: %w", h.Name, err)
		}
		w.Cert = cert
	}
	w.Held, w.Trust = a.Secrets.Get(), a.ID.Trust()
	return w, nil
}

// recognize checks that the sender of a hello is the node that it claims to be. It must have the
// key that the node has registered. If the ledger has no such key, a valid certificate of the node
// is enough.
func (a *Membership) recognize(ctx context.Context, h Hello) error {
	peer := link.Caller(ctx)
	known := func() (ok bool, no *link.RefusedError) {
		a.Log.View(func(l *ledger.Ledger) {
			n := l.Node(h.Node)
			ok = n != nil && n.Key == peer.Key && peer.Key != "" || peer.Node != "" && peer.Node == h.Node && (n == nil || n.Key == "")
			if gone := l.GoneNode(h.Node); gone != nil {
				no = removedError(gone)
			}
		})
		return ok, no
	}
	ok, no := known()
	if no != nil {
		return no
	}
	if ok {
		return nil
	}
	if err := a.Log.Read(ctx); err != nil { // this replica may be behind
		return fmt.Errorf("check whether %s is a node: %w", h.Name, err)
	}
	if ok, no = known(); no != nil {
		return no
	} else if !ok {
		return &link.RefusedError{Message: fmt.Sprintf("the cluster has no node with the ID %s and this key: to join, run \"ddocker agent --join HOST --token TOKEN\" on %s with an empty --data-dir", h.Node, h.Name)}
	}
	return nil
}

// removedError returns the refusal for a node that was removed.
func removedError(gone *ledger.Departed) *link.RefusedError {
	return &link.RefusedError{Message: partingOf(gone).Error(), Gone: gone}
}

// checkNotCopied refuses a node if another machine runs under the same ID, because its data
// directory was copied.
func (a *Membership) checkNotCopied(ctx context.Context, h Hello) error {
	boot, addr := a.RunID, a.Cfg.Advertise
	if h.Node != a.ID.NodeID() {
		m, ok := a.Gossip.Member(h.Node)
		if !ok || !m.Alive || m.Addr == h.Address {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, twinTimeout)
		defer cancel()
		var there RunIDReply
		if a.AskAt(ctx, m.Addr, identity.ProtoRPC, h.Node, "/rpc/boot", struct{}{}, &there) != nil {
			return nil // the node has moved to the new address
		}
		boot, addr = there.Boot, m.Addr
	}
	if boot == h.Boot {
		return nil
	}
	return &link.RefusedError{Message: fmt.Sprintf("node %s already runs at %s, and this machine has a copy of its data directory: to add this machine as another node, run \"ddocker agent --join HOST --token TOKEN\" with an empty --data-dir and another --name", h.Name, addr)}
}

// RunIDReply has the random ID of the agent's current run. It tells apart two machines that run
// under the same node ID.
type RunIDReply struct{ Boot string }

// SendRunID answers the question for a [RunIDReply].
func (a *Membership) SendRunID(context.Context, struct{}) (*RunIDReply, error) {
	return &RunIDReply{a.RunID}, nil
}
