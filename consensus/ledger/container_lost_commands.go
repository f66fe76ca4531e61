package ledger

// Storage identifies the data with which a node's engine runs. A field is empty if it is not known.
type Storage struct {
	// Root changes with the engine's data directory, which has its containers, networks and volumes.
	Root string `json:"root,omitempty"`
	// Store is the storage driver. An engine shows only the containers and images of its present one.
	Store string `json:"store,omitempty"`
	// Run changes when the engine is started again.
	Run string `json:"run,omitempty"`
}

// OtherRoot reports whether the two are known to be different data directories.
func (s Storage) OtherRoot(t Storage) bool { return s.Root != "" && t.Root != "" && s.Root != t.Root }

// SameRoot reports whether the two are known to be the same data directory.
func (s Storage) SameRoot(t Storage) bool { return s.Root != "" && s.Root == t.Root }

// Miss records what a node's engine lacks although it is not known to have been removed. The ledger
// frees what these things held and remembers them, so that the node can [Adopt] them when they come
// back. Only the node itself sends it.
type Miss struct {
	Node string `json:"node"`
	// Was must be the node's storage in the ledger, or the command is refused. Now replaces it.
	Was Storage `json:"was"`
	Now Storage `json:"now"`

	Containers []ContainerRef `json:"containers,omitempty"`
	Objects    []ObjectRef    `json:"objects,omitempty"`
	// Removed are lost objects that are known to have been removed from their engine.
	Removed []LostRef `json:"removed,omitempty"`
}

// ContainerRef names a placement and its container, which is empty if none is confirmed.
type ContainerRef struct {
	Placement string `json:"placement"`
	Container string `json:"container,omitempty"`
}

// ObjectRef names a network or volume, with the engine's ID of one instance.
type ObjectRef struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	ID   string `json:"id"`
}

// LostRef names one [LostObject].
type LostRef struct {
	ObjectRef
	Host string `json:"host"`
	Root string `json:"root,omitempty"`
}

// Adopt makes lost networks, volumes and containers the cluster's again, with their owners, because
// the node's engine has them. It skips what cannot be adopted now. Only the node itself sends it.
type Adopt struct {
	Node       string     `json:"node"`
	Objects    []LostRef  `json:"objects,omitempty"`
	Containers []Returned `json:"containers,omitempty"`
	// Copies are stages of backups that the node has: see [Ledger.StrayCopies].
	Copies []string `json:"copies,omitempty"`
}

// Returned is the container of a lost placement, as an engine has it.
type Returned struct {
	ContainerRef
	Name    string `json:"name"`
	Running bool   `json:"running,omitempty"`
	Fresh   bool   `json:"fresh,omitempty"` // it has never run, or not since its dispatch
}

// SettleLostImages says why images have left a node's engine, up to a log index. Only the node
// itself sends it.
type SettleLostImages struct {
	Node string `json:"node"`
	UpTo uint64 `json:"upTo"`
	// Removed says that the engine has run all the time, so they were removed from it. Otherwise
	// they may come back.
	Removed bool `json:"removed,omitempty"`
}

// ForgetVolume gives up a lost volume, which frees its name. If the volume comes back while the name
// is free, it is its owner's again.
type ForgetVolume struct {
	Name  string `json:"name"`
	Owner string `json:"owner,omitempty"` // a volume of another owner stays
	// Present gives up a volume that is not lost: its machine is silent, or only displaced containers mount it. It stays, as
	// NAME-on-HOST.
	Present bool `json:"present,omitempty"`
}
