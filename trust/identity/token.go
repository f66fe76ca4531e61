package identity

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"strings"
	"time"
)

const (
	tokenPrefix = "ddt1-"
	secretBytes = 16
	tokenBytes  = sha256.Size + secretBytes + crc32.Size
)

// Token lets a machine join a cluster. It identifies the cluster by the SHA-256 of its authority's
// certificate, so that the joining machine talks to no other cluster. Its 128-bit secret identifies
// the joining machine to the cluster. Tokens are comparable. Treat a token like a password: String
// returns the secret.
type Token struct {
	ca     [sha256.Size]byte
	secret [secretBytes]byte
}

// NewToken makes a token with a new secret for the cluster of the authority in caPEM.
func NewToken(caPEM []byte) (Token, error) {
	ca, err := parseCert(caPEM)
	if err != nil {
		return Token{}, fmt.Errorf("make token: %w", err)
	}
	t := Token{ca: sha256.Sum256(ca.Raw)}
	rand.Read(t.secret[:]) // never fails
	return t, nil
}

// ParseToken parses the result of [Token.String], in upper or lower case and with white space
// around it. The error distinguishes a mistyped token from a text that is no token, and contains no
// part of the text.
func ParseToken(s string) (Token, error) {
	word := strings.ToLower(strings.TrimSpace(s))
	body, found := strings.CutPrefix(word, tokenPrefix)
	if !found {
		return Token{}, fmt.Errorf("not a join token: a join token starts with %s and has %d characters; `ddocker token` prints one",
			tokenPrefix, len(Token{}.String()))
	}
	raw, err := tokenEncoding().DecodeString(body)
	var t Token
	if err == nil && len(raw) == tokenBytes {
		copy(t.ca[:], raw)
		copy(t.secret[:], raw[len(t.ca):])
	}
	if t.String() != word { // base32 can spell the same bytes in several ways, and only one is valid
		return Token{}, fmt.Errorf("mistyped join token: some of its %d characters are wrong or missing; copy it again, or get a new one with `ddocker token`",
			len(word))
	}
	return t, nil
}

// String returns the token as one word that ends with a checksum.
func (t Token) String() string {
	raw := append(t.ca[:], t.secret[:]...)
	raw = binary.BigEndian.AppendUint32(raw, crc32.ChecksumIEEE(raw))
	return tokenPrefix + tokenEncoding().EncodeToString(raw)
}

// Hash returns the SHA-256 of the secret in hexadecimal. The cluster stores only this hash, from
// which the secret cannot be recovered.
func (t Token) Hash() string {
	sum := sha256.Sum256(t.secret[:])
	return hex.EncodeToString(sum[:])
}

// Client returns a config to connect with ProtoHTTP to any node of the token's cluster. It refuses
// every other server: the token may be sent only over such a connection.
func (t Token) Client() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{ProtoHTTP},
		InsecureSkipVerify: true, // VerifyConnection verifies instead: the server sends the root
		VerifyConnection: func(cs tls.ConnectionState) error {
			return t.verify(cmp.Or(cs.ServerName, "the host"), cs.PeerCertificates, time.Now())
		},
	}
}

// verify checks a server's certificates, leaf first, against the digest of the authority in the
// token.
func (t Token) verify(host string, certs []*x509.Certificate, now time.Time) error {
	ca := t.authority(certs)
	if ca == nil {
		return fmt.Errorf("%s belongs to another cluster than the token", host)
	}
	cluster, err := clusterOf(ca)
	if err != nil {
		return fmt.Errorf("verify %s: %w", host, err)
	}
	if err := verify(host, certs, pool(ca), now); err != nil {
		return err
	}
	if _, err := nodeOf(certs[0], cluster); err != nil {
		return fmt.Errorf("verify %s: %w", host, err)
	}
	return nil
}

func (t Token) authority(certs []*x509.Certificate) *x509.Certificate {
	for _, c := range certs {
		if sha256.Sum256(c.Raw) == t.ca {
			ca := *c
			ca.MaxPathLen, ca.MaxPathLenZero = -1, false // see parseAuthorities
			return &ca
		}
	}
	return nil
}

func tokenEncoding() *base32.Encoding {
	return base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
}
