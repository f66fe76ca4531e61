package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/durable"
	"ddocker/trust/identity"
)

const (
	// certificateEvery is the shortest pause between two requests for a new certificate.
	certificateEvery = 10 * time.Second
	// keyEvery is how often a node checks whether it should have the CA's key, which a new voter
	// needs soon: if all nodes with the key are lost first, nothing can be signed any more.
	keyEvery = time.Second
	// namesEvery is the shortest pause between two requests for a new certificate that are made
	// only because the present one lacks a name.
	namesEvery = 10 * time.Minute
)

// CA returns the cluster's current CA if this node has its key, or nil.
func (a *Membership) CA() *identity.Authority { return a.authorityOf(a.ID.Trust().Roots) }

// authorityOf returns the CA whose certificate is the first in certPEM if this node has its key, or
// nil.
func (a *Membership) authorityOf(certPEM []byte) *identity.Authority {
	for _, name := range []string{FileCAKey, nextKeyFile(certPEM)} {
		key, err := os.ReadFile(filepath.Join(a.Cfg.DataDir, name))
		if err != nil {
			continue
		}
		if ca, err := identity.ParseAuthority(certPEM, key); err == nil {
			return ca
		}
	}
	return nil
}

// nextKeys is the pattern for files with the key of a CA that does not sign yet.
const nextKeys = "ca-key-*.pem"

// nextKeyFile returns the file for the key of a CA that does not sign yet.
func nextKeyFile(certPEM []byte) string {
	return strings.Replace(nextKeys, "*", identity.Fingerprint(certPEM)[:16], 1)
}

// KeepCertificate renews this node's certificate in time. It also fetches the CA's key if this node
// should have it, so that machines can join after other nodes with the key are lost. It returns
// when ctx ends.
func (a *Membership) KeepCertificate(ctx context.Context) {
	for asked := time.Now().Add(-certificateEvery); ; {
		if err := a.fetchAuthorities(ctx); err != nil {
			a.Cfg.Logger.Debug("CA key not fetched yet", "err", err)
		}
		if time.Since(asked) >= certificateEvery && a.renewalDue() {
			asked = time.Now()
			if err := a.renew(ctx); err != nil && ctx.Err() == nil {
				a.Cfg.Logger.Warn("certificate not renewed yet", "until", a.ID.NotAfter(), "err", err)
			}
		}
		if !clock.Tick(ctx, keyEvery) {
			return
		}
	}
}

// staleCertificate reports whether this node's certificate should be replaced. After a jump of the
// clock, it may be valid for much too long.
func (a *Membership) staleCertificate() bool {
	now := time.Now()
	return !now.Before(a.ID.RenewAt()) || a.ID.NotAfter().Sub(now) > 2*a.Cfg.CertificateLife || !a.ID.SignedByCurrentCA()
}

// misnamed reports whether the certificate lacks a name or address under which clients know this
// node.
func (a *Membership) misnamed() bool {
	host, _, _ := net.SplitHostPort(a.Cfg.Advertise)
	return !a.ID.ValidFor(a.Cfg.Name) || !a.ID.ValidFor(host)
}

// renewalDue reports whether to ask for a new certificate now.
func (a *Membership) renewalDue() bool {
	if a.staleCertificate() {
		return true
	}
	due := a.misnamed() && time.Since(a.named) >= namesEvery
	if due {
		a.named = time.Now()
	}
	return due
}

// renew replaces this node's certificate.
func (a *Membership) renew(ctx context.Context) error {
	if done, err := a.renewHere(); done || err != nil {
		return err
	}
	return a.sayHello(ctx, true)
}

// renewHere signs a new certificate with this node's own copy of the CA's key. It returns false if
// there is none.
func (a *Membership) renewHere() (done bool, err error) {
	ca := a.CA()
	if ca == nil {
		return false, nil
	}
	csr, err := a.ID.CSR()
	if err != nil {
		return false, err
	}
	cert, err := ca.Sign(csr, subject(&a.Cfg, a.ID.NodeID(), a.Cfg.Name, a.Cfg.Advertise))
	if err != nil {
		return false, err
	}
	return true, a.ID.Renew(cert)
}

// CAKey has the key of a CA, in PEM. Nodes that should have it send it to each other.
type CAKey struct{ Key []byte }

