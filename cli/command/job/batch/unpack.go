package batch

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/cli/console"
	"ddocker/cli/platform"
	"ddocker/protocol"
	"ddocker/protocol/cursor"
	"ddocker/protocol/filestream"
)

// Selection says which entries of an archive are unpacked, and where.
type Selection struct {
	Pattern string // of [protocol.MatchPath], below the archive's directory
	As      string // the relative path that the archive's directory or file gets; empty for the usual place
	// File is the name of the only file in an archive of [protocol.PathFileChanges] whose path is no directory.
	File string
	// Origin is the absolute path of the archive's directory in its container. Absolute links into it become relative.
	Origin string
	// ReplacesLinks says that the links in the directory are from earlier archives, and may have become directories since.
	ReplacesLinks bool
	// Written is what earlier archives have put into the directory, and gets the files of this one. It may be nil if the
	// archive has each name only once.
	Written Written
	// Save stores Written when the archive pauses, because a fetch that follows a job may well be killed. It may be nil.
	Save func() error
	// Receipt gets all entries that are written. It may be nil, and needs Written.
	Receipt *Receipt
	// Tell gets a sentence for each file that has got another name, because it would have been lost. It may be nil.
	Tell func(sentence string)
}

// Unpacked is the outcome of [Unpack].
type Unpacked struct {
	Matches int // entries that the pattern selects
	// Links are the relative paths of selected links whose targets are in the archive, but not selected. They were not written.
	Links []string
	// Skipped has what [filestream.Admit] refuses, and the names and links that the disk does not take or takes for others.
	// It lacks what [filestream.HasNoData].
	Skipped []string
}

// DescribeSkipped names the first of the [Unpacked.Skipped] of some archives, and says why such paths are not copied.
func DescribeSkipped(skipped []string) string {
	var named protocol.Omitted
	for _, name := range skipped {
		named.Add(name)
	}
	return fmt.Sprintf("%s (%s): a copy cannot have %s, or names that this disk does not allow or cannot tell from others",
		console.Count(named.Count, "path"), named, protocol.WhatIsLeftOut)
}

// errSkipped and errUnselected say why an entry is not written: see Skipped and Links of [Unpacked].
var (
	errSkipped    = errors.New("the entry is left out")
	errUnselected = errors.New("the link's target is not selected")
)

// unpacker is one call of [Unpack]. Its names have slashes, and start at dir.
type unpacker struct {
	Selection
	Unpacked
	dir    *os.Root
	cursor *cursor.Cursor
	buffer []byte
	system platform.System
	top    string // the archive's directory with a slash, or empty if it has none

	content   summedReader // of the present entry
	isUnsaved bool         // Written has changed since the last Save

	spellings spellings
	modes     map[fs.FileMode]fs.FileMode // see probeMode
	dirTimes  map[string]time.Time        // of the archive's directories
	isListed  map[string]bool             // in Skipped or Links: an archive of changes repeats entries
}

// Unpack writes the archive of a path in a container into dir: the content of a directory, or the one file. Whatever
// the archive has, it writes nothing outside dir. Files replace those that are [Written], belong to the caller, and have
// no special bits. Files and directories keep their times. The archive may be that of [protocol.PathFileChanges].
func Unpack(archive io.Reader, dir *os.Root, system platform.System, s Selection) (Unpacked, error) {
	u := newUnpacker(dir, system, s)
	err := u.run(tar.NewReader(bufio.NewReaderSize(archive, 64<<10)))
	return u.Unpacked, err
}

func newUnpacker(dir *os.Root, system platform.System, s Selection) *unpacker {
	at := cursor.New(dir)
	return &unpacker{
		Selection: s, dir: dir, cursor: at, buffer: make([]byte, 64<<10), system: system, spellings: spellings{disk: at, isExact: map[string]bool{}},
		modes: map[fs.FileMode]fs.FileMode{}, dirTimes: map[string]time.Time{}, isListed: map[string]bool{},
	}
}

