package link

import (
	"os"
	"path/filepath"
)

// TLSDir is the directory for the node's identity in the data directory. It has ca.pem, cert.pem
// and key.pem, so that clients can use it as DOCKER_CERT_PATH.
const TLSDir = "tls"

// FoundingFile exists in the data directory until the cluster is founded completely.
const FoundingFile = "founding"

// SeenSettingsFile is a copy of [Config.InfoFile] in the data directory, from when that had no edit to apply.
const SeenSettingsFile = "info.seen"

// FileExists reports whether the directory has an entry of that name.
func FileExists(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}
