package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/internal/crash"
	"ddocker/internal/durable"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

// A placeholder is a volume whose directory is a dangling link, so that the engine itself starts no container with it. What
// belongs to it lies beside that link, under the link's name with one of these suffixes, and goes with the engine's volume.
const (
	suffixAway     = engine.AwaySuffix // the link's target
	suffixLent     = ".lent-"          // and a time: the empty directory of a loan, to which suffixAway leads meanwhile
	suffixKept     = ".kept-"          // and a time: files that a container may have written, and that are not the volume's
	suffixSealed   = ".sealed-"        // and the ID of a transfer: the files that are leaving
	suffixGone     = ".gone-"          // and that ID: files that are being deleted
	suffixMoved    = ".moved-here"     // an empty file, once the cluster has brought files here
	suffixArriving = ".arriving"       // files that are being copied from a stage on another file system
)

// volumeDir is the path at which an engine expects the files of a volume.
type volumeDir string

// isPlaceholder is also true if a crash has left sealed files without the link. The engine starts nothing then either.
func (d volumeDir) isPlaceholder() bool {
	target, err := os.Readlink(string(d))
	if d != "" && errors.Is(err, fs.ErrNotExist) {
		transfers, _ := d.numbers(suffixSealed) // an admin may have moved the directory away
		return len(transfers) > 0
	}
	return err == nil && target == filepath.Base(string(d))+suffixAway
}

func (d volumeDir) parent() string { return filepath.Dir(string(d)) }

func (d volumeDir) beside(suffix string, number uint64) string {
	return string(d) + suffix + strconv.FormatUint(number, 10)
}

// fuse returns the path of a link through which a loan leads. It is in the directory that an engine empties when it starts, just
// before it applies restart policies. So those never find a lent directory, not even after a power failure.
func (d volumeDir) fuse(loan uint64) string {
	return filepath.Join(d.parent(), "../../tmp", strconv.FormatUint(loan, 10)+suffixAway)
}

