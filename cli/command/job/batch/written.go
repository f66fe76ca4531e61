package batch

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"ddocker/protocol"
)

// A copy replaces a file only if an earlier copy of the same path wrote it, and nobody has changed it since. Any other file
// with other content gets a new name. So a list that is lost or outdated costs some space, but no file.

// Written has the files that copies have put into a directory, by their paths in it.
type Written map[string]stamp

type stamp struct {
	Origin     string // as in [Selection]
	Size, Time int64
	// Sum shows an edit after which the time was put back. It is 0 if it is not known.
	Sum uint32 `json:",omitzero"`
	// Opened has the rights that copies have ever given to the file's group and to others.
	Opened fs.FileMode `json:",omitzero"`
}

// matches reports whether a file has the size and the time that a copy of this path has left.
func (s stamp) matches(origin string, info fs.FileInfo) bool {
	return s.Origin == origin && s.Size == info.Size() && s.Time == info.ModTime().UnixNano()
}

// findWithdrawn returns the rights to a file that the user has taken from others. No later copy gives them back.
func (u *unpacker) findWithdrawn(name string) fs.FileMode {
	opened := u.Written[name].Opened
	if opened == 0 {
		return 0
	}
	info, err := u.cursor.Lstat(name)
	if err != nil {
		return 0
	}
	return opened &^ info.Mode().Perm()
}

// summedReader makes the Sum of a [stamp]. CRC-32C costs almost nothing, and can go on from the sum of a file's start.
type summedReader struct {
	io.Reader
	sum uint32
}

func (r *summedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.sum = crc32.Update(r.sum, crc32.MakeTable(crc32.Castagnoli), p[:n])
	return n, err
}

// readSum returns the Sum of a file, or 0 if it cannot be read.
func readSum(dir *os.Root, name string) (sum uint32) {
	isMissingOr(dir, name, func(file io.Reader) bool {
		content := summedReader{Reader: file}
		if _, err := io.Copy(io.Discard, &content); err == nil {
			sum = content.sum
		}
		return true
	})
	return sum
}

// isAsWritten reports whether an earlier copy of the same path has written a file, and nobody has changed it since. Dir has it.
func (u *unpacker) isAsWritten(dir *os.Root, name string, info fs.FileInfo) bool {
	was := u.Written[filepath.ToSlash(name)]
	if !was.matches(u.Origin, info) {
		return false
	}
	return was.Sum == 0 || was.Sum == readSum(dir, filepath.Base(name))
}

func (u *unpacker) saveWritten() error {
	if !u.isUnsaved || u.Save == nil {
		return nil
	}
	u.isUnsaved = false
	return u.Save()
}

func (u *unpacker) noteStamp(name string) {
	if u.Written == nil {
		return
	}
	name = filepath.ToSlash(name)
	if info, err := u.cursor.Lstat(name); err == nil {
		opened := u.Written[name].Opened
		if info.Mode().IsRegular() {
			opened |= info.Mode() & 0o077
		}
		u.Written[name] = stamp{Origin: u.Origin, Size: info.Size(), Time: info.ModTime().UnixNano(), Sum: u.content.sum, Opened: opened}
		u.isUnsaved = true
		u.Receipt.note(name, info)
	}
}

// replace is the function of that name for any path, but loses no file of the user's. Create gets the path's directory.
func (u *unpacker) replace(name string, create func(dir *os.Root, temporary string) error) error {
	dir, err := u.enter(filepath.Dir(name))
	if err != nil {
		return err
	}
	err = replace(dir, filepath.Base(name), func(temporary string) error {
		if err := create(dir, temporary); err != nil {
			return err
		}
		return u.keepOwn(dir, name, temporary)
	})
	if err == nil {
		u.noteStamp(name)
	}
	return err
}

// keepOwn renames a file that would be lost if a new one took its name. Dir has both.
func (u *unpacker) keepOwn(dir *os.Root, name, newer string) error {
	base := filepath.Base(name)
	info, err := dir.Lstat(base)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir(), u.isAsWritten(dir, name, info), haveSameContent(dir, base, newer):
		return nil
	}
	return u.renameOwn(dir, name)
}

// renameOwn gives a file in dir a free name.
func (u *unpacker) renameOwn(dir *os.Root, name string) error {
	base := filepath.Base(name)
	kept := findFreeName(dir, base)
	if err := dir.Rename(base, kept); err != nil {
		return err
	}
	if u.Tell != nil {
		u.Tell(fmt.Sprintf("Kept the earlier %q as %q, because it has other content.", filepath.Join(u.dir.Name(), name), kept))
	}
	return nil
}

// findFreeName returns NAME~1, NAME~2 or the like. No job or member has such a name.
func findFreeName(dir *os.Root, name string) string {
	for n := 1; ; n++ {
		free := fmt.Sprintf("%s~%d", name, n)
		if _, err := dir.Lstat(free); err != nil { // after another error than a missing file, its use fails, too
			return free
		}
	}
}

func haveSameContent(dir *os.Root, a, b string) bool {
	sum := sumContent(dir, a)
	return sum != nil && bytes.Equal(sum, sumContent(dir, b))
}

// sumContent returns the hash of a file or the target of a link, or nil if it cannot be read.
func sumContent(dir *os.Root, name string) []byte {
	if target, err := dir.Readlink(name); err == nil {
		return []byte(target)
	}

	var sum []byte
	isMissingOr(dir, name, func(file io.Reader) bool {
		hash := sha256.New()
		if _, err := io.Copy(hash, file); err == nil {
			sum = hash.Sum(nil)
		}
		return true
	})
	return sum
}

// listSuffix ends the name of .MEMBER.fetched, which has three JSON values: the run whose files are in the directory MEMBER,
// their [Written], and the receipts. Unlike MEMBER.json, it is there before the first file is.
const listSuffix = ".fetched"

// FetchList is the content of .MEMBER.fetched.
type FetchList struct {
	Run     protocol.Record
	Written Written
	// Receipts are by what their fetches have asked for.
	Receipts map[string]*Receipt

	stored Written // as it was last read or saved
}

// ReadFetchList returns what can be read of a member's list.
func ReadFetchList(dir *os.Root, member string) FetchList {
	var l FetchList
	isMissingOr(dir, "."+member+listSuffix, func(file io.Reader) bool {
		values := json.NewDecoder(file)
		return values.Decode(&l.Run) == nil && values.Decode(&l.Written) == nil && values.Decode(&l.Receipts) == nil
	})
	if l.Written == nil {
		l.Written = Written{}
	}
	if l.Receipts == nil {
		l.Receipts = map[string]*Receipt{}
	}
	l.stored = maps.Clone(l.Written)
	return l
}

// Save writes the list of a member. It keeps the files that a fetch beside this one has added meanwhile.
func (l *FetchList) Save(dir *os.Root, member string) error {
	for name, s := range ReadFetchList(dir, member).Written {
		if l.Written[name] == l.stored[name] {
			l.Written[name] = s
		}
	}
	l.stored = maps.Clone(l.Written)

	return replace(dir, "."+member+listSuffix, func(temporary string) error {
		return writeFile(dir, temporary, 0o666, func(file *os.File) error {
			values := json.NewEncoder(file)
			return errors.Join(values.Encode(l.Run), values.Encode(l.Written), values.Encode(l.Receipts))
		})
	})
}
