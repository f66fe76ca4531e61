package ledger

import "time"

// Limits of a node's labels.
const (
	MaxLabels = 64
	maxLabel  = 256 // bytes of a key, and of a value
)

// LeaveSuffix follows the user's name in the Drained field of a node that is drained because it leaves.
const LeaveSuffix = ", to leave"

// Drain makes a node unschedulable, or schedulable again. Existing containers stay, unless Move is set.
type Drain struct {
	Node string `json:"node"`
	// By is the name of the user who drains it.
	By string `json:"by,omitempty"`
	// Reason replaces [Node.DrainReason], unless it is nil.
	Reason *string `json:"reason,omitempty"`
	// Open makes the node schedulable again.
	Open bool `json:"open,omitempty"`
	// Move begins an [Evacuation], or its next round. Stay ends it, as Open does. Without them it goes on as it is.
	Move *Deadline `json:"move,omitempty"`
	Stay bool      `json:"stay,omitempty"`
	// Archived goes with Move, and sets [Evacuation.Archived] until the evacuation ends.
	Archived bool `json:"archived,omitempty"`
}

// LabelNode sets labels of a node, which can have at most 64. A label with an empty value is
// removed.
type LabelNode struct {
	Node   string            `json:"node"`
	Labels map[string]string `json:"labels"`
}

// Token permits machines to join the cluster until it expires or has no uses left.
type Token struct {
	Hash    string    `json:"hash"` // of the secret, which is never in the log
	Expires time.Time `json:"expires"`
	Uses    int       `json:"uses"` // how many are left
	// By is the name of the user who made it.
	By string `json:"by,omitempty"`
}

// UseToken spends one use of a token.
type UseToken struct {
	Hash string `json:"hash"`
}

// Revoke deletes a token. It is no error if the token does not exist.
type Revoke struct {
	Hash string `json:"hash"`
}
