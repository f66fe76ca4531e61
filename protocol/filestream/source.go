package filestream

import (
	"cmp"
	"compress/flate"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Source is a local directory or file that has been examined.
type Source struct {
	// Bytes and Files count regular files.
	Bytes, Files int64
	// Omitted is the result of [FindCredentials].
	Omitted []string

	options  Options
	root     string // without links
	origin   string // the path as it was named, but absolute
	fileName string // if the root is a file
	// list is compressed to a few bytes for each file, and has stamps in the place of hashes.
	list spool
}

// Close frees the space that a long list takes in the temporary directory.
func (s *Source) Close() { s.list.close() }

// Options say what a [Source] has.
type Options struct {
	KeepsCredentials bool
	// FollowsLinks puts its target in the place of each link that leads outside. Other links stay, so that no file is sent twice.
	FollowsLinks bool
}

// Scan examines a directory or a single file without reading content. It refuses what a dataset cannot have.
func Scan(ctx context.Context, path string, options Options) (*Source, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read %q: %w", path, errors.Unwrap(err))
	}
	if KindOf(info.Mode()) == 0 {
		return nil, Invalidf("%q is a socket, a pipe or a device: name a directory or a file", path)
	}
	origin, _ := filepath.Abs(path) // without it, absolute links are refused
	s := &Source{origin: filepath.ToSlash(origin), options: options}
	if !info.IsDir() {
		s.fileName = filepath.Base(path)
	}
	if s.root, err = filepath.EvalSymlinks(path); err != nil {
		return nil, explainRead(err)
	}
	if !options.KeepsCredentials {
		if err := s.omitCredentials(ctx); err != nil {
			return nil, err
		}
	}

	compressed, _ := flate.NewWriter(&s.list, flate.BestSpeed) // the level is valid
	list := NewWriter(compressed)
	err = s.walk(ctx, func(e Entry, info fs.FileInfo) error {
		if isOmitted, err := s.omitLinkedCredentials(ctx, e.Path, info.IsDir()); isOmitted || err != nil {
			return cmp.Or(err, fs.SkipDir)
		}
		if !options.KeepsCredentials && IsCredential(e.Path, info.IsDir()) {
			return refuseChange(s.locate(e.Path), "was added")
		}
		if e.IsFile() {
			s.Files++
			s.Bytes += e.Size
		}
		return cmp.Or(e.Check(), s.checkUsable(e, info), list.Add(e))
	})
	if err != nil {
		s.Close()
		return nil, err
	}

	if s.Files == 0 && len(s.Omitted) > 0 {
		return nil, RefuseCredentials(s.Omitted[0])
	}
	if s.Files == 0 {
		return nil, Invalidf("%q has no files, and a dataset cannot be empty", path)
	}
	return s, cmp.Or(list.Close(), compressed.Close())
}

func (s *Source) omitCredentials(ctx context.Context) error {
	isDir := s.fileName == ""
	err := cmp.Or(CheckNoCredential(s.origin, isDir), CheckNoCredential(s.root, isDir))
	if err == nil && isDir {
		s.Omitted, err = FindCredentials(ctx, s.root, s.origin)
	}
	return explainRead(err)
}

// checkUsable finds now what would otherwise end a long upload.
func (s *Source) checkUsable(e Entry, info fs.FileInfo) error {
	if e.Kind == Link {
		return s.checkLink(e.Path)
	}
	if !e.IsFile() || info.Mode()&0o444 == 0o444 {
		return nil
	}
	file, err := openToRead(s.follow(e.Path))
	if err != nil {
		return err
	}
	return file.Close()
}

// checkLink refuses a link that does not stay inside the source.
func (s *Source) checkLink(link string) error {
	_, err := Resolve(link, func(path string) (string, error) {
		target, _ := os.Readlink(s.locate(path)) // the walk reports what cannot be read
		return Relocate(s.origin, path, filepath.ToSlash(target)), nil
	})
	return err
}

func (s *Source) locate(path string) string {
	if s.fileName != "" {
		return s.root
	}
	return filepath.Join(s.root, filepath.FromSlash(path))
}

// walk visits the entries as they are now, with their stamps.
func (s *Source) walk(ctx context.Context, visit func(Entry, fs.FileInfo) error) error {
	visitStamped := func(e Entry, info fs.FileInfo) error {
		if _, isOmitted := slices.BinarySearch(s.Omitted, e.Path); isOmitted {
			return fs.SkipDir
		}
		if e.IsFile() {
			e.Hash = stampOf(info)
		}
		e.Target = Relocate(s.origin, e.Path, e.Target)
		return visit(e, info)
	}
	if s.fileName == "" {
		return explainRead(walkBelow(ctx, s.root, "", s.followIfOutside, visitStamped))
	}
	e, info, err := describe(s.root, s.fileName)
	if err == nil {
		err = visitStamped(e, info)
	}
	return explainRead(err)
}

// stampOf returns a value that changes when a file is written.
func stampOf(info fs.FileInfo) (stamp Hash) {
	binary.BigEndian.PutUint64(stamp[:], uint64(info.ModTime().UnixNano()))
	binary.BigEndian.PutUint64(stamp[8:], uint64(changeTime(info)))
	return stamp
}

func (s *Source) scanned() Entries { return ReadList(flate.NewReader(s.list.open())) }

// checkUnchanged compares the source with its scan, and calls tick for each entry.
func (s *Source) checkUnchanged(ctx context.Context, tick func() error) error {
	scan := NewCursor(s.scanned())
	defer scan.Close()
	err := s.walk(ctx, func(e Entry, _ fs.FileInfo) error {
		if e.Kind == Directory { // its time changes with its entries, which say better what has happened
			e.Modified = scan.Entry.Modified
		}

		switch {
		case scan.IsBefore(e.Path):
			return refuseChange(s.locate(scan.Entry.Path), "was removed")
		case scan.Entry.Path != e.Path:
			return refuseChange(s.locate(e.Path), "was added")
		case scan.Entry != e:
			return refuseChange(s.locate(e.Path), "changed")
		}
		scan.Advance()
		return tick()
	})
	if err == nil && scan.Entry.Path != "" {
		return refuseChange(s.locate(scan.Entry.Path), "was removed")
	}
	return err
}

func refuseChange(path, what string) error {
	return fmt.Errorf("the source changed while it was being read (%q %s): wait until nothing writes there, and run the command again", path, what)
}

// explainRead rewords an error of the source's file system.
func explainRead(err error) error {
	failed, ok := errors.AsType[*fs.PathError](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, fs.ErrNotExist):
		return refuseChange(failed.Path, "was removed")
	}
	return fmt.Errorf("cannot read %q: %w: make it readable, or move it out of the directory", failed.Path, failed.Err)
}
