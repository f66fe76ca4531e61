package identity

import (
	"os"
	"path/filepath"

	"ddocker/internal/durable"
)

// The names that docker looks for in DOCKER_CERT_PATH.
const (
	caFile   = "ca.pem"
	certFile = "cert.pem"
	keyFile  = "key.pem"
)

// linksFile holds the Links of [Trust].
const linksFile = "links.pem"

// save writes the certificate last. Without it there is no identity, so a crash in between leaves
// none rather than an incomplete one.
func (i *Identity) save() error {
	key, err := encodeKey(i.key)
	if err != nil {
		return err
	}
	if err := makeDir(i.dir); err != nil {
		return err
	}
	if err := durable.Write(filepath.Join(i.dir, keyFile), key); err != nil {
		return err
	}
	s := i.current.Load()
	if err := saveTrust(i.dir, s.trust); err != nil {
		return err
	}
	return durable.Write(filepath.Join(i.dir, certFile), encodeCert(s.leaf.Raw))
}

// makeDir creates dir so that it survives a crash, and closes it to other users even if it existed.
func makeDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(dir))
}
