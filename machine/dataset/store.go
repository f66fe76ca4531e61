package dataset

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"time"

	"ddocker/internal/crash"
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

// Config configures a Store. Crash may be nil.
type Config struct {
	// Self is this node's ID. Name is its name, for errors.
	Self, Name string
	Disks      files.Disks
	Room       *disk.Room
	// Peer returns the way to the [Store.Handler] of another node.
	Peer   func(node string) http.RoundTripper
	Crash  crash.Point
	Logger *slog.Logger
}

// Version identifies a version. Versions with the same name share unchanged files.
type Version struct {
	ID      string                  `json:"id"` // letters, digits and dashes
	Name    string                  `json:"name"`
	Content protocol.DatasetContent `json:"content"`
}

// Copy is a whole version on this host.
type Copy struct {
	Version
	Arrived, Verified time.Time
	// IsDamaged is the result of the latest check.
	IsDamaged bool
}

// Store has the datasets of one host. It is safe for concurrent use.
type Store struct{ cfg Config }

// New returns a store. It does nothing until it is called.
func New(cfg Config) *Store { return &Store{cfg: cfg} }

// Root returns the directory of all datasets, which only root can enter. The store leaves its subdirectory "mounts" alone.
func (s *Store) Root(ctx context.Context) (string, error) { return "", errors.ErrUnsupported }

// Dir returns the directory with a version's files. It exists only while the copy is whole.
func (s *Store) Dir(ctx context.Context, id string) (string, error) { return "", errors.ErrUnsupported }

// List returns the copies on this host.
func (s *Store) List(ctx context.Context) ([]Copy, error) { return nil, errors.ErrUnsupported }

// Check returns [ErrMissing] or [ErrDamaged] unless a container may start on the copy. It is quick enough for every start.
func (s *Store) Check(ctx context.Context, v Version) error { return errors.ErrUnsupported }

// Verify is Check, but reads all content.
func (s *Store) Verify(ctx context.Context, v Version) error { return errors.ErrUnsupported }

// Remove deletes a copy, whole or not. It is no error if there is none.
func (s *Store) Remove(ctx context.Context, id string) error { return errors.ErrUnsupported }

// Sweep deletes the drafts and partial copies that nobody has worked on for a time.
func (s *Store) Sweep(ctx context.Context, idle time.Duration) error { return errors.ErrUnsupported }

// Usage returns the bytes that each dataset takes on this host, by name. Shared files count once.
func (s *Store) Usage(ctx context.Context) (map[string]int64, error) {
	return nil, errors.ErrUnsupported
}

// Read returns a file or directory of a version on any node as a tar archive, with the names that Docker's archives have.
func (s *Store) Read(ctx context.Context, node string, v Version, path string) (io.ReadCloser, error) {
	return nil, errors.ErrUnsupported
}

// Fetch is a request to copy a version to this host.
type Fetch struct {
	Version
	// From are the live nodes that have a whole copy, sorted.
	From    []string
	Purpose disk.Purpose
	// Report is called with the bytes of the version that this host has so far.
	Report func(done int64)
}

// Fetch returns when this host has a whole, checked and durable copy. It resumes an interrupted copy, and repairs a damaged one.
// It fails with [ErrNoSpace] before it copies anything if the disk is too small.
func (s *Store) Fetch(ctx context.Context, f Fetch) error { return errors.ErrUnsupported }

// Handler serves the paths below /rpc/dataset/. Only nodes of the cluster may reach it.
func (s *Store) Handler() http.Handler { return http.NotFoundHandler() }

// Draft is a version that is being made, either by one Receive or from archives.
type Draft struct{}

// OpenDraft returns the draft of a dataset with what an interrupted try with the same key has left, or [ErrBusy].
func (s *Store) OpenDraft(ctx context.Context, name, key string) (*Draft, error) {
	return nil, errors.ErrUnsupported
}

// WriteKnown lists the files that a sender need not send: see [filestream.Send].
func (d *Draft) WriteKnown(ctx context.Context, w io.Writer) error { return errors.ErrUnsupported }

// Receive makes the draft equal to the directory that [filestream.Send] has read.
func (d *Draft) Receive(ctx context.Context, stream io.Reader) error { return errors.ErrUnsupported }

// AddArchive adds one of Docker's archives to the root of the draft, or to a new directory below it. If the first member is a directory,
// its contents are added. Links must stay inside the archive.
func (d *Draft) AddArchive(ctx context.Context, below string, archive io.Reader) error {
	return errors.ErrUnsupported
}

// Commit makes the draft a durable version.
func (d *Draft) Commit(ctx context.Context, id string) (Version, error) {
	return Version{}, errors.ErrUnsupported
}

// Discard deletes the draft's files.
func (d *Draft) Discard(ctx context.Context) error { return errors.ErrUnsupported }

// Close releases the draft. Its files stay for the next try, unless the disk was too small.
func (d *Draft) Close() {}

// CheckSpace returns [ErrNoSpace] unless a new version of this size may fit, beside the files that it can share.
func (d *Draft) CheckSpace(ctx context.Context, size disk.Mark) error { return errors.ErrUnsupported }