func (u *unpacker) run(in *tar.Reader) error {
	defer u.cursor.Leave()
	for isFirst := true; ; isFirst = false {
		h, err := in.Next()
		switch {
		case err == io.EOF:
			u.finish()
			return nil
		case err != nil:
			return err
		case isFirst && h.Typeflag == tar.TypeDir:
			u.top = strings.TrimSuffix(path.Clean(h.Name), "/") + "/"
			u.dirTimes[path.Clean(u.As)] = h.ModTime
		case h.Typeflag == tar.TypeXGlobalHeader:
			unchanged, _ := strconv.Atoi(h.PAXRecords[protocol.RecordUnchanged])
			u.Matches += unchanged
			u.cursor.Leave() // until the next changes come, the user may move or delete the directory
			if err := u.saveWritten(); err != nil {
				return err
			}
		case protocol.MatchPath(u.Pattern, u.relative(h.Name)):
			u.Matches++
			if err := u.take(h, in); err != nil {
				return err
			}
		}
	}
}

// relative returns the path of an entry below the archive's directory.
func (u *unpacker) relative(entry string) string { return strings.TrimPrefix(path.Clean(entry), u.top) }

// place returns the name of an entry as a directory that stands for the archive's, and the path below that.
func (u *unpacker) place(entry string) (base, below string) {
	below = u.relative(entry)
	if isOnlyFile := u.top == "" || below == u.File; isOnlyFile && u.As != "" {
		return path.Split(u.As)
	}
	return u.As, below
}

// take writes an entry, or lists it in the outcome.
func (u *unpacker) take(h *tar.Header, content io.Reader) error {
	base, below := u.place(h.Name)
	name := path.Join(base, below)
	u.content = summedReader{Reader: content}
	err := u.write(h, &u.content, base, below)
	isSkipped := err == errSkipped || h.Typeflag == tar.TypeSymlink && errors.Is(err, platform.ErrNoLinks)
	switch {
	case err == nil:
		u.spellings.noteWritten(name)
		return nil
	case !isSkipped && err != errUnselected:
		return fmt.Errorf("write %q: %w", filepath.FromSlash(name), err)
	case u.isListed[h.Name], isSkipped && filestream.HasNoData(h):
	case !isSkipped:
		u.Links = append(u.Links, u.relative(h.Name))
	case u.top == "./" && u.Origin != "" && u.File == "": // named as in the whole archive
		u.Skipped = append(u.Skipped, path.Join(path.Base(u.Origin), h.Name))
	default:
		u.Skipped = append(u.Skipped, h.Name)
	}
	u.isListed[h.Name] = true
	return nil
}

// mayWrite reports whether the system takes a name, and takes it for nothing else than a file of that name in dir.
func (u *unpacker) mayWrite(name string) bool {
	return filepath.IsLocal(filepath.FromSlash(name)) && u.system.TakesName(name) && !u.spellings.isTaken(name)
}

func (u *unpacker) write(h *tar.Header, content io.Reader, base, below string) error {
	name := path.Join(base, below)
	if !u.mayWrite(name) {
		return errSkipped
	}
	local := filepath.FromSlash(name)
	if u.ReplacesLinks { // Admit must find no link above the entry
		if _, err := u.enter(filepath.Dir(local)); err != nil {
			return err
		}
	}

	h.Mode &^= int64(u.findWithdrawn(name))
	e, isAdmitted := filestream.Admit(filestream.Entry{Kind: kindOf(h), Path: below, Target: h.Linkname}, u.Origin, func(at string) (string, error) {
		target, _ := u.dir.Readlink(filepath.FromSlash(path.Join(base, at))) // empty for all that is no link
		return filepath.ToSlash(target), nil
	})
	switch {
	case !isAdmitted:
		return errSkipped
	case e.Kind == filestream.Directory:
		u.dirTimes[name] = h.ModTime
		_, err := u.enter(local)
		return err
	case e.Kind == filestream.Link:
		return u.writeLink(local, e)
	case h.Typeflag == tar.TypeLink:
		return u.writeHardLink(local, h)
	case h.PAXRecords[protocol.RecordOffset] != "":
		return u.appendTail(local, h, content)
	}
	return u.replace(local, func(dir *os.Root, temporary string) error { return u.unpackFile(dir, temporary, h, content) })
}

