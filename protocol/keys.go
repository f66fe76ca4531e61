package protocol

import "time"

// Keys is the state of the cluster's own keys: its certificate authority, and the key of its gossip.
type Keys struct {
	Rotations []Rotation
	Nodes     []NodeKeys
	// AuthorityExpires is the end of the authority that signs now.
	AuthorityExpires time.Time `json:",omitzero"`
}

// Rotation is the replacement of a key.
type Rotation struct {
	Kind  string    `json:"kind"` // ca or gossip
	ID    string    `json:"id"`
	By    string    `json:"by,omitempty"`
	Index uint64    `json:"index"` // of the log, when it began
	Began time.Time `json:"began"`
	Stage string    `json:"stage"` // the last one is "done"
	Ended time.Time `json:"ended,omitzero"`
	Waits []string  // the nodes that have not completed the stage
}

// NodeKeys is the state of the cluster's secrets on one node.
type NodeKeys struct {
	Node      string    // the node's name
	Authority string    // the fingerprint of the authority that signed its certificate
	Expires   time.Time // when its certificate expires
	Signs     bool      // it has the authority's key
	// Waits has the kinds of the rotations whose present stage the node has not completed.
	Waits []string
}

// Token is one join token in the answer of /ddocker/tokens. ID is a prefix of its secret's
// hash.
type Token struct {
	ID, By  string
	Expires time.Time
	Uses    int // left
}

// NewToken is a join token that was just made. Only here is its secret shown.
type NewToken struct {
	Expires   time.Time
	ID, Token string
	Uses      int
}
