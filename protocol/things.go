package protocol

// Things is the answer of the routes about owners.
type Things struct {
	Things   []Thing
	Warnings []string `json:",omitzero"` // of a chown
}

// Thing is a container, volume, network or image in the answers about owners.
type Thing struct {
	Kind       string
	Name, Host string
	// Ref stands for it in Docker's routes: a container's ID, or the name.
	Ref string
	// Owner is the one before the request. Called is what the present owner calls a volume, if not Name.
	Owner, Called string
	Waits         bool // it stands in line
	Shared        bool // additional_options give it to the containers of all users
	Lost          bool // a removal only gives it up
	Backup        bool `json:",omitempty"` // it has a copy, which a removal may leave
}