func kindOf(h *tar.Header) filestream.Kind {
	switch h.Typeflag {
	case tar.TypeDir:
		return filestream.Directory
	case tar.TypeSymlink:
		return filestream.Link
	case tar.TypeReg, tar.TypeLink:
		return filestream.File
	}
	return 0
}

// isUnselected reports whether a path is in the archive's directory, but does not match the pattern.
func (u *unpacker) isUnselected(relative string) bool {
	return fs.ValidPath(relative) && !protocol.MatchPath(u.Pattern, relative)
}

// writeLink makes a link that was admitted. That says nothing of a link below another, nor of what Windows reads as a path.
func (u *unpacker) writeLink(local string, e filestream.Entry) error {
	isMisread := u.system == platform.Windows && strings.ContainsAny(e.Path+e.Target, `\:`)
	switch {
	case u.isUnselected(path.Join(path.Dir(e.Path), e.Target)):
		return errUnselected
	case isMisread, isBelowLink(u.dir, local):
		return errSkipped
	}
	return u.replace(local, func(dir *os.Root, temporary string) error {
		// Windows must see whether the target is a directory, which may be above dir.
		return overLeftover(dir, temporary, func() error { return u.dir.Symlink(e.Target, filepath.Join(filepath.Dir(local), temporary)) })
	})
}

func (u *unpacker) writeHardLink(local string, h *tar.Header) error {
	name := path.Join(u.place(h.Linkname))
	first := filepath.FromSlash(name)
	switch {
	case u.isUnselected(u.relative(h.Linkname)):
		return errUnselected
	case !u.mayWrite(name) || !isRegular(u.dir, first):
		return errSkipped
	}

	u.content.sum = u.Written[name].Sum
	if u.isSameFile(first, local) { // a rename would do nothing, and leave the temporary name
		u.noteStamp(local)
		return nil
	}
	return u.replace(local, func(dir *os.Root, temporary string) error {
		if overLeftover(dir, temporary, func() error { return u.dir.Link(first, filepath.Join(filepath.Dir(local), temporary)) }) == nil {
			return nil
		}
		return u.copyFile(first, dir, temporary, h, strings.NewReader("")) // exFAT has no hard links
	})
}

func (u *unpacker) isSameFile(a, b string) bool {
	one, errOne := u.dir.Lstat(a)
	other, errOther := u.dir.Lstat(b)
	return errOne == nil && errOther == nil && os.SameFile(one, other)
}

// copyFile makes a file in dir with the content of another and a tail, and with the mode and time of an entry.
func (u *unpacker) copyFile(from string, dir *os.Root, to string, h *tar.Header, tail io.Reader) error {
	start, err := u.dir.Open(from)
	if err != nil {
		return err
	}
	defer start.Close()
	return u.unpackFile(dir, to, h, io.MultiReader(start, tail))
}

// finish does what must wait until the directories have all their entries.
func (u *unpacker) finish() {
	for _, name := range slices.Sorted(maps.Keys(u.dirTimes)) {
		local := filepath.FromSlash(name)
		parent, err := u.cursor.Enter(filepath.Dir(local), nil)
		if err != nil {
			continue
		}
		info, err := u.cursor.Lstat(name)
		if err != nil || !info.IsDir() {
			continue
		}
		u.Receipt.note(name, info)
		if at := u.dirTimes[name]; at.Unix() > 0 { // an archive of changes may not know the time of its directory
			_ = parent.Chtimes(filepath.Base(local), at, at) // fails for another user's directory, such as /tmp
		}
	}
}

// SplitPattern returns the directory before the first wildcard of a path, and the rest.
func SplitPattern(text string) (dir, pattern string) {
	parts := strings.SplitAfter(path.Clean(text), "/")
	at := max(0, slices.IndexFunc(parts, protocol.IsPattern))
	return strings.Join(parts[:at], ""), strings.Join(parts[at:], "")
}
