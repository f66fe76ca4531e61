package dataset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"golang.org/x/sys/unix"
)

const (
	dirRoot     = "ddocker-datasets"
	dirVersions = "versions"
	dirPartial  = "partial"
	dirDrafts   = "drafts"
)

var (
	validID         = regexp.MustCompile(`^[\w-]{1,200}$`)
	errRemoteEngine = errors.New("its Docker Engine is not reached through a unix socket, and may be on another machine")
)

// Root returns the directory of all datasets, which only root can enter. It exists once a version has begun to arrive.
// The store leaves its subdirectory "mounts" alone.
func (s *Store) Root(ctx context.Context) (string, error) {
	data, err := s.cfg.Room.DataDir(ctx)
	if data == "" {
		return "", s.refuseStorage(cmp.Or(err, errRemoteEngine))
	}
	return filepath.Join(data, dirRoot), nil
}

func (s *Store) refuseStorage(why error) error {
	return fmt.Errorf("host %s cannot store datasets: %w", s.cfg.Name, why)
}

// Dir returns the directory with a version's files. The path resolves only while the copy is whole, but a mount of it
// stays valid through damage and repair.
func (s *Store) Dir(ctx context.Context, id string) (string, error) {
	at, err := s.locate(ctx, dirVersions, id)
	if err != nil {
		return "", err
	}
	return slot(at.whole()).files(), nil
}

// slot is the directory of a version, a partial copy or a draft.
type slot string

func (at slot) files() string    { return string(at) + "/files" }
func (at slot) manifest() string { return string(at) + "/manifest" }
func (at slot) record() string   { return string(at) + "/version.json" }
func (at slot) stamp() string    { return string(at) + "/stamp" }
func (at slot) whole() string    { return string(at) + "/whole" }
func (at slot) key() string      { return filepath.Base(string(at)) }
func (at slot) root() string     { return filepath.Dir(filepath.Dir(string(at))) }
func (at slot) remove() error    { return os.RemoveAll(string(at)) }

// beside returns another slot of the same store.
func (at slot) beside(area, key string) slot { return slot(filepath.Join(at.root(), area, key)) }

func (at slot) touch() error {
	return cmp.Or(os.WriteFile(at.stamp(), nil, 0o600), os.Chtimes(at.stamp(), time.Time{}, time.Now()))
}

func (at slot) touched() time.Time {
	info, err := os.Stat(at.stamp())
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// exists is false only if the file is known to be missing.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func (s *Store) locate(ctx context.Context, area, key string) (slot, error) {
	if !validID.MatchString(key) {
		return "", fmt.Errorf("invalid ID of a dataset: %.200q", key)
	}
	root, err := s.Root(ctx)
	return slot(filepath.Join(root, area, key)), err
}

// listSlots returns nothing on a host that cannot store datasets.
func (s *Store) listSlots(ctx context.Context, area string) (slots []slot, err error) {
	root, err := s.Root(ctx)
	if errors.Is(err, errRemoteEngine) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(filepath.Join(root, area))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	for _, entry := range entries {
		if entry.IsDir() && validID.MatchString(entry.Name()) {
			slots = append(slots, slot(filepath.Join(root, area, entry.Name())))
		}
	}
	return slots, err
}

// makeSlot makes what is missing of a slot, and of the store.
func (s *Store) makeSlot(ctx context.Context, at slot) error {
	root := at.root()
	if !exists(filepath.Dir(root)) {
		if _, err := s.cfg.Disks.Storage(ctx); err != nil { // it knows the reason
			return s.refuseStorage(err)
		}
	}
	if err := makeRoot(root); err != nil {
		return s.refuseStorage(err)
	}
	for _, dir := range []string{filepath.Join(root, dirVersions), filepath.Dir(string(at)), string(at), at.files()} {
		if err := makeDir(dir, dirMode); err != nil {
			return err
		}
	}
	return at.touch()
}

func makeRoot(root string) error {
	var data unix.Stat_t
	if err := cmp.Or(makeDir(root, 0o710), unix.Stat(filepath.Dir(root), &data)); err != nil {
		return err
	}
	// With userns-remap, the runtime reaches the source of a mount as the owner or the group of the data directory.
	os.Chown(root, int(data.Uid), int(data.Gid))
	return nil
}

func makeDir(path string, mode fs.FileMode) error {
	if err := os.Mkdir(path, mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.Chmod(path, mode)
}
