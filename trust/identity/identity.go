package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/internal/durable"
)

// Identity is this node's certificate, its key and the authorities that it
// trusts. It is safe for concurrent use. [Identity.Renew] replaces the certificate
// and [Identity.SetTrust] the authorities, and every config made from the identity
// uses the new ones from the next handshake.
type Identity struct {
	dir     string
	key     *ecdsa.PrivateKey
	node    string
	cluster string
	refuse  atomic.Pointer[func(nodeID, key string) error]

	change  sync.Mutex // held while current is replaced
	current atomic.Pointer[credentials]
}

// credentials are an identity's certificate and trusted authorities at one moment. Only verified
// ever changes.
type credentials struct {
	leaf     *x509.Certificate
	roots    []*x509.Certificate // trusted
	links    []*x509.Certificate // sent to peers that trust older authorities
	pool     *x509.CertPool      // the roots
	trust    Trust               // roots and links as PEM
	tlsCert  *tls.Certificate
	fresh    bool // whether the first root has signed the leaf
	verified verifiedChains
}

// newCredentials combines its arguments. The certificate that peers get includes all authorities,
// as a peer may know only one of them, or only the digest of one.
func newCredentials(leaf *x509.Certificate, key *ecdsa.PrivateKey, roots, links []*x509.Certificate) *credentials {
	s := &credentials{leaf: leaf, roots: roots, links: links, pool: pool(roots...)}
	s.trust = Trust{encodeCerts(roots), encodeCerts(links)}
	s.fresh = leaf.CheckSignatureFrom(roots[0]) == nil
	chain := [][]byte{leaf.Raw}
	for _, c := range slices.Concat(links, roots) {
		chain = append(chain, c.Raw)
	}
	s.tlsCert = &tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: leaf}
	return s
}

// Load reads the identity that [Create] saved in dir. The error wraps [fs.ErrNotExist] if there is
// none. An expired certificate is loaded too: the node needs its identity to request a new one.
func Load(dir string) (*Identity, error) {
	cert, err := os.ReadFile(filepath.Join(dir, certFile))
	if err != nil {
		return nil, fmt.Errorf("load identity: %w", err)
	}
	t, err := loadTrust(dir)
	if err != nil {
		return nil, fmt.Errorf("load identity: %w", err)
	}
	keyText, err := os.ReadFile(filepath.Join(dir, keyFile))
	if err != nil {
		return nil, fmt.Errorf("load identity: %w", err)
	}
	key, err := parseKey(keyText)
	if err != nil {
		return nil, fmt.Errorf("load identity: %s: %w", keyFile, err)
	}
	id, err := newIdentity(dir, cert, t, key)
	if err != nil {
		return nil, fmt.Errorf("load identity from %s: %w", dir, err)
	}
	return id, nil
}

// Create makes a key and a certificate request (DER) for it. It calls issue to get a certificate
// (PEM) and the authorities to trust, and saves everything in dir, readable only by its owner.
//
// Create trusts these authorities, so issue must get them from this machine or over a connection
// made with [Token.Client]. Create blocks as long as issue does. The error wraps [fs.ErrExist] if
// dir already has an identity. After any other error Load finds none.
func Create(dir string, issue func(csrDER []byte) (certPEM []byte, t Trust, err error)) (*Identity, error) {
	if _, err := os.Lstat(filepath.Join(dir, certFile)); err == nil {
		return nil, fmt.Errorf("create identity in %s: %w", dir, fs.ErrExist)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create identity: %w", err)
	}
	csr, err := request(key)
	if err != nil {
		return nil, fmt.Errorf("create identity: %w", err)
	}
	cert, t, err := issue(csr)
	if err != nil {
		return nil, fmt.Errorf("create identity: %w", err)
	}
	id, err := newIdentity(dir, cert, t, key)
	if err == nil {
		err = id.checkSigner(id.current.Load())
	}
	if err != nil {
		return nil, fmt.Errorf("create identity: %w", err)
	}
	if err := id.save(); err != nil {
		return nil, fmt.Errorf("create identity: %w", err)
	}
	return id, nil
}

