package dataset

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/errdefs"

	"ddocker/cli/apiclient"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

// A copy leaves no note in its directory, which must equal the version. Its files are known by their sizes and times instead.

// maxCompared is how many other versions are searched for the files of a destination.
const maxCompared = 20

// checkDestination refuses a directory in which the version that an answer has would replace files, or mix with another
// version.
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
	isOwn, isDirectory := map[string]bool{}, map[string]bool{}
	_, err := walkFiles(ctx, cluster, fileListing{ref: ref.String(), path: o.path, recursive: true}, func(f protocol.DatasetFile) {
		isDirectory[f.Path] = f.IsDirectory
		if exists, isCopy := compare(dir, f); isCopy {
			isOwn[f.Path] = true
		} else if exists {
			differing.Add(f.Path)
		}
	})
	if err != nil {
		return err
	}
	if differing.Count > 0 {
		return refuse("files of the same names with other sizes or times", differing)
	}

	var versions []protocol.Dataset
	if err := cluster.Get(ctx, protocol.PathDatasets, url.Values{"name": {protocol.DatasetRef{Owner: ref.Owner, Name: ref.Name}.String()}}, &versions); err != nil {
		return err
	}
	removed, _ := strconv.Atoi(answer.Get(protocol.HeaderDatasetRemoved)) // 0 without the header
	newest := max(ref.Version, removed)
	for _, d := range versions {
		newest = max(newest, d.Version)
	}
	versions = slices.DeleteFunc(versions, func(d protocol.Dataset) bool { return d.Version == ref.Version || len(listLive(&d)) == 0 })

	// Any file may be from a version that cannot be compared, such as one that was pruned.
	if others := newest - 1; len(versions) < others || others > maxCompared {
		foreign, err := findForeign(dir, isDirectory)
		if err != nil {
			return fmt.Errorf("check the files in %s: %w", dir.Name(), err)
		}
		if foreign.Count > 0 {
			return refuse("files that may be from another version", foreign)
		}
		return nil
	}

	for _, d := range versions {
		var found protocol.Omitted
		other := protocol.DatasetRef{Owner: d.Owner, Name: d.Name, Version: d.Version}
		_, err := walkFiles(ctx, cluster, fileListing{ref: other.String(), path: o.path, recursive: true}, func(f protocol.DatasetFile) {
			if _, isCopy := compare(dir, f); isCopy && !isOwn[f.Path] {
				found.Add(f.Path)
			}
		})
		if err != nil && !errdefs.IsNotFound(err) {
			return err
		}
		if found.Count > 0 {
			return refuse("files of "+refOf(&d), found)
		}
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

// compare looks for a regular file of a version in a directory.
func compare(dir *os.Root, f protocol.DatasetFile) (exists, isCopy bool) {
	if f.IsDirectory || f.Target != "" {
		return false, false
	}
	info, err := dir.Lstat(filepath.FromSlash(f.Path))
	if err != nil {
		return false, false
	}

	// Windows rounds times to 100 ns, and other disks to as much as two seconds.
	margin := time.Microsecond
	if info.ModTime().Nanosecond()%int(10*time.Millisecond) == 0 {
		margin = 2 * time.Second
	}
	hasTime := f.Modified.IsZero() || info.ModTime().Sub(f.Modified).Abs() < margin
	return true, info.Mode().IsRegular() && info.Size() == f.Bytes && hasTime
}
