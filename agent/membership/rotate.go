package membership

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/durable"
	"ddocker/protocol"
	"ddocker/trust/identity"
)

const (
	// rotateEvery is how often the leader checks whether a rotation can enter its next stage.
	rotateEvery = time.Second
	// statusTimeout limits how long to wait for the key status of a node, or for a voter to store a
	// key.
	statusTimeout = 2 * time.Second
	// gossipKeyLife is how long a single node may use a gossip key. In a cluster of n nodes, a key
	// lasts for an nth of that. AES-GCM with random nonces is safe for 2^32 packets with the same
	// key, and a node sends at most about 40 a second.
	gossipKeyLife = 1 << 32 / 50 * time.Second
)

// keyStatus says how far a node has followed the rotations.
type keyStatus struct {
	CA, Gossip progress
	Signs      string    // fingerprint of the CA that signs, as the node knows it
	Signed     bool      // that CA has signed the node's certificate
	Until      time.Time // when the node's certificate expires
	Keys       []string  // fingerprints of the CAs whose keys the node has
}

// NodeKeys returns the key status of all live nodes, for "ddocker ca ls".
func (a *Membership) NodeKeys(ctx context.Context) []protocol.NodeKeys {
	stands, _ := a.keyStatuses(ctx)
	voters := a.Log.Status().Voters
	list := []protocol.NodeKeys{}
	a.Log.View(func(l *ledger.Ledger) {
		for id, s := range stands {
			n := l.Node(id)
			if n == nil {
				continue
			}
			row := protocol.NodeKeys{Node: n.Name, Expires: s.Until, Signs: slices.Contains(s.Keys, s.Signs)}
			if s.Signed {
				row.Authority = s.Signs
			}
			for _, kind := range []ledger.Secret{ledger.AuthorityKey, ledger.GossipKey} {
				if r := l.Rotating(kind); r != nil && !s.ready(*r, slices.Contains(voters, id)) {
					row.Waits = append(row.Waits, string(kind))
				}
			}
			list = append(list, row)
		}
	})
	return list
}

// KeyStatus returns the key status of this node.
func (a *Membership) KeyStatus(context.Context, struct{}) (*keyStatus, error) {
	h, roots := a.Secrets.Get(), a.ID.Trust().Roots
	s := &keyStatus{CA: h.CA, Gossip: h.Gossip, Signs: identity.Fingerprint(roots), Signed: a.ID.SignedByCurrentCA(), Until: a.ID.NotAfter()}
	for _, cert := range [][]byte{roots, a.nextAuthority()} {
		if cert != nil && a.authorityOf(cert) != nil {
			s.Keys = append(s.Keys, identity.Fingerprint(cert))
		}
	}
	return s, nil
}

