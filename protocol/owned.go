package protocol

// Things is the answer of the routes about owners.
type Things struct {
	Things   []Thing
	Warnings []string `json:",omitzero"`
}

// Thing is a container, volume, network, image or dataset in the answers about owners.
type Thing struct {
	Kind       string
	Name, Host string
	// Ref stands for it in Docker's routes: a container's ID, or the name.
	Ref string
	// Identity tells a volume or network from all others that have or get its name.
	Identity string `json:",omitempty"`
	// Owner is the one before the request. Called is what the present owner calls a volume or dataset, if not Name.
	Owner, Called string
	Waits         bool // it waits in the queue
	Shared        bool // additional_options give it to the containers of all users
	Lost          bool // a removal only gives it up
	Backup        bool `json:",omitempty"` // it has a copy, which a removal may leave
}

// QueryOwner and QueryIdentity make a DELETE fail unless its subject has that owner and that [Thing.Identity]. Such a request
// gives nothing up on a host that is down.
const (
	QueryOwner    = "expect-owner"
	QueryIdentity = "expect-identity"
)
