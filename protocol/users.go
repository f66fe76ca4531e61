package protocol

import "time"

// User is one user in the answer of /ddocker/users.
type User struct {
	Name, Role, By string
	Keys           int // how many have not expired
	Created        time.Time
}

// AddedKey is the answer to a key that an administrator has added for a user.
type AddedKey struct {
	Addresses []string // of all agents
	CA        string   // the certificates of the cluster's authorities, as PEM
	Expires   time.Time
}