// newIdentity combines its arguments. It checks neither the certificate's dates nor its signature,
// as the authority that signed it may no longer be trusted.
func newIdentity(dir string, certPEM []byte, t Trust, key *ecdsa.PrivateKey) (*Identity, error) {
	roots, links, err := t.parse()
	if err != nil {
		return nil, err
	}
	i := &Identity{dir: dir, key: key}
	if i.cluster, err = clusterOf(roots[0]); err != nil {
		return nil, err
	}
	leaf, err := parseCert(certPEM)
	if err != nil {
		return nil, err
	}
	if i.node, err = i.nodeIn(leaf); err != nil {
		return nil, err
	}
	i.current.Store(newCredentials(leaf, key, roots, links))
	return i, nil
}

// nodeIn returns the node that a certificate names. The certificate must be for this identity's
// key.
func (i *Identity) nodeIn(leaf *x509.Certificate) (node string, err error) {
	if !i.key.PublicKey.Equal(leaf.PublicKey) {
		return "", errors.New("certificate is for another key")
	}
	return nodeOf(leaf, i.cluster)
}

// checkSigner checks that a trusted authority has signed the certificate.
func (i *Identity) checkSigner(s *credentials) error {
	for _, root := range s.roots {
		if s.leaf.CheckSignatureFrom(root) == nil {
			return nil
		}
	}
	return fmt.Errorf("certificate is not signed by the authority of cluster %s", i.cluster)
}

// Renew replaces the certificate, on disk and then in every config made from this identity.
// Established connections stay open. The new certificate must be for the same node, key and
// cluster, and valid now by this machine's clock. Otherwise nothing changes.
func (i *Identity) Renew(certPEM []byte) error {
	i.change.Lock()
	defer i.change.Unlock()
	if err := i.renew(certPEM); err != nil {
		return fmt.Errorf("renew certificate: %w", err)
	}
	return nil
}

func (i *Identity) renew(certPEM []byte) error {
	leaf, err := parseCert(certPEM)
	if err != nil {
		return err
	}
	node, err := i.nodeIn(leaf)
	if err != nil {
		return err
	}
	if node != i.node {
		return fmt.Errorf("it is for node %s, not for this node %s", node, i.node)
	}
	old := i.current.Load()
	renewed := newCredentials(leaf, i.key, old.roots, old.links)
	if err := i.checkSigner(renewed); err != nil {
		return err
	}
	if err := checkDates("this node", leaf, time.Now()); err != nil {
		return err
	}
	if err := durable.Write(filepath.Join(i.dir, certFile), encodeCert(leaf.Raw)); err != nil {
		return err
	}
	i.current.Store(renewed)
	return nil
}

// CSR returns a certificate request (DER) for this node's key. [Authority.Sign] turns it into a
// certificate for Renew.
func (i *Identity) CSR() ([]byte, error) { return request(i.key) }

// NodeID returns this node's ID.
func (i *Identity) NodeID() string { return i.node }

// Cluster returns the ID of this node's cluster.
func (i *Identity) Cluster() string { return i.cluster }

// Key returns the hash of this node's public key, in the form of [PeerKey].
func (i *Identity) Key() string { return hashKey(i.current.Load().leaf) }

// SignedByCurrentCA reports whether the current certificate is signed by the first trusted authority, which is
// the one that signs new certificates.
func (i *Identity) SignedByCurrentCA() bool { return i.current.Load().fresh }

// ValidFor reports whether the current certificate is valid for this host name or IP address.
func (i *Identity) ValidFor(host string) bool {
	return i.current.Load().leaf.VerifyHostname(host) == nil
}

// NotBefore returns the time from which the current certificate is valid.
func (i *Identity) NotBefore() time.Time { return i.current.Load().leaf.NotBefore }

// NotAfter returns the time at which the current certificate expires.
func (i *Identity) NotAfter() time.Time { return i.current.Load().leaf.NotAfter }

// RenewAt returns when to renew the current certificate: after 50 to 80 per cent of its life. The
// exact time depends on the certificate, so that the nodes of a cluster do not all renew at once.
func (i *Identity) RenewAt() time.Time {
	leaf := i.current.Load().leaf
	sum := sha256.Sum256(leaf.Raw)
	part := time.Duration(500 + int(binary.BigEndian.Uint16(sum[:]))%301) // thousandths
	issued := leaf.NotBefore.Add(clockSkew)
	return issued.Add(leaf.NotAfter.Sub(issued) / 1000 * part)
}

// request returns a certificate request that has only the public key.
func request(key *ecdsa.PrivateKey) ([]byte, error) {
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, fmt.Errorf("make certificate request: %w", err)
	}
	return csr, nil
}
