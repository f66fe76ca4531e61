package batch

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"ddocker/protocol"
)

var errChangedHere = errors.New("the local file has changed meanwhile")

// ListKnown returns the regular files below a directory that match a pattern, for [protocol.PathFileChanges]. A file that cannot be
// read is left out, and so is fetched again.
func ListKnown(ctx context.Context, root *os.Root, dir, pattern string) map[string]protocol.KnownFile {
	known := map[string]protocol.KnownFile{}
	fs.WalkDir(root.FS(), dir, func(at string, entry fs.DirEntry, err error) error {
		name := strings.TrimPrefix(at, dir+"/")
		if err != nil || !entry.Type().IsRegular() || !protocol.MatchPath(pattern, name) {
			return nil
		}
		file, err := root.Open(at)
		if err != nil {
			return nil
		}
		defer file.Close()
		sum := protocol.NewFileSum()
		if size, err := io.Copy(sum, file); err == nil {
			known[name] = protocol.KnownFile{Size: size, Sum: sum.Sum64()}
		}
		return ctx.Err()
	})
	return known
}

// appendTail adds to a file in place, because programs such as TensorBoard keep it open.
func appendTail(dir *os.Root, name string, h *tar.Header, tail io.Reader) error {
	is, err := dir.Lstat(name)
	if err != nil || !is.Mode().IsRegular() || strconv.FormatInt(is.Size(), 10) != h.PAXRecords[protocol.RecordOffset] {
		return errChangedHere
	}
	file, err := dir.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(file, is.Size()), tail)
	return errors.Join(err, file.Close(), dir.Chtimes(name, h.ModTime, h.ModTime))
}
