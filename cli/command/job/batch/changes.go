package batch

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ddocker/cli/platform"
	"ddocker/protocol"
)

var errChangedHere = errors.New("the local file has changed meanwhile")

// ListKnown returns the regular files below a directory that match a pattern, for [protocol.PathFileChanges]. Their JSON has at
// most limit bytes. The smallest files are left out for that, and so are those that cannot be read: they are fetched again.
func ListKnown(ctx context.Context, root *os.Root, dir, pattern string, limit int, r *Receipt) map[string]protocol.KnownFile {
	type file struct {
		name string
		size int64
	}
	var files []file
	fs.WalkDir(root.FS(), dir, func(at string, entry fs.DirEntry, err error) error {
		name, isBelow := strings.CutPrefix(at, dir+"/")
		if err != nil || !isBelow || !entry.Type().IsRegular() || !protocol.MatchPath(pattern, name) {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			files = append(files, file{name, info.Size()})
		}
		return ctx.Err()
	})
	slices.SortStableFunc(files, func(a, b file) int { return cmp.Compare(b.size, a.size) })

	known := map[string]protocol.KnownFile{}
	for _, f := range files {
		is, err := ReadKnown(root, dir+"/"+f.name, r)
		if err != nil {
			continue
		}
		text, _ := json.Marshal(map[string]protocol.KnownFile{f.name: is}) // cannot fail: it has a name and numbers
		limit -= len(text)
		if limit < 0 || ctx.Err() != nil {
			break
		}
		known[f.name] = is
	}
	return known
}

// ReadKnown describes one regular file for [protocol.PathFileChanges]. Its name begins with the directory of a member. The receipt
// gets the file too, because the archive may not mention it.
func ReadKnown(root *os.Root, name string, r *Receipt) (known protocol.KnownFile, err error) {
	info, err := root.Lstat(name)
	if err != nil || !info.Mode().IsRegular() || isBelowLink(root, name) { // a directory may replace that link
		return known, cmp.Or(err, errChangedHere)
	}
	file, err := root.Open(name)
	if err != nil {
		return known, err
	}
	defer file.Close()
	_, below, _ := strings.Cut(name, "/")
	r.note(below, info)

	sum := protocol.NewFileSum()
	size, err := io.Copy(sum, file)
	return protocol.KnownFile{Size: size, Sum: sum.Sum64(), Time: info.ModTime().UnixNano(), Mode: int64(info.Mode().Perm())}, err
}

// appendTail gives a file the rest of its content, which may be empty, and its mode and time. It works in place, because programs
// such as TensorBoard keep the file open.
func (u *unpacker) appendTail(name string, h *tar.Header, tail io.Reader) (err error) {
	is, err := u.dir.Lstat(name)
	if err != nil || !is.Mode().IsRegular() || strconv.FormatInt(is.Size(), 10) != h.PAXRecords[protocol.RecordOffset] {
		return errChangedHere
	}

	was := u.Written[filepath.ToSlash(name)]
	u.content.sum = was.Sum
	if was.Sum == 0 || !was.matches(u.Origin, is) {
		u.content.sum = readSum(u.dir, name)
	}

	// The user has cut off its end, which is an edit like any other. An empty file has nothing to keep.
	if isShortened := 0 < is.Size() && is.Size() < was.Size; isShortened && h.Size > 0 {
		return u.replace(name, func(dir *os.Root, temporary string) error { return u.copyFile(name, dir, temporary, h, tail) })
	}

	// Also after an error, the file is the start of the container's. It may lack some of what was read.
	defer func() {
		if err != nil {
			u.content.sum = readSum(u.dir, name)
		}
		u.noteStamp(name)
	}()

	mode := u.probeMode(name, modeOf(h))
	if h.Size == 0 && is.Mode().Perm() == mode && is.ModTime().Equal(h.ModTime) {
		return nil
	}

	// The file's other names may be no hard links in the container any more, or be the user's own.
	if platform.HasHardLinks(u.dir, name) {
		dir, err := u.enter(filepath.Dir(name))
		if err != nil {
			return err
		}
		return replace(dir, filepath.Base(name), func(temporary string) error { return u.copyFile(name, dir, temporary, h, tail) })
	}

	if is.Mode().Perm() != mode {
		if err := u.dir.Chmod(name, mode); err != nil {
			return err
		}
	}
	file, err := u.dir.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(file, is.Size()), tail)
	return errors.Join(err, file.Close(), u.dir.Chtimes(name, h.ModTime, h.ModTime))
}

// probeMode returns the mode that a new file beside a name gets if it asks for this one. The umask and the disk have a say.
func (u *unpacker) probeMode(name string, asked fs.FileMode) fs.FileMode {
	if mode, isKnown := u.modes[asked]; isKnown {
		return mode
	}

	probe, mode := temporaryFor(name), asked
	defer func() { _ = u.dir.Remove(probe) }()
	if writeFile(u.dir, probe, asked, func(*os.File) error { return nil }) == nil {
		if info, err := u.dir.Lstat(probe); err == nil {
			mode = info.Mode().Perm()
		}
	}
	u.modes[asked] = mode
	return mode
}
