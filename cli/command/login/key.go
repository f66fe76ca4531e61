package login

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"time"

	"ddocker/cli/command"
)

// clockSlack is how far a host's clock may be behind for a new certificate to be valid there.
const clockSlack = time.Hour

// UserKey is a user's private key, with the hash by which the cluster recognizes it.
type UserKey struct {
	private *ecdsa.PrivateKey
	Hash    string
}

// NewUserKey generates a key.
func NewUserKey() (*UserKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	return &UserKey{key, command.HashKey(public)}, err
}

// SelfSign returns a certificate for a user, and the key. No authority signs it.
func (k *UserKey) SelfSign(name string, until time.Time) (certPEM, keyPEM []byte, err error) {
	now := time.Now()
	about := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: now.Add(-clockSlack), NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, about, about, &k.private.PublicKey, k.private)
	if err != nil {
		return nil, nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(k.private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), err
}