// numbers returns the numbers of the directories beside d that have the suffix, in rising order.
func (d volumeDir) numbers(suffix string) (numbers []uint64, err error) {
	entries, err := os.ReadDir(d.parent())
	for _, e := range entries {
		if rest, ok := strings.CutPrefix(e.Name(), filepath.Base(string(d))+suffix); ok {
			if number, err := strconv.ParseUint(rest, 10, 64); err == nil {
				numbers = append(numbers, number)
			}
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// link makes the link unless the path is taken, and returns when the names in the parent are on the disk.
func (d volumeDir) link() error {
	if err := os.Symlink(filepath.Base(string(d))+suffixAway, string(d)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return durable.Sync(d.parent())
}

// replaceBy puts a directory in the place of a placeholder's link.
func (d volumeDir) replaceBy(dir string) error {
	if err := removeIfThere(string(d)); err != nil {
		return err
	}
	if err := os.Rename(dir, string(d)); err != nil {
		return errors.Join(err, d.link())
	}
	return errors.Join(durable.Sync(d.parent()), durable.Sync(filepath.Dir(dir)))
}

func removeIfThere(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// IsPlaceholder reports whether this host has a volume of that name on which no container can start. Its files may be sealed.
func (s *Store) IsPlaceholder(ctx context.Context, name string) (bool, error) {
	dir, err := s.cfg.Disks.VolumeDir(ctx, name)
	return volumeDir(dir).isPlaceholder(), err
}

// MakePlaceholder makes an empty volume of this host a placeholder, unless it is one. It returns [ErrHasFiles] for a volume
// with files, and [ErrInUse] while a container runs on it.
func (s *Store) MakePlaceholder(ctx context.Context, name string) error {
	if is, err := s.IsPlaceholder(ctx, name); is || err != nil {
		return err
	}
	return s.changeVolume(ctx, name, func(v engine.Volume) error { return s.makePlaceholder(name, v) })
}

func (s *Store) makePlaceholder(name string, v engine.Volume) error {
	dir := volumeDir(v.Dir)
	if !dir.isPlaceholder() {
		if err := s.checkIdle(name, v.Users); err != nil {
			return err
		}
		if err := unix.Rmdir(v.Dir); errors.Is(err, fs.ErrExist) || err == unix.ENOTDIR { // the latter for an admin's link
			return s.volumeError(name, ErrHasFiles)
		} else if err != nil && err != unix.ENOENT {
			return err
		}
	}
	return dir.link()
}

func (s *Store) volumeError(name string, kind error) error {
	return fmt.Errorf("volume %s on %s: %w", name, s.cfg.Name, kind)
}

func (s *Store) checkIdle(name string, users []engine.VolumeUser) error {
	if slices.ContainsFunc(users, func(u engine.VolumeUser) bool { return u.Running }) {
		return s.volumeError(name, ErrInUse)
	}
	return nil
}

// hold counts the calls that keep a volume as it is.
type hold struct {
	count int
	lent  volumeDir     // empty unless the volume is a placeholder
	over  chan struct{} // closed when the count is back at zero
}

func volumeTurn(name string) string { return "volume " + name } // no stage has such a name

// awaitVolume returns when nothing holds a volume, and keeps it so until done is called.
func (s *Store) awaitVolume(ctx context.Context, name string) (done func(), err error) {
	for {
		if done, err = s.turns.Lock(ctx, volumeTurn(name)); err != nil {
			return nil, err
		}
		h := s.holdOf(name)
		if h == nil {
			return done, nil
		}
		done()
		select {
		case <-h.over:
		case <-ctx.Done():
			return nil, s.volumeError(name, ErrInUse)
		}
	}
}

func (s *Store) holdOf(name string) *hold {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holds[name]
}

// changeVolume calls change while nothing holds the volume, and nothing is lent to it.
func (s *Store) changeVolume(ctx context.Context, name string, change func(engine.Volume) error) error {
	done, err := s.awaitVolume(ctx, name)
	if err != nil {
		return err
	}
	defer done()
	v, err := s.cfg.Disks.Volume(ctx, name)
	if err == nil {
		err = s.endLoan(ctx, name, volumeDir(v.Dir)) // of an earlier life of the agent
	}
	if err == nil {
		err = change(v)
	}
	return s.classify(err)
}

// HoldVolumes keeps the files of volumes on this host until done is called, or returns [ErrPlaceholder]. Volumes that are
// missing are no error. The caller must not wait for a transfer meanwhile.
func (s *Store) HoldVolumes(ctx context.Context, names []string) (done func(), err error) {
	return s.holdAll(ctx, names, false)
}

// Lend is like [Store.HoldVolumes], but the placeholders among the volumes are empty directories until done is called. Then
// the engine can create a container with them, or copy the container's other files. What it writes to them is deleted.
// "NAME/PATH" in place of a name also makes that directory, for a mount with a subpath.
func (s *Store) Lend(ctx context.Context, names []string) (done func(), err error) {
	return s.holdAll(ctx, names, true)
}

func (s *Store) holdAll(ctx context.Context, names []string, lend bool) (done func(), err error) {
	var held []string
	done = func() {
		for _, name := range held {
			s.release(context.WithoutCancel(ctx), name)
		}
		held = nil
	}
	for _, name := range names {
		name, subpath, _ := strings.Cut(name, "/")
		if err := s.holdOne(ctx, name, subpath, lend); err != nil {
			done()
			return nil, s.classify(err)
		}
		held = append(held, name)
	}
	return done, nil
}

// holdOne changes a hold only in the volume's turn, like release.
func (s *Store) holdOne(ctx context.Context, name, subpath string, lend bool) error {
	done, err := s.turns.Lock(ctx, volumeTurn(name))
	if err != nil {
		return err
	}
	defer done()
	path, err := s.cfg.Disks.VolumeDir(ctx, name)
	if err != nil {
		return err
	}
	dir, h := volumeDir(path), s.holdOf(name)
	if h == nil {
		h = &hold{over: make(chan struct{})}
	}
	if dir.isPlaceholder() && !lend {
		return s.volumeError(name, ErrPlaceholder)
	} else if dir.isPlaceholder() && (h.lent == "" || !exists(path+"/.")) { // a restart of the engine has cut the loan
		if err := s.beginLoan(ctx, name, dir); err != nil {
			return err
		}
		h.lent = dir
	}
	if h.lent != "" && subpath != "" {
		if root, err := os.OpenRoot(path); err == nil {
			root.MkdirAll(subpath, 0o755) // the engine refuses the mount if this fails
			root.Close()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	h.count++
	s.holds[name] = h
	return nil
}

func (s *Store) release(ctx context.Context, name string) {
	done, _ := s.turns.Lock(ctx, volumeTurn(name)) // ctx never ends
	defer done()
	h := s.holdOf(name)
	if h.count--; h.count > 0 {
		return
	}
	if h.lent != "" {
		if err := s.endLoan(ctx, name, h.lent); err != nil {
			s.cfg.Logger.Warn("a volume's temporary directory is not removed yet", "volume", name, "err", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.holds, name)
	close(h.over)
}

func (s *Store) beginLoan(ctx context.Context, name string, dir volumeDir) error {
	if err := errors.Join(s.endLoan(ctx, name, dir), dir.link()); err != nil {
		return err
	}
	loan := uint64(time.Now().UnixNano())
	lent, way := dir.beside(suffixLent, loan), dir.fuse(loan)
	if err := os.Mkdir(lent, 0o755); err != nil {
		return err
	}
	if os.Symlink(lent, way) != nil { // an engine with DOCKER_TMPDIR has no such directory
		way = filepath.Base(lent)
	}
	if err := os.Symlink(way, string(dir)+suffixAway); err != nil {
		return err
	}
	s.cfg.Crash.At(crash.LendBegun)
	return nil
}

// endLoan makes the link dangle again. It deletes the lent directory, unless plain docker has started a container on it.
func (s *Store) endLoan(ctx context.Context, name string, dir volumeDir) error {
	loans, err := dir.numbers(suffixLent)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(loans) == 0 {
		return nil
	}
	if err := errors.Join(err, removeIfThere(string(dir)+suffixAway), durable.Sync(dir.parent())); err != nil {
		return err
	}
	for _, loan := range loans {
		os.Remove(dir.fuse(loan)) // nothing leads to it any more
	}
	s.cfg.Crash.At(crash.LendEnded)
	users, err := s.inspectUsers(ctx, name)
	for i := 0; i < len(loans) && err == nil; i++ {
		lent, kept := dir.beside(suffixLent, loans[i]), dir.beside(suffixKept, loans[i])
		ran := func(in inspection) bool {
			started, _ := time.Parse(time.RFC3339Nano, in.State.StartedAt) // zero if it has never run
			return in.State.Running || started.After(time.Unix(0, int64(loans[i])))
		}
		if slices.ContainsFunc(users, ran) {
			s.cfg.Logger.Error("a container was started outside the cluster while its volume was on another host: its writes are kept apart", "volume", name, "directory", kept)
			err = os.Rename(lent, kept)
		} else {
			err = tree.Remove(ctx, lent)
		}
	}
	return err
}

// inspectUsers inspects the containers of a volume. Unlike a list, an inspection waits for a start or a cp that is under way.
func (s *Store) inspectUsers(ctx context.Context, name string) (users []inspection, err error) {
	v, err := s.cfg.Disks.Volume(ctx, name)
	if err != nil {
		return nil, err
	}
	for _, u := range v.Users {
		if u.IsArchived {
			continue
		}
		if in, _, err := s.inspect(ctx, u.ID); err == nil {
			users = append(users, in)
		} else if !engine.IsNotFound(err) {
			return nil, err
		}
	}
	return users, nil
}
