package identity

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// These are the protocols of the cluster's TCP port, by their names in TLS (ALPN). HTTP/2 is never
// offered, because Docker clients take over the connection for attach and exec. Docker engines do
// not offer it on TCP either, and clients of BuildKit then use the route /grpc.
const (
	ProtoRaft   = "ddocker-raft/1"   // between voters
	ProtoGossip = "ddocker-gossip/1" // streams of gossip
	ProtoRPC    = "ddocker-rpc/1"    // between nodes
	ProtoHTTP   = "http/1.1"         // for all clients; also used for those that name no protocol
)

// Server returns a config to serve protos, one or more of the Proto constants, over TLS 1.3. Over
// ProtoHTTP a client may send any certificate or none: the handler calls [Identity.PeerID] and
// [PeerKey] to identify it. All other protocols are only for nodes of this cluster.
func (i *Identity) Server(protos ...string) *tls.Config {
	open := slices.Contains(protos, ProtoHTTP)
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: slices.Clone(protos),
		// VerifyConnection checks the certificate instead of crypto/tls: the trusted authorities
		// change, and users' certificates have no authority.
		ClientAuth: tls.RequestClientCert,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return i.current.Load().tlsCert, nil
		},
		// Unlike VerifyPeerCertificate, this is also called for resumed sessions.
		VerifyConnection: func(cs tls.ConnectionState) error {
			proto := cs.NegotiatedProtocol
			if open && (proto == ProtoHTTP || proto == "") {
				return nil
			}
			if _, err := i.peer("the node", cs.PeerCertificates); err != nil {
				return fmt.Errorf("protocol %q is for nodes of the cluster only: %w", proto, err)
			}
			return nil
		},
	}
}

// Client returns a new config to connect with proto, one of the Proto constants, to the node with
// this ID, or to any node of this cluster if nodeID is "". The config accepts any host name.
//
// In TLS 1.3 the client's handshake ends before the server has checked the client's certificate. So
// a refusal by the server appears as an error of the first read.
func (i *Identity) Client(proto, nodeID string) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{proto},
		ServerName:         nodeHost,
		InsecureSkipVerify: true, // VerifyConnection verifies instead: the trusted authorities change
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return i.current.Load().tlsCert, nil
		},
		VerifyConnection: func(cs tls.ConnectionState) error { return i.checkServer(&cs, proto, nodeID) },
	}
}

func (i *Identity) checkServer(cs *tls.ConnectionState, proto, want string) error {
	got, err := i.peer("the node", cs.PeerCertificates)
	switch {
	case err != nil:
		return err
	case want != "" && got != want:
		return fmt.Errorf("reached node %s instead of node %s", got, want)
	case cs.NegotiatedProtocol != proto:
		return fmt.Errorf("node %s does not speak %s", got, proto)
	}
	return nil
}

// checkDates returns an error if cert is not valid now. The error points at the most likely reason,
// which is that the clocks of two machines differ.
func checkDates(host string, cert *x509.Certificate, now time.Time) error {
	const sentence = "certificate of %s %s %s, but the clock of this machine says %s: do the clocks differ?"
	say := func(verb string, t time.Time) error {
		return fmt.Errorf(sentence, host, verb, t.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	switch {
	case now.Before(cert.NotBefore):
		return say("is not valid before", cert.NotBefore)
	case now.After(cert.NotAfter):
		return say("expired at", cert.NotAfter)
	}
	return nil
}
