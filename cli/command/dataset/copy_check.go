package dataset

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"ddocker/cli/apiclient"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

// A copy leaves no note in its directory, which must equal the version. Its files are known by their sizes and times instead.

// checkDestination refuses a directory that has anything but files of the version that an answer has. The cluster forgets the
// files of a version that is removed, so nobody can tell them from the user's own.
func (o *download) checkDestination(ctx context.Context, cluster *apiclient.Connection, answer http.Header, dir *os.Root) error {
	if entries, _ := fs.ReadDir(dir.FS(), "."); len(entries) == 0 { // the copy reports a directory that cannot be used
		return nil
	}

	ref, _ := protocol.ParseDatasetRef(o.ref) // the agent has taken it
	chosen, _ := protocol.ParseDatasetRef(answer.Get(protocol.HeaderDatasetVersion))
	ref.Version = chosen.Version
	refuse := func(has string, files protocol.Omitted) error {
		return fmt.Errorf("nothing was copied, because %s has %s (%s): copy %s to a new directory", dir.Name(), has, files, ref)
	}

	var differing protocol.Omitted
	isDirectory := map[string]bool{}
	_, err := walkFiles(ctx, cluster, fileListing{ref: ref.String(), path: o.path, recursive: true}, func(f protocol.DatasetFile) {
		isDirectory[f.Path] = f.IsDirectory
		if differs(dir, f) {
			differing.Add(f.Path)
		}
	})
	if err != nil {
		return err
	}
	if differing.Count > 0 {
		return refuse("files of the same names with other sizes or times", differing)
	}

	foreign, err := findForeign(dir, isDirectory)
	if err != nil {
		return fmt.Errorf("check the files in %s: %w", dir.Name(), err)
	}
	if foreign.Count > 0 {
		return refuse("files that are not in that version", foreign)
	}
	return nil
}

// findForeign returns the entries of a directory that a version does not have, without those below them. IsDirectory has all
// paths of the version.
func findForeign(dir *os.Root, isDirectory map[string]bool) (foreign protocol.Omitted, err error) {
	err = fs.WalkDir(dir.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}

		// A copy that was killed has left a temporary file, and can be repeated.
		if _, isListed := isDirectory[name]; !isListed && !batch.IsTemporary(entry.Name()) {
			foreign.Add(name)
		}
		if entry.IsDir() && !isDirectory[name] {
			return fs.SkipDir
		}
		return nil
	})
	return foreign, err
}

// differs reports whether a directory has something else under the name of a version's regular file.
func differs(dir *os.Root, f protocol.DatasetFile) bool {
	if f.IsDirectory || f.Target != "" {
		return false
	}
	info, err := dir.Lstat(filepath.FromSlash(f.Path))
	if err != nil {
		return false
	}

	// Windows rounds times to 100 ns, and other disks to as much as two seconds.
	margin := time.Microsecond
	if info.ModTime().Nanosecond()%int(10*time.Millisecond) == 0 {
		margin = 2 * time.Second
	}
	hasTime := f.Modified.IsZero() || info.ModTime().Sub(f.Modified).Abs() < margin
	return !info.Mode().IsRegular() || info.Size() != f.Bytes || !hasTime
}
