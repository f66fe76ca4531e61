package protocol

import "time"

// Paths of users' keys.
const (
	// PathLogin adds a key for the account at a host's socket. Its query has the key's hash, the name of the
	// user's machine, and in "replaces" the hash of that machine's last key. It answers with a [Login].
	PathLogin = "/ddocker/login"
	// PathUserKeys lists [UserKey]s, and PathUserKey revokes the one with an ID.
	PathUserKeys = "/ddocker/keys"
	PathUserKey  = "/ddocker/keys/{}"
)

// Login has what a client needs besides its key.
type Login struct {
	ID, User  string
	Expires   time.Time
	CA        string   // the certificates of the cluster's authorities, as PEM
	Addresses []string // of all agents, the asked one first
	// Spares are some other hosts that run an sshd, for a client that only ssh gets through for.
	Spares []SSHHost `json:",omitempty"`
}

// SSHHost is a host as ssh knows it.
type SSHHost struct {
	Name, Address string   // the address has no port
	Keys          []string // its public keys, each a type and base64
}

// UserKey is the key of a user's certificate.
type UserKey struct {
	ID, User string
	Expires  time.Time
	// Host is where the user has logged in. It is empty for a key that an administrator has made.
	Host    string `json:",omitempty"`
	Machine string `json:",omitempty"` // what the user's machine has called itself
}
