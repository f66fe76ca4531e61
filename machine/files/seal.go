package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/internal/crash"
	"ddocker/internal/durable"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

// A volume has its files in at most one place on a host: live, where its containers find them, or sealed, beside a placeholder.

// sealed returns the transfer for which the files are sealed, or 0.
func (d volumeDir) sealed() (transfer uint64, err error) {
	transfers, err := d.numbers(suffixSealed)
	if len(transfers) == 0 {
		return 0, err
	}
	return slices.Max(transfers), err
}

// hasMounts reports whether the directory is an admin's link to another disk, is a mount point, or has one.
func (d volumeDir) hasMounts() bool {
	if _, err := os.Readlink(string(d)); err == nil {
		return !d.isPlaceholder()
	}
	table, _ := os.ReadFile("/proc/self/mountinfo")
	escaped := strings.ReplaceAll(string(d), " ", `\040`)
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 4 && (fields[4] == escaped || isBelow(fields[4], escaped)) {
			return true
		}
	}
	return false
}

// Seal puts a placeholder in the place of a volume's files, which only a [Pull] for this transfer can reach from then on. It
// returns when that is on the disk, and no container uses them. After an error they may be sealed, but not after [ErrInUse].
func (s *Store) Seal(ctx context.Context, name string, transfer uint64) error {
	return s.changeVolume(ctx, name, func(v engine.Volume) error { return s.seal(ctx, name, v, transfer) })
}

func (s *Store) seal(ctx context.Context, name string, v engine.Volume, transfer uint64) error {
	dir := volumeDir(v.Dir)
	earlier, err := dir.sealed()
	from, to := v.Dir, dir.beside(suffixSealed, transfer)
	switch {
	case err != nil:
		return err
	case dir.isPlaceholder() && earlier == 0:
		return s.volumeError(name, ErrPlaceholder)
	case dir.isPlaceholder():
		from = dir.beside(suffixSealed, earlier)
	case dir.hasMounts():
		return s.volumeError(name, ErrMounted)
	default:
		err = s.checkIdle(name, v.Users)
	}
	if err == nil && from != to {
		err = os.Rename(from, to)
	}
	if err != nil {
		return err
	}
	if err := s.reach(ctx, crash.TransferSealing); err != nil {
		return err
	}
	if err := dir.link(); err != nil {
		return err
	}
	users, err := s.inspectUsers(ctx, name) // a start may have found the files before the rename
	if slices.ContainsFunc(users, func(in inspection) bool { return in.State.Running }) {
		if err = dir.replaceBy(to); err == nil {
			err = s.volumeError(name, ErrInUse)
		}
	}
	return err
}

// Unseal gives a volume the files back that are sealed for the transfer, if it has those.
func (s *Store) Unseal(ctx context.Context, name string, transfer uint64) error {
	return s.changeVolume(ctx, name, func(v engine.Volume) error {
		dir := volumeDir(v.Dir)
		if !exists(dir.beside(suffixSealed, transfer)) {
			return nil
		}
		if err := s.makePlaceholder(name, v); err != nil {
			return err
		}
		return dir.replaceBy(dir.beside(suffixSealed, transfer))
	})
}

// DropSealed deletes the files that are sealed for the transfer, if the volume has those. It needs no space on the disk.
func (s *Store) DropSealed(ctx context.Context, name string, transfer uint64) error {
	return s.dropFiles(ctx, name, transfer, func(engine.Volume) error { return nil })
}

// dropFiles renames the sealed files before it deletes them, so that what a crash leaves is not taken for the volume.
func (s *Store) dropFiles(ctx context.Context, name string, transfer uint64, first func(engine.Volume) error) error {
	var gone string
	err := s.changeVolume(ctx, name, func(v engine.Volume) error {
		dir := volumeDir(v.Dir)
		gone = dir.beside(suffixGone, transfer)
		if err := errors.Join(first(v), tree.Remove(ctx, gone)); err != nil || !exists(dir.beside(suffixSealed, transfer)) {
			return err
		}
		return durable.Replace(gone, dir.beside(suffixSealed, transfer))
	})
	if err != nil {
		return err
	}
	s.cfg.Crash.At(crash.TransferDropping)
	return tree.Remove(ctx, gone)
}

// Placeholder is what lies beside the link of a placeholder.
type Placeholder struct {
	// Sealed is the transfer for which the volume's files are sealed here, or 0.
	Sealed uint64
	// Untidy says that [Store.Tidy] has work. HasKept says that a container may have written to it: see [Store.Lend] and [Store.SetAside].
	Untidy, HasKept bool
}

// IsBare reports whether the removal of the engine's volume would lose nothing, and would be quick.
func (p Placeholder) IsBare() bool { return p == Placeholder{} }

// FindPlaceholder returns the placeholder of that name, or nil if this host has none.
func (s *Store) FindPlaceholder(ctx context.Context, name string) (*Placeholder, error) {
	dir, err := s.cfg.Disks.VolumeDir(ctx, name)
	if err != nil {
		return nil, err
	}
	return s.readPlaceholder(name, volumeDir(dir))
}

// Placeholders returns those of this host, by name.
func (s *Store) Placeholders(ctx context.Context) (map[string]Placeholder, error) {
	dirs, err := s.cfg.Disks.VolumeDirs(ctx)
	all := map[string]Placeholder{}
	for name, dir := range dirs {
		p, unread := s.readPlaceholder(name, volumeDir(dir))
		if p != nil {
			all[name] = *p
		}
		err = errors.Join(err, unread)
	}
	return all, err
}