// CAKeyRequest asks for the key of the CA with this fingerprint, or of the current CA if it is
// empty.
type CAKeyRequest struct{ Authority string }

// fetchAuthorities fetches the key of the current CA, and of its successor if there is one. It does
// nothing if this node should not have them.
func (a *Membership) fetchAuthorities(ctx context.Context) error {
	if !a.holdsKey(a.ID.NodeID()) {
		return nil
	}
	roots, next := a.ID.Trust().Roots, a.nextAuthority()
	all := string(roots) + string(next)
	if a.fetched == all {
		return nil
	}
	err := a.promoteKey()
	if a.authorityOf(roots) == nil {
		err = errors.Join(err, a.fetchKey(ctx, roots, FileCAKey))
	}
	if next != nil && a.authorityOf(next) == nil {
		err = errors.Join(err, a.fetchKey(ctx, next, nextKeyFile(next)))
	}
	if err == nil {
		a.fetched = all
	}
	return err
}

// nextAuthority returns the certificate of the CA that will sign next, or nil.
func (a *Membership) nextAuthority() (certPEM []byte) {
	a.Log.View(func(l *ledger.Ledger) {
		if r := l.Rotating(ledger.AuthorityKey); r != nil && r.Stage == ledger.Install {
			if s, err := parseSuccession(*r); err == nil {
				certPEM = s.Next
			}
		}
	})
	return certPEM
}

// promoteKey replaces the key of the former CA if its successor signs now. It then deletes the keys
// of all other successors.
func (a *Membership) promoteKey() error {
	dir, signs := a.Cfg.DataDir, a.ID.Trust().Roots
	next := nextKeyFile(signs)
	if !link.FileExists(dir, next) {
		return nil
	}
	if err := os.Rename(filepath.Join(dir, next), filepath.Join(dir, FileCAKey)); err != nil {
		return err
	}
	left, err := filepath.Glob(filepath.Join(dir, nextKeys))
	for _, path := range left {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

func (a *Membership) fetchKey(ctx context.Context, certPEM []byte, file string) error {
	reply, err := AskVoters[CAKey](ctx, a, "/rpc/ca-key", CAKeyRequest{identity.Fingerprint(certPEM)})
	if err != nil {
		return err
	}
	if _, err := identity.ParseAuthority(certPEM, reply.Key); err != nil {
		return err
	}
	return durable.Write(filepath.Join(a.Cfg.DataDir, file), reply.Key)
}

// SendKey sends the key of a CA to another node that should have it.
func (a *Membership) SendKey(ctx context.Context, request CAKeyRequest) (*CAKey, error) {
	if !a.holdsKey(link.CallerNode(ctx)) {
		return nil, errors.New("only voters may have the CA's key")
	}
	cert := a.ID.Trust().Roots
	if next := a.nextAuthority(); next != nil && request.Authority == identity.Fingerprint(next) {
		cert = next
	} else if request.Authority != "" && request.Authority != identity.Fingerprint(cert) {
		return nil, errors.New("this voter does not know the requested CA")
	}
	ca := a.authorityOf(cert)
	if ca == nil {
		return nil, errors.New("this voter does not have the CA's key yet")
	}
	key, err := ca.KeyPEM()
	return &CAKey{key}, err
}

// holdsKey reports whether a node should have the CA's key. Every voter should, and also the second
// of two servers, as it may be the only one left one day.
func (a *Membership) holdsKey(id string) bool {
	servers := a.Log.Servers()
	return a.IsVoter(id) || len(servers) == 2 && (servers[0].ID == id || servers[1].ID == id)
}

// CheckHeirs returns an error unless the heirs have all keys of CAs that a voter has. Keys are fetched only from voters, so nothing
// could be signed any more if all holders lost their votes together.
func (a *Membership) CheckHeirs(ctx context.Context, voter string, heirs []string) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()

	giver, err := a.keyStatusOf(ctx, voter)
	if err != nil {
		return fmt.Errorf("ask node %s for its keys: %w", voter, err)
	}

	for _, id := range heirs {
		heir, err := a.keyStatusOf(ctx, id)
		if err != nil {
			return fmt.Errorf("ask node %s for its keys: %w", id, err)
		}
		if slices.ContainsFunc(giver.Keys, func(key string) bool { return !slices.Contains(heir.Keys, key) }) {
			return fmt.Errorf("node %s does not have the CA's key yet", id)
		}
	}
	return nil
}
