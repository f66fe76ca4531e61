package ledger

import "encoding/json"

// Define takes the name of a network or volume before the engine of Home creates it. If the name
// is taken, it is refused with the code Conflict.
type Define struct {
	Kind  Kind            `json:"kind"`
	Name  string          `json:"name"`
	Owner string          `json:"owner,omitempty"`
	Home  string          `json:"home"` // node ID
	Spec  json.RawMessage `json:"spec"` // the body of Docker's create request
	// Subnets gives a network a Span: see AnySubnet. Without them, Confined says why.
	Subnets  []Subnet    `json:"subnets,omitempty"`
	Confined Confinement `json:"confined,omitempty"`
}

// Made records that a node's engine has the object, with the engine's ID for it.
type Made struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	Node string `json:"node"`
	ID   string `json:"id"`
	// Found says that the node found the object there and did not create it.
	Found bool `json:"found,omitempty"`
	Block int  `json:"block,omitempty"` // see Instance
}

// Unmade records that a node's engine no longer has the object. An object without users is deleted
// when its home has lost it and no other engine has it.
type Unmade struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	Node string `json:"node"`
	ID   string `json:"id"`
}

// Undefine deletes an object. Nodes that still have an instance and are not in Done remove it when
// they reconcile.
type Undefine struct {
	Kind Kind     `json:"kind"`
	Name string   `json:"name"`
	ID   string   `json:"id"`             // the object's ID, so that a newer object with the same name is not deleted
	Done []string `json:"done,omitempty"` // nodes whose engines no longer have it
	// Index is that of the object, unless it is 0. All volumes of one name have the same ID.
	Index uint64 `json:"index,omitempty"`
	// Missing says that its home has lacked the volume already, or that another user removes it, so that its backup stays.
	Missing bool `json:"missing,omitempty"`
}

// Attach records that a placement's container was connected to a network or disconnected from it.
type Attach struct {
	Placement string `json:"placement"`
	Network   string `json:"network"` // name of the network
	Detach    bool   `json:"detach,omitempty"`
	// Endpoint gives the container addresses, if the network has a Span. Without it, the engine has given them.
	Endpoint *Endpoint `json:"endpoint,omitempty"`
}

// Move moves placements from one node to another: to the first candidate that has capacity for all of
// them and for Beside. Their containers must never have run. Networks and volumes that only they
// use move with them.
type Move struct {
	Placements []string `json:"placements"`
	// Beside is a reservation that will follow to the same node.
	Beside     *Reserve `json:"beside,omitempty"`
	Candidates []string `json:"candidates"`
	// Follow are the volumes with files that move with the placements.
	Follow []string `json:"follow,omitempty"`
}