func (s *Store) readPlaceholder(name string, dir volumeDir) (*Placeholder, error) {
	if !dir.isPlaceholder() {
		return nil, nil
	}
	sealed, err := dir.sealed()
	if errors.Is(err, fs.ErrNotExist) { // it was removed just now
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	has := func(suffix string) bool { numbers, _ := dir.numbers(suffix); return len(numbers) > 0 }
	isUntidy := has(suffixGone) || has(suffixLent) && s.holdOf(name) == nil || exists(dir.beside(suffixSealed, 0))
	return &Placeholder{Sealed: sealed, Untidy: isUntidy, HasKept: has(suffixKept)}, nil
}

// SetAside makes a placeholder of a volume whose files the cluster has brought here and has not accepted. It keeps the files
// beside the placeholder, because plain docker may have written to them. Any other volume stays as it is.
func (s *Store) SetAside(ctx context.Context, name string) error {
	path, err := s.cfg.Disks.VolumeDir(ctx, name)
	dir := volumeDir(path)
	if dir == "" || dir.isPlaceholder() || !exists(path+suffixMoved) {
		return err
	}
	return s.changeVolume(ctx, name, func(v engine.Volume) error {
		if err := s.checkIdle(name, v.Users); err != nil || dir.isPlaceholder() {
			return err
		}
		kept := dir.beside(suffixKept, uint64(time.Now().UnixNano()))
		if err := os.Rename(path, kept); err == nil {
			s.cfg.Logger.Warn("a volume has stayed on another host: the copy that its move has left here is kept apart, and can be deleted", "volume", name, "directory", kept)
		} else if !errors.Is(err, fs.ErrNotExist) { // after a crash, only the link is missing
			return err
		}
		return dir.link()
	})
}

// Tidy ends the loan of a placeholder that a crash has interrupted, and deletes what a crash has left of dropped files.
func (s *Store) Tidy(ctx context.Context, name string) error {
	if p, err := s.FindPlaceholder(ctx, name); p == nil || !p.Untidy { // a loan that is under way may last long
		return err
	}
	var dir volumeDir
	if err := s.dropFiles(ctx, name, 0, func(v engine.Volume) error { dir = volumeDir(v.Dir); return dir.link() }); err != nil {
		return err
	}
	transfers, err := dir.numbers(suffixGone)
	for _, transfer := range transfers {
		err = errors.Join(err, tree.Remove(ctx, dir.beside(suffixGone, transfer)))
	}
	return err
}

// InstallVolume makes the files of a volume's stage those of a placeholder, or of an empty volume, and returns when that is on
// the disk. It returns [ErrHasFiles] for any other volume. It may be repeated until the stage is dropped, and then changes nothing.
func (s *Store) InstallVolume(ctx context.Context, stage, name string) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()
	r, err := s.readRecord(stage)
	if err != nil {
		return err
	}
	return s.changeVolume(ctx, name, func(v engine.Volume) error {
		dir := volumeDir(v.Dir)
		if r.Installation != nil {
			if is, err := isAt(r.Installation.Swaps[0].StagedID, v.Dir); is || err != nil {
				return errors.Join(err, durable.Sync(dir.parent()))
			}
		}
		if err := s.makePlaceholder(name, v); err != nil { // first, so that no empty volume stands in for a stage that is lost
			return err
		}
		if !r.Whole || !isWholeVolume(r.Volumes) || !r.hasParts() {
			return s.incomplete(stage)
		}
		if sealed, err := dir.sealed(); sealed != 0 || err != nil {
			return errors.Join(err, s.volumeError(name, ErrHasFiles))
		}
		if err := errors.Join(checkRemap(v.Remap, r.Storage.Remap), r.prune(ctx)); err != nil { // other generations have hard links to the files
			return err
		}
		w := swap{Staged: r.path(r.Generation, partsOf(r.Volumes)[0]), Target: v.Dir}
		if err := s.moveIn(ctx, r, w); !errors.Is(err, unix.EXDEV) {
			return err
		}
		arriving := v.Dir + suffixArriving
		if err := s.copyTree(ctx, w, w.Staged, arriving); err != nil {
			return errors.Join(err, tree.Remove(context.WithoutCancel(ctx), arriving))
		}
		return s.moveIn(ctx, r, swap{Staged: arriving, Target: v.Dir})
	})
}

// moveIn notes the directory's identity before it becomes the volume's, so that a repetition recognizes it.
func (s *Store) moveIn(ctx context.Context, r *record, w swap) (err error) {
	dir := volumeDir(w.Target)
	if w.StagedID, err = tree.Identify(w.Staged); err != nil {
		return err
	}
	r.Installation = &installation{Swaps: []swap{w}}
	if err := errors.Join(tree.CopyLabel(dir.parent(), w.Staged), s.writeRecord(r)); err != nil {
		return fmt.Errorf("put the files into the volume: %w", err)
	}
	if err := errors.Join(os.WriteFile(w.Target+suffixMoved, nil, 0o600), durable.Sync(filepath.Dir(dir.parent()))); err != nil { // the engine does not sync a new volume
		return err
	}
	if err := s.reach(ctx, crash.TransferInstalling); err != nil {
		return err
	}
	return dir.replaceBy(w.Staged)
}
