package dataset

import (
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"

	"ddocker/internal/keyed"
	"ddocker/machine/disk"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// The errors that callers tell apart.
var (
	ErrMissing = errors.New("there is no copy of the dataset")
	ErrDamaged = errors.New("the copy is damaged")
	ErrNoSpace = errors.New("not enough disk space")
	ErrBusy    = errors.New("another upload of the dataset is under way")
)

// Config configures a Store.
type Config struct {
	// Self is this node's ID. Name is its name, for errors.
	Self, Name string
	Disks      files.Disks
	Room       *disk.Room
	// Peer returns the way to the [Store.Handler] of another node.
	Peer   func(node string) http.RoundTripper
	Logger *slog.Logger
}

// Version identifies a version. Versions with the same name share unchanged files.
type Version struct {
	ID      string                  `json:"id"` // letters, digits and dashes
	Name    string                  `json:"name"`
	Content protocol.DatasetContent `json:"content"`
}

// Store has the datasets of one host. It is safe for concurrent use.
type Store struct {
	cfg     Config
	watches watches
	catalog catalog
	lists   atomic.Uint32 // counts the lists, which take turns at reading copies again
	// writing is by a version's ID or a draft's key. The others are by a dataset's name. They are taken in this order.
	fetching, writing, checking keyed.Locks

	mu       sync.Mutex           // guards the rest
	building map[slot]string      // the dataset's name for each open builder
	arrivals map[string]*arrival  // by version
	rosters  map[string][]*source // by version, in the order of joining
}

// New returns a store. It does nothing until it is called.
func New(cfg Config) *Store {
	return &Store{
		cfg: cfg, catalog: catalog{copies: map[slot]Copy{}},
		building: map[slot]string{}, arrivals: map[string]*arrival{}, rosters: map[string][]*source{},
	}
}
