package dataset

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"ddocker/protocol/filestream"
)

// depth says which files a check reads.
type depth int

const (
	readSuspects depth = iota // those with a wrong mode or time
	readAll
)

var rootEntry = filestream.Entry{Kind: filestream.Directory, Path: "."}

// Check returns [ErrMissing] or [ErrDamaged] unless a container may start on the copy. It is quick enough for every start.
// It corrects what needs no other copy: modes, times and added files.
func (s *Store) Check(ctx context.Context, v Version) error {
	unlock, err := s.checking.Lock(ctx, v.Name)
	if err != nil {
		return err
	}
	defer unlock()
	c, err := s.findCopy(ctx, v)
	if err != nil {
		return err
	}
	if c.IsDamaged {
		return fmt.Errorf("dataset %s on host %s: %w", v.Name, s.cfg.Name, ErrDamaged)
	}
	passed := s.findPassed(ctx, c)
	if passed[c.at] && exists(c.at.files()) {
		return nil
	}
	err = c.check(ctx, readSuspects)
	passed[c.at] = err == nil
	return s.noteDamage(c, err)
}

// Verify is Check, but reads all content. A damaged copy that passes is whole again.
func (s *Store) Verify(ctx context.Context, v Version) error {
	if _, err := s.findCopy(ctx, v); err != nil { // a first fetch is not worth the wait
		return err
	}
	unlock, err := s.writing.Lock(ctx, v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	c, err := s.findCopy(ctx, v)
	if err != nil {
		return err
	}
	if err := c.check(ctx, readAll); err != nil {
		return s.noteDamage(c, err)
	}
	if c.IsDamaged {
		return s.publish(ctx, c)
	}
	return c.at.touch()
}

// noteDamage marks a copy if an error says that it is damaged, and returns the error for callers.
func (s *Store) noteDamage(c Copy, err error) error {
	if !isDamage(err) {
		return err
	}
	if _, gone := s.readCopy(c.at); gone != nil {
		return gone
	}
	s.cfg.Logger.Warn("a copy of a dataset is damaged", "dataset", c.Name, "id", c.ID, "err", err)
	os.Remove(c.at.whole()) // if that fails, the next check finds the damage again
	_, _ = s.readCopy(c.at) // for the catalog
	s.watches.drop(c.Name)
	return fmt.Errorf("dataset %s on host %s: %w: %v", c.Name, s.cfg.Name, ErrDamaged, err)
}

func (c Copy) check(ctx context.Context, depth depth) error {
	t, err := openTree(c.at.files())
	if err != nil {
		return err
	}
	defer t.close()
	isUntidy := false
	check := func(e filestream.Entry) error {
		if e.IsFile() {
			return t.checkFile(ctx, e, depth)
		}
		info, err := t.stat(e.Path)
		isSuspect := info.Mode != modeOf(e) || !t.hasTime(e, info)
		if err != nil || !isSuspect && depth == readSuspects {
			return err
		}
		isUntidy = isUntidy || isSuspect
		target, err := t.readLink(e.Path)
		if err == nil && (target != e.Target || info.Mode&unix.S_IFMT != modeOf(e)&unix.S_IFMT) {
			return differs(e.Path)
		}
		return err
	}
	if err := cmp.Or(check(rootEntry), c.visit(ctx, check)); err != nil || !isUntidy {
		return err
	}
	if err := c.removeExtras(ctx, t); err != nil {
		return err
	}
	return c.restoreDirectories(ctx, t)
}

// checkFile leaves a file with the right time only if it passes. So the damage shows in every version that shares the file.
func (t *tree) checkFile(ctx context.Context, e filestream.Entry, depth depth) error {
	info, err := t.stat(e.Path)
	if err != nil {
		return err
	}
	if info.Mode&unix.S_IFMT != unix.S_IFREG || info.Size != e.Size {
		return differs(e.Path)
	}
	isSuspect := info.Mode != modeOf(e) || !t.hasTime(e, info)
	if !isSuspect && depth == readSuspects {
		return nil
	}
	var hasher filestream.Hasher
	if err = t.read(ctx, &hasher, e.Path, 0, e.Size); err == nil && hasher.Hash() != e.Hash {
		err = differs(e.Path)
	}
	switch {
	case err == nil && isSuspect:
		return t.restore(e)
	case isDamage(err) && !isSuspect:
		t.setTime(e.Path, unix.Timespec{Nsec: unix.UTIME_NOW})
	}
	return err
}

// removeExtras deletes what is not in the manifest, whose digest must have been checked.
func (c Copy) removeExtras(ctx context.Context, t *tree) error {
	listed := filestream.NewCursor(c.entries(ctx))
	defer listed.Close()
	return filestream.Walk(ctx, t.dir, func(e filestream.Entry, _ fs.FileInfo) error {
		if listed.Find(e.Path).Path != "" || listed.Err != nil {
			return listed.Err
		}
		return cmp.Or(t.remove(e.Path), fs.SkipDir)
	})
}

// restoreDirectories sets the modes and times of directories and links. A directory's time then shows any added file.
func (c Copy) restoreDirectories(ctx context.Context, t *tree) error {
	return cmp.Or(t.restore(rootEntry), c.visit(ctx, func(e filestream.Entry) error {
		if e.IsFile() {
			return nil
		}
		return t.restore(e)
	}))
}
