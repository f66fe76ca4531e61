package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"
)

const (
	uriScheme  = "ddocker"
	nodePrefix = "/node/"

	// nodeHost is a host name in every node's certificate. It never changes. Nodes use it when they
	// connect to each other, because crypto/tls always checks some host name.
	nodeHost = "node.ddocker.internal"
)

// NewID returns a random 128-bit ID for a node or a cluster: 32 lower-case hexadecimal digits.
func NewID() string {
	var id [16]byte
	rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// PeerKey returns the SHA-256, in hexadecimal, of the public key whose private key the peer has
// proved to have. It checks nothing else in the peer's certificate. It returns false if the peer
// sent no certificate.
func PeerKey(cs *tls.ConnectionState) (hash string, ok bool) {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		return "", false
	}
	return hashKey(cs.PeerCertificates[0]), true
}

func hashKey(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// nodeOf returns the ID of the node that leaf names, if that node is in the cluster. It reads only
// the names: the caller verifies the signature.
func nodeOf(leaf *x509.Certificate, cluster string) (string, error) {
	id, found := strings.CutPrefix(path(leaf, cluster), nodePrefix)
	if !found || !validID(id) {
		return "", fmt.Errorf("certificate %q names no node of cluster %s", leaf.Subject.CommonName, cluster)
	}
	return id, nil
}

// clusterOf returns the ID of the cluster whose authority ca is.
func clusterOf(ca *x509.Certificate) (string, error) {
	if !ca.IsCA || len(ca.URIs) != 1 || ca.URIs[0].Scheme != uriScheme || !validID(ca.URIs[0].Host) {
		return "", fmt.Errorf("certificate %q is not the authority of a ddocker cluster", ca.Subject.CommonName)
	}
	return ca.URIs[0].Host, nil
}

// path returns the path of cert's only URI if the URI is in cluster, and "" otherwise.
func path(cert *x509.Certificate, cluster string) string {
	if len(cert.URIs) != 1 || cert.URIs[0].Scheme != uriScheme || cert.URIs[0].Host != cluster {
		return ""
	}
	return cert.URIs[0].Path
}

func clusterURI(cluster string) *url.URL {
	return &url.URL{Scheme: uriScheme, Host: cluster}
}

func nodeURI(cluster, node string) *url.URL {
	return &url.URL{Scheme: uriScheme, Host: cluster, Path: nodePrefix + node}
}

// validID reports whether id can be part of a URI without escaping: 1 to 64 lower-case letters,
// digits and hyphens.
func validID(id string) bool {
	return 0 < len(id) && len(id) <= 64 &&
		strings.Trim(id, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}
