package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"ddocker/internal/crash"
	"ddocker/internal/keyed"
	"ddocker/machine/disk"
	"ddocker/machine/files"
)

// The directories of an archive. Scratch has what is being written or removed.
const (
	dirMembers = "members"
	dirScratch = "scratch"
	dirCode    = "code"
)

// Config connects an Archive to its host. Crash may be nil.
type Config struct {
	// Host is the host's name, for errors.
	Host string
	// Dir returns the archive's directory, or the last known one. It fails only if the host has never had any.
	Dir func(context.Context) (string, error)
	// Disks has the files of the engine's own containers.
	Disks files.Disks
	// EmptyImage returns the ID of a new image that the cluster hides, and removes once it is unused.
	EmptyImage func(context.Context) (string, error)
	// Claim is that of the host's [disk.Room].
	Claim func(disk.Purpose) *disk.Claim
	// MakeRoomFor is that of the engine. A stand-in and its image need the room before their request reaches the engine.
	MakeRoomFor func(*http.Request)
	// RestoreImage makes the engine have a member's image, and returns its reference.
	RestoreImage func(ctx context.Context, code, imageID string) (ref string, err error)
	// CheckCode reads archived code. Like that of RestoreImage, the error may wrap a [CodeError].
	CheckCode func(ctx context.Context, code string) error
	// Recall returns what the cluster knows of a member whose records are unreadable, or nil.
	Recall func(id string) *Remembered
	Crash  crash.Point
	Logger *slog.Logger
}

// Archive has the archived members of one host. Its methods may be called at the same time.
type Archive struct {
	cfg    Config
	engine http.RoundTripper
	turns  keyed.Locks // by member, and by the constants below
	events journal
	// isGuarded says that no container was removed since [Archive.RenewGuards] has looked.
	isGuarded  atomic.Bool
	guardImage string // belongs to turnOfGuards
	scrubber   scrubber

	mu       sync.Mutex // guards what follows
	dir      string     // "" until it is known
	opened   fs.FileInfo
	index    index
	users    map[string]int          // how many requests use a container of the engine, by its ID
	leaving  map[string]bool         // the containers that are being archived, and that no request has used since
	standIns map[string]bool         // the names of those in use
	damage   map[string]*damageError // by member
	garbage  uint64                  // see [Archive.Garbage]
}

const (
	turnOfIndex  = "index"  // held while the index is read from the disk
	turnOfGuards = "guards" // held while a guard is created
	turnOfScrub  = "scrub"
)

// New returns an archive that passes all other requests to the engine.
func New(cfg Config, engine http.RoundTripper) *Archive {
	return &Archive{
		cfg: cfg, engine: engine, index: newIndex(), damage: map[string]*damageError{},
		users: map[string]int{}, leaving: map[string]bool{}, standIns: map[string]bool{},
	}
}

// Has reports whether the container with this whole ID is archived. A nil Archive is empty.
func (a *Archive) Has(id string) bool {
	if a == nil {
		return false
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	_, has := a.index.members[id]
	return has
}

// IDs returns the IDs of all members, in any order. It follows the engine to another directory or disk.
func (a *Archive) IDs(ctx context.Context) ([]string, error) {
	if a == nil {
		return nil, nil
	}
	if err := a.locate(ctx); err != nil {
		return nil, err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.index.members)), nil
}

// FindByName returns the sorted IDs of the members whose names match. It reads no record, so it may miss some until the first
// [Archive.Sweep].
func (a *Archive) FindByName(matches func(id, name string) bool) (ids []string) {
	if a == nil {
		return nil
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	for id, e := range a.index.members {
		if e != nil && matches(id, e.name) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// open finds the members, unless that has been done.
func (a *Archive) open(ctx context.Context) error {
	if a.path() != "" {
		return nil
	}
	return a.locate(ctx)
}

// locate reads the names of the members if their directory is another one than before.
func (a *Archive) locate(ctx context.Context) error {
	dir, err := a.cfg.Dir(ctx)
	if err != nil {
		return ctx.Err() // this host cannot have archived anything
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	members := filepath.Join(dir, dirMembers)
	found, err := os.Stat(members)
	if errors.Is(err, fs.ErrNotExist) {
		a.dir, a.opened, a.index = dir, nil, newIndex()
		return nil
	}
	if err == nil && dir == a.dir && os.SameFile(found, a.opened) {
		return nil
	}

	entries, err := os.ReadDir(members)
	if err != nil {
		return fmt.Errorf("read the archived members of host %s: %w", a.cfg.Host, err)
	}
	a.dir, a.opened, a.index = dir, found, newIndex()
	for _, e := range entries {
		if wholeID.MatchString(e.Name()) {
			a.index.addUnread(e.Name())
		}
	}
	return nil
}

// path returns a path in the archive.
func (a *Archive) path(elements ...string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return filepath.Join(a.dir, filepath.Join(elements...))
}

// use keeps a container in the engine until done is called. It reports whether the container is archived already.
func (a *Archive) use(id string) (done func(), isArchived bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, has := a.index.members[id]; has {
		return func() {}, true
	}

	a.users[id]++
	delete(a.leaving, id)
	return sync.OnceFunc(func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.users[id]--; a.users[id] == 0 {
			delete(a.users, id)
		}
	}), false
}
