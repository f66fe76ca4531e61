package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"time"
)

const (
	authorityYears = 10
	clockSkew      = 5 * time.Minute // how long before its signing a certificate is valid
)

// Authority is the cluster's certificate authority with its private key. Its holder can pose as any
// node of the cluster. An Authority never changes, and is safe for concurrent use.
type Authority struct {
	cluster string
	cert    *x509.Certificate
	key     *ecdsa.PrivateKey
}

// Subject describes the node for which an authority signs a certificate.
type Subject struct {
	NodeID string        // the node's ID, as made by NewID
	Name   string        // the node's name, for display only
	Hosts  []string      // DNS names and IP addresses at which standard TLS clients may connect to it
	Life   time.Duration // how long the certificate is valid; it ends with the authority's own at the latest
}

// NewAuthority makes an authority for the cluster with this ID. It has a new P-256 key and is valid
// for ten years.
func NewAuthority(cluster string) (*Authority, error) {
	if !validID(cluster) {
		return nil, fmt.Errorf("make authority: invalid cluster id %q", cluster)
	}
	return newRoot(cluster, "ddocker cluster "+cluster)
}

// Successor makes another authority for the same cluster, with a key of its own.
func (a *Authority) Successor() (*Authority, error) {
	return newRoot(a.cluster, "ddocker cluster "+a.cluster+" since "+time.Now().UTC().Format(time.RFC3339))
}

func newRoot(cluster, name string) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make authority key: %w", err)
	}
	template := rootTemplate(cluster, pkix.Name{CommonName: name}, time.Now())
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("make authority: %w", err)
	}
	return newAuthority(der, key)
}

func rootTemplate(cluster string, name pkix.Name, now time.Time) *x509.Certificate {
	return &x509.Certificate{
		Subject:               name,
		URIs:                  []*url.URL{clusterURI(cluster)},
		NotBefore:             now.Add(-clockSkew),
		NotAfter:              now.AddDate(authorityYears, 0, 0),
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
	}
}

// CrossSign returns a certificate (PEM) that next is an authority, signed by this one. With it, next's
// nodes can prove themselves to peers that trust only this authority.
func (a *Authority) CrossSign(next *Authority) (linkPEM []byte, err error) {
	if next.cluster != a.cluster {
		return nil, fmt.Errorf("vouch for an authority: it belongs to cluster %s, not %s", next.cluster, a.cluster)
	}
	template := rootTemplate(a.cluster, next.cert.Subject, time.Now())
	if template.NotAfter.After(a.cert.NotAfter) {
		template.NotAfter = a.cert.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, next.cert.PublicKey, a.key)
	if err != nil {
		return nil, fmt.Errorf("vouch for an authority: %w", err)
	}
	return encodeCert(der), nil
}

// ParseAuthority parses the results of CertPEM and KeyPEM.
func ParseAuthority(certPEM, keyPEM []byte) (*Authority, error) {
	cert, err := parseCert(certPEM)
	if err != nil {
		return nil, fmt.Errorf("parse authority: %w", err)
	}
	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("parse authority: %w", err)
	}
	return newAuthority(cert.Raw, key)
}

func newAuthority(der []byte, key *ecdsa.PrivateKey) (*Authority, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse authority: %w", err)
	}
	cluster, err := clusterOf(cert)
	if err != nil {
		return nil, err
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return nil, errors.New("authority's key belongs to another certificate")
	}
	return &Authority{cluster: cluster, cert: cert, key: key}, nil
}

// Fingerprint returns the SHA-256 of an authority's certificate (PEM) in hexadecimal, or "" if
// caPEM has no certificate.
func Fingerprint(caPEM []byte) string {
	ca, err := parseCert(caPEM)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(ca.Raw)
	return hex.EncodeToString(sum[:])
}

// AuthorityEnd returns when the first authority of a list expires, or zero if there is none.
func AuthorityEnd(caPEM []byte) time.Time {
	ca, err := parseCert(caPEM)
	if err != nil {
		return time.Time{}
	}
	return ca.NotAfter
}

// CertPEM returns the authority's certificate, which is public.
func (a *Authority) CertPEM() []byte { return encodeCert(a.cert.Raw) }

// KeyPEM returns the authority's private key in PKCS #8. It is not encrypted: that is up to the
// caller.
func (a *Authority) KeyPEM() ([]byte, error) { return encodeKey(a.key) }

// Sign returns a certificate for s and the public key of the certificate request. The request must
// be signed with its own key, on P-256. The names and extensions in it are ignored.
func (a *Authority) Sign(csrDER []byte, s Subject) (certPEM []byte, err error) {
	pub, err := requestKey(csrDER)
	if err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	template, err := a.template(s, time.Now())
	if err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, pub, a.key)
	if err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	return encodeCert(der), nil
}

func (a *Authority) template(s Subject, now time.Time) (*x509.Certificate, error) {
	if !validID(s.NodeID) {
		return nil, fmt.Errorf("invalid node id %q", s.NodeID)
	}
	if s.Life <= 0 {
		return nil, fmt.Errorf("a certificate cannot be valid for %v", s.Life)
	}
	t := &x509.Certificate{
		Subject:               pkix.Name{CommonName: s.Name},
		URIs:                  []*url.URL{nodeURI(a.cluster, s.NodeID)},
		DNSNames:              []string{nodeHost},
		NotBefore:             now.Add(-clockSkew),
		NotAfter:              now.Add(s.Life),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	if t.NotAfter.After(a.cert.NotAfter) {
		t.NotAfter = a.cert.NotAfter
	}
	return t, addHosts(t, s.Hosts)
}

func addHosts(t *x509.Certificate, hosts []string) error {
	for _, host := range hosts {
		if host == "" {
			return errors.New("empty host name")
		}
		if ip, err := netip.ParseAddr(host); err == nil {
			t.IPAddresses = append(t.IPAddresses, ip.AsSlice())
		} else {
			t.DNSNames = append(t.DNSNames, host)
		}
	}
	return nil
}

// RequestKey returns the hash of a certificate request's public key, in the form of [PeerKey]. The
// request's signature proves that its sender has the private key.
func RequestKey(csrDER []byte) (hash string, err error) {
	pub, err := requestKey(csrDER)
	if err != nil {
		return "", err
	}
	der, err := x509.MarshalPKIXPublicKey(pub)
	if err != nil {
		return "", fmt.Errorf("read certificate request: %w", err)
	}
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:]), nil
}

// requestKey returns the public key of a certificate request, after checking that the sender has
// the private key.
func requestKey(csrDER []byte) (*ecdsa.PublicKey, error) {
	csr, err := x509.ParseCertificateRequest(csrDER)
	if err != nil {
		return nil, fmt.Errorf("parse certificate request: %w", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("check certificate request: %w", err)
	}
	pub, ok := csr.PublicKey.(*ecdsa.PublicKey)
	if !ok || pub.Curve != elliptic.P256() {
		return nil, errors.New("certificate request has no P-256 key")
	}
	return pub, nil
}
