package command

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// agentCertificates is where an agent keeps its own certificate.
const agentCertificates = "/var/lib/ddocker/tls"

// certificateError reports a client certificate that cannot be used, or a server certificate that
// cannot be trusted.
type certificateError struct{ err error }

// Error returns the text of the cause.
func (e *certificateError) Error() string { return e.err.Error() }

// Unwrap returns the cause.
func (e *certificateError) Unwrap() error { return e.err }

// clientTLS returns the configuration for connections to agents over TCP, with the user's client
// certificate.
func (a *App) clientTLS() (*tls.Config, error) {
	dir := a.Certificates()
	ca, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if err != nil {
		return nil, &certificateError{fmt.Errorf("it requires a client certificate: log in with \"ddocker login FILE\" or \"ddocker login ssh://HOST\", "+
			"or set DOCKER_CERT_PATH to the directory of ca.pem, cert.pem and key.pem (%w)", err)}
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	if err != nil {
		return nil, &certificateError{fmt.Errorf("read the client certificate in %s: %w", dir, err)}
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, &certificateError{fmt.Errorf("%s holds no certificate", filepath.Join(dir, "ca.pem"))}
	}
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{pair},
		NextProtos:         []string{"http/1.1"},
		InsecureSkipVerify: true, // an agent's certificate names a node, not a host: verifyNode checks that
		VerifyConnection:   func(state tls.ConnectionState) error { return verifyNode(state, roots) },
	}, nil
}

// Certificates returns the directory of ca.pem, cert.pem and key.pem: that of a login in progress,
// DOCKER_CERT_PATH, the user's login, or the agent's own, in this order.
func (a *App) Certificates() string {
	if dir := cmp.Or(a.Tried, a.Getenv("DOCKER_CERT_PATH")); dir != "" {
		return dir
	}
	own := a.OwnDir()
	if _, err := os.Stat(filepath.Join(own, "cert.pem")); err == nil {
		return own
	}
	if _, err := os.Stat(agentCertificates); err == nil {
		return agentCertificates
	}
	return own
}

// verifyNode accepts a certificate that is signed by the user's cluster and names a node. The
// address at which the agent was reached does not matter.
func verifyNode(state tls.ConnectionState, roots *x509.CertPool) error {
	intermediates := x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] {
		intermediates.AddCert(c)
	}
	leaf := state.PeerCertificates[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates}); err != nil {
		return &certificateError{fmt.Errorf("its certificate is not signed by the cluster that your ca.pem belongs to: %w", err)}
	}
	for _, uri := range leaf.URIs {
		if uri.Scheme == "ddocker" && strings.HasPrefix(uri.Path, "/node/") {
			return nil
		}
	}
	return &certificateError{errors.New("its certificate does not name a node")}
}
