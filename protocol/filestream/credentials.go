package filestream

import (
	"cmp"
	"context"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// maxCredentials bounds the memory of a search. So many files are certainly data.
const maxCredentials = 100_000

// IsCredential reports whether a path with slashes ends in one of the places in which people keep secrets, and no sample of one.
// This is the list for both code and datasets.
func IsCredential(at string, isDir bool) bool {
	if runtime.GOOS != "linux" { // other systems ignore case
		at = strings.ToLower(at)
	}
	name, parent := path.Base(at), path.Base(path.Dir(at))

	logins := []string{".git/config", ".docker/config.json", ".kube/config", ".kaggle/kaggle.json", ".huggingface/token", "huggingface/token", "huggingface/stored_tokens"}
	isOfSubmodule := name == "config" && strings.Contains("/"+at, "/.git/modules/")
	if !isDir && (isOfSubmodule || slices.Contains(logins, parent+"/"+name)) {
		return true
	}
	if slices.Contains([]string{".ddocker", ".ssh", ".aws", ".netrc", ".git-credentials"}, name) { // of a home directory
		return true
	}
	isSample := slices.Contains([]string{".example", ".sample", ".template", ".dist"}, path.Ext(name))
	hasVariables := slices.Contains([]string{".env", ".envrc"}, path.Ext(strings.TrimSuffix(name, "~")))
	return !isDir && (hasVariables || strings.HasPrefix(name, ".env.") && !isSample)
}

// CheckNoCredential refuses a source that is itself a credential, or lies in a directory of credentials.
func CheckNoCredential(source string, isDir bool) error {
	names := strings.Split(filepath.ToSlash(filepath.Clean(source)), "/")
	for i := range names {
		if IsCredential(path.Join(names[max(0, i-1):i+1]...), isDir || i < len(names)-1) {
			return RefuseCredentials(source)
		}
	}
	return nil
}

// RefuseCredentials returns the error for a source that has nothing but credentials.
func RefuseCredentials(example string) error {
	return Invalidf("all files look like credentials (%.300q), so the dataset would be empty: add --keep-credentials to include them", example)
}

// FindCredentials returns the sorted paths below a directory that a dataset leaves out: the credentials, and their other names
// through hard or symbolic links. No path is below another. Origin is as for [Relocate].
func FindCredentials(ctx context.Context, root, origin string) ([]string, error) {
	s := &credentialSearch{root: root, origin: origin, found: map[string]bool{}, files: map[int64][]fs.FileInfo{}}
	if err := s.walk(ctx, s.matchName); err != nil || len(s.found) == 0 {
		return nil, err
	}

	for _, at := range slices.Sorted(maps.Keys(s.found)) {
		s.rememberFiles(ctx, at)
	}

	var paths []string
	err := s.walk(ctx, func(at string, _ fs.DirEntry) bool {
		isOmitted := s.leadsToCredential(at)
		if isOmitted {
			paths = append(paths, at)
		}
		return isOmitted
	})
	slices.Sort(paths)
	return paths, err
}

type credentialSearch struct {
	root, origin string
	found        map[string]bool         // the paths that their names give away
	files        map[int64][]fs.FileInfo // the files at or below them, by their modification times
	fileCount    int
}

func (s *credentialSearch) locate(at string) string {
	return filepath.Join(s.root, filepath.FromSlash(at))
}

// walk offers each entry to match, and enters no directory that matches.
func (s *credentialSearch) walk(ctx context.Context, match func(at string, entry fs.DirEntry) bool) error {
	matches := 0
	return filepath.WalkDir(s.root, func(local string, entry fs.DirEntry, err error) error {
		at, _ := filepath.Rel(s.root, local) // it is below the root
		switch {
		case err != nil:
			return err
		case max(matches, s.fileCount) >= maxCredentials:
			return Invalidf("%d or more files look like credentials: if they are data, add --keep-credentials", maxCredentials)
		case at != "." && match(filepath.ToSlash(at), entry):
			matches++
			if entry.IsDir() {
				return fs.SkipDir
			}
		}
		return context.Cause(ctx)
	})
}

// matchName records an entry with a credential's name. If that is a link, the secret itself is at its target.
func (s *credentialSearch) matchName(at string, entry fs.DirEntry) bool {
	whole := path.Join(filepath.ToSlash(cmp.Or(s.origin, s.root)), at) // the directory itself may be the parent that counts
	if !IsCredential(whole, entry.IsDir()) {
		return false
	}
	s.found[at] = true

	if target, err := Resolve(at, s.readLink); err == nil && !IsWithin(at, target) {
		if info, err := os.Lstat(s.locate(target)); err == nil && IsCredential(whole, info.IsDir()) {
			s.found[target] = true
		}
	}
	return true
}

// rememberFiles ignores errors, because what is left out need not be readable.
func (s *credentialSearch) rememberFiles(ctx context.Context, at string) {
	_ = filepath.Walk(s.locate(at), func(_ string, info fs.FileInfo, err error) error {
		if s.fileCount >= maxCredentials {
			return fs.SkipAll
		}
		// Programs that save space link all empty files.
		if err == nil && info.Mode().IsRegular() && info.Size() > 0 {
			s.files[info.ModTime().UnixNano()] = append(s.files[info.ModTime().UnixNano()], info)
			s.fileCount++
		}
		return ctx.Err()
	})
}

// leadsToCredential reports whether a path is a credential, a hard link to one, or a symbolic link by way of one.
func (s *credentialSearch) leadsToCredential(at string) bool {
	passes := s.found[at]
	info, err := os.Lstat(s.locate(at))
	if err == nil && info.Mode()&fs.ModeSymlink != 0 {
		var end string
		end, err = Resolve(at, func(step string) (string, error) {
			passes = passes || s.found[step]
			return s.readLink(step)
		})
		if err == nil {
			info, err = os.Lstat(s.locate(end))
		}
	}
	if passes || err != nil { // the caller's own walk reports the error
		return passes
	}
	return slices.ContainsFunc(s.files[info.ModTime().UnixNano()], func(secret fs.FileInfo) bool { return os.SameFile(secret, info) })
}

func (s *credentialSearch) readLink(at string) (string, error) {
	target, _ := os.Readlink(s.locate(at)) // it is no link
	return Relocate(s.origin, at, filepath.ToSlash(target)), nil
}
