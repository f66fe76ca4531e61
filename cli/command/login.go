package command

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	dockerssh "github.com/docker/cli/cli/connhelper/ssh"

	"ddocker/cli/tunnel"
)

// SSHLogin is what a login through ssh stores besides the files of any login.
type SSHLogin struct {
	Key     string    `json:"key"` // its hash; a stored file may be left over from a login before the present key
	SSH     string    `json:"ssh"` // the ssh:// that the user has logged in at
	Expires time.Time `json:"expires"`
	Spares  []Spare   `json:"spares,omitempty"`
}

// Spare is a host to which ssh can connect while the one of the login is down.
type Spare struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// Alias returns the name of the host in SparesFile.
func (s Spare) Alias() string { return "ddocker-" + s.Name }

// ReadSSHLogin returns the login through ssh whose certificate is in dir, or nil.
func ReadSSHLogin(dir string) *SSHLogin {
	var login SSHLogin
	text, err := os.ReadFile(filepath.Join(dir, SSHLoginFile))
	if err != nil || json.Unmarshal(text, &login) != nil {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	if err != nil || HashKey(pair.Leaf.RawSubjectPublicKeyInfo) != login.Key {
		return nil
	}
	return &login
}

// target returns how ssh reaches the host of a route. A spare gets the user's settings for the login's host, such as
// its jump host, with another address. Its keys have come from the cluster.
func (l *SSHLogin) target(name, dir string) (tunnel.Target, error) {
	host, err := dockerssh.ParseURL(l.SSH)
	if err != nil {
		return tunnel.Target{}, err
	}
	options := []string{fmt.Sprintf("ConnectTimeout=%.0f", sshConnectTimeout.Seconds())}
	if at := slices.IndexFunc(l.Spares, func(s Spare) bool { return s.Name == name }); at >= 0 {
		known := strings.NewReplacer("%", "%%", `"`, `\"`).Replace(filepath.ToSlash(filepath.Join(dir, SparesFile)))
		options = append(options, "HostName="+l.Spares[at].Address, "HostKeyAlias="+l.Spares[at].Alias(),
			`UserKnownHostsFile="`+known+`"`, "StrictHostKeyChecking=yes", "CheckHostIP=no", "UpdateHostKeys=no")
	}
	return tunnel.Target{User: host.User, Host: host.Host, Port: host.Port, Options: options}, nil
}

const (
	// HostsFile is the file in which a login stores the cluster's hosts, next to its certificates.
	HostsFile = "hosts"
	// SSHLoginFile has an [SSHLogin], and SparesFile the keys of its spares in the format of ssh's known_hosts.
	SSHLoginFile = "login.json"
	SparesFile   = "known_hosts"
)

// OwnDir returns the directory for the user's own files of ddocker.
func (a *App) OwnDir() string { return filepath.Join(a.Home(), ".ddocker") }

// LoggedIn returns the hosts of the cluster that the user has logged in to, or "" without a login.
func (a *App) LoggedIn() string {
	text, err := os.ReadFile(filepath.Join(a.OwnDir(), HostsFile))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}

// HashKey returns the hash of a public key in X.509 form.
func HashKey(public []byte) string {
	sum := sha256.Sum256(public)
	return hex.EncodeToString(sum[:])
}