// FollowRotations applies the rotations in the ledger to this node. It returns when ctx ends.
func (a *Membership) FollowRotations(ctx context.Context) {
	for {
		changed := a.Log.Changed()
		if err := a.follow(); err != nil {
			a.Cfg.Logger.Error("cannot apply a key rotation to this host", "err", err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// follow applies the current stages of all rotations to this node.
func (a *Membership) follow() error {
	var ca, keys []ledger.Rotation
	a.Log.View(func(l *ledger.Ledger) {
		ca, keys = l.Rotations(ledger.AuthorityKey), l.Rotations(ledger.GossipKey)
	})
	was := a.Secrets.Get()
	if now := progressOf(keys); was.Gossip.before(now) {
		if err := a.Secrets.set(func(h *secretState) { h.Gossip, h.Salts = now, saltsAfter(keys) }); err != nil {
			return err
		}
		if err := a.applyGossipKeys(); err != nil {
			return err
		}
	}
	if now := progressOf(ca); was.CA.before(now) {
		trust, err := trustAfter(ca)
		if err == nil {
			err = a.ID.SetTrust(trust)
		}
		if err == nil {
			err = a.Secrets.set(func(h *secretState) { h.CA = now })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// gossipKeyUsedUp reports whether it is time to replace the gossip key. The ledger does not know
// the age of a cluster's first key: that counts from began, when this agent started.
func gossipKeyUsedUp(l *ledger.Ledger, began time.Time) bool {
	if keys := l.Rotations(ledger.GossipKey); len(keys) > 0 {
		began = keys[len(keys)-1].Began
	}
	return time.Since(began) > gossipKeyLife/time.Duration(max(1, l.NodeCount()))
}

// LeadRotations does the leader's part while this node leads: it takes rotations to their next stage, and
// starts one of the gossip key if the key is used up or a removed node knows it. It returns when ctx ends.
func (a *Membership) LeadRotations(ctx context.Context) {
	for began := time.Now(); clock.Tick(ctx, rotateEvery); {
		if !a.Log.IsLeader() {
			continue
		}
		var open []ledger.Rotation
		replace := false
		a.Log.View(func(l *ledger.Ledger) {
			for _, kind := range []ledger.Secret{ledger.AuthorityKey, ledger.GossipKey} {
				if r := l.Rotating(kind); r != nil {
					open = append(open, *r)
				}
			}
			replace = (l.GossipKeyExposed() || gossipKeyUsedUp(l, began)) && l.Rotating(ledger.GossipKey) == nil
		})
		if replace {
			if err := a.rotateGossip(ctx, "ddocker"); err != nil {
				a.Cfg.Logger.Warn("cannot replace the gossip key yet; trying again", "err", err)
			}
		}
		if len(open) > 0 {
			a.advance(ctx, open)
		}
	}
}

// advance takes each rotation to its next stage if all live nodes are ready.
func (a *Membership) advance(ctx context.Context, open []ledger.Rotation) {
	stands, late := a.keyStatuses(ctx)
	voters := a.Log.Status().Voters
	for _, r := range open {
		waits := slices.Clone(late)
		for id, s := range stands {
			if !s.ready(r, slices.Contains(voters, id)) {
				waits = append(waits, id)
			}
		}
		to := ledger.Use
		if r.Stage == ledger.Use {
			to = ledger.Done
		}
		if len(waits) > 0 {
			a.Cfg.Logger.Debug("key rotation waits for nodes", "key", r.Kind, "stage", r.Stage, "for", waits)
			continue
		}
		if _, _, err := a.Log.Propose(ctx, ledger.Command{Advance: &ledger.Advance{Kind: r.Kind, ID: r.ID, To: to}}); err != nil {
			a.Cfg.Logger.Warn("cannot continue a key rotation yet; trying again", "key", r.Kind, "stage", r.Stage, "err", err)
			continue
		}
		a.Cfg.Logger.Info("key rotation continues", "key", r.Kind, "rotation", r.ID, "to", to)
	}
}

// ready reports whether the node has done everything that the current stage of the rotation
// requires.
func (s *keyStatus) ready(r ledger.Rotation, voter bool) bool {
	at := progress{r.Index, r.Stage}
	if r.Kind == ledger.GossipKey {
		return !s.Gossip.before(at)
	}
	next := ""
	if said, err := parseSuccession(r); err == nil {
		next = identity.Fingerprint(said.Next)
	}
	switch {
	case s.CA.before(at) || voter && !slices.Contains(s.Keys, next):
		return false
	case r.Stage == ledger.Use:
		return s.Signed && s.Signs == next
	}
	return true
}

// keyStatuses asks all live nodes for their key status. It also returns the IDs of those that did
// not answer.
func (a *Membership) keyStatuses(ctx context.Context) (stands map[string]*keyStatus, late []string) {
	ids := ledger.See(a.Log, (*ledger.Ledger).NodeIDs)
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	stands = map[string]*keyStatus{}
	var mu sync.Mutex // guards stands and late
	var requests sync.WaitGroup
	for _, id := range ids {
		if !a.Alive(id) {
			continue
		}
		requests.Go(func() {
			s, err := a.keyStatusOf(ctx, id)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				late = append(late, id)
				return
			}
			stands[id] = s
		})
	}
	requests.Wait()
	return stands, late
}

func (a *Membership) keyStatusOf(ctx context.Context, id string) (*keyStatus, error) {
	if id == a.ID.NodeID() {
		return a.KeyStatus(ctx, struct{}{})
	}
	s := &keyStatus{}
	return s, link.Post(ctx, link.NodeTransport{Transport: a.Transport, ID: id}, "http://node/rpc/standing", struct{}{}, s)
}

// rotationRequest asks a voter to replace the CA's key. By is the user who wants it.
type rotationRequest struct{ By string }

// Rotate starts to replace one of the cluster's keys. By is the user who wants it.
func (a *Membership) Rotate(ctx context.Context, kind ledger.Secret, by string) error {
	if kind == ledger.GossipKey {
		return a.rotateGossip(ctx, by)
	}
	if a.CA() != nil {
		_, err := a.RotateCA(ctx, rotationRequest{by})
		return err
	}
	_, err := AskVoters[struct{}](ctx, a, "/rpc/rotate-ca", rotationRequest{by})
	return err
}

func (a *Membership) rotateGossip(ctx context.Context, by string) error {
	salt := make([]byte, 32)
	rand.Read(salt)
	return a.startRotation(ctx, ledger.Rotate{Kind: ledger.GossipKey, ID: identity.NewID()[:12], Data: hex.EncodeToString(salt), By: by})
}

// RotateCA creates a new CA and starts the rotation to it. First, most voters get the new
// key: if only one node had the key and died, the rotation could not continue.
func (a *Membership) RotateCA(ctx context.Context, request rotationRequest) (*struct{}, error) {
	ca := a.CA()
	if ca == nil || !a.IsVoter(a.ID.NodeID()) {
		return nil, errors.New("this voter does not have the CA's key yet")
	}
	next, err := ca.Successor()
	if err != nil {
		return nil, err
	}
	s := succession{Next: next.CertPEM(), Former: ca.CertPEM()}
	if s.Link, err = ca.CrossSign(next); err != nil {
		return nil, err
	}
	key, err := next.KeyPEM()
	if err != nil {
		return nil, err
	}
	if err := a.shareKey(ctx, nextAuthority{s.Next, key}); err != nil {
		return nil, err
	}
	data, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	return &struct{}{}, a.startRotation(ctx, ledger.Rotate{Kind: ledger.AuthorityKey, ID: identity.Fingerprint(s.Next)[:12], Data: string(data), By: request.By})
}

// nextAuthority is a CA that will sign next. Both fields are PEM.
type nextAuthority struct{ Cert, Key []byte }

// shareKey gives the key of the new CA to all voters. It fails unless most of them, this one
// included, have stored it.
func (a *Membership) shareKey(ctx context.Context, next nextAuthority) error {
	if _, err := a.StoreNextKey(ctx, next); err != nil {
		return err
	}
	voters := a.Log.Status().Voters
	have, failed := 1, error(nil)
	for _, id := range voters {
		if id == a.ID.NodeID() {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		err := link.Post(ctx, link.NodeTransport{Transport: a.Transport, ID: id}, "http://node/rpc/next-key", next, &struct{}{})
		cancel()
		if err != nil {
			failed = err
			continue
		}
		have++
	}
	if have <= len(voters)/2 {
		return fmt.Errorf("copy the key of the new CA to most voters: only %d of %d have it: %w", have, len(voters), failed)
	}
	return nil
}

// StoreNextKey stores the key of a CA that will sign next.
func (a *Membership) StoreNextKey(ctx context.Context, next nextAuthority) (*struct{}, error) {
	if by := link.CallerNode(ctx); by != "" && !a.IsVoter(by) {
		return nil, errors.New("only voters may send the CA's key")
	}
	if _, err := identity.ParseAuthority(next.Cert, next.Key); err != nil {
		return nil, err
	}
	if err := durable.Write(filepath.Join(a.Cfg.DataDir, nextKeyFile(next.Cert)), next.Key); err != nil {
		return nil, fmt.Errorf("save the key of the new CA: %w", err)
	}
	return &struct{}{}, nil
}

func (a *Membership) startRotation(ctx context.Context, r ledger.Rotate) error {
	if _, _, err := a.Log.Propose(ctx, ledger.Command{ID: r.ID, Rotate: &r}); err != nil {
		return err
	}
	a.Cfg.Logger.Info("key rotation started", "key", r.Kind, "rotation", r.ID, "by", r.By)
	return nil
}

// NewToken creates a join token, and returns it with its hash.
func (a *Membership) NewToken() (text, hash string, err error) {
	t, err := identity.NewToken(a.ID.Trust().Roots)
	if err != nil {
		return "", "", err
	}
	return t.String(), t.Hash(), nil
}

// RootCerts returns the certificates by which clients recognize this cluster's hosts, as PEM.
func (a *Membership) RootCerts() []byte { return a.ID.Trust().Roots }
