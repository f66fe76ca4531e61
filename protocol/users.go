package protocol

import "time"

// QueryUse makes /ddocker/users list all who use the cluster, and not only those who were added, each with what they hold.
const QueryUse = "use"

// User is one user in the answer of /ddocker/users.
type User struct {
	Name, Role, By string
	Keys           int // how many have not expired
	Created        time.Time
	// IsUnadded marks somebody who only has an account on the hosts, or counts as an account of containers: see [QueryUse].
	IsUnadded bool `json:",omitempty"`
	// Use is nil without [QueryUse], and if the caller may not see the user's things.
	Use *Account `json:",omitempty"`
}

// AddedKey is the answer to a key that an administrator has added for a user.
type AddedKey struct {
	Addresses []string // of all agents
	CA        string   // the certificates of the cluster's authorities, as PEM
	Expires   time.Time
}
