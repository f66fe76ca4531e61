package filestream

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// This file has what [Options.FollowsLinks] adds to a source.

// follow is locate for reading a file, which may be behind links.
func (s *Source) follow(at string) string {
	if !s.options.FollowsLinks {
		return s.locate(at)
	}
	target, _ := filepath.EvalSymlinks(s.locate(at)) // the read reports an error
	return cmp.Or(target, s.locate(at))
}

// followIfOutside returns the local file that stands for a link: the link itself, or its target.
func (s *Source) followIfOutside(local, link string) (string, error) {
	_, isOmitted := slices.BinarySearch(s.Omitted, link)
	if !s.options.FollowsLinks || isOmitted || s.checkLink(link) == nil {
		return local, nil
	}

	target, err := filepath.EvalSymlinks(local)
	if err != nil {
		return "", Invalidf("cannot follow the link %q (%v): correct it, or move it out of the directory", link, err)
	}
	reached, err := os.Stat(target)
	if err != nil || !reached.IsDir() {
		return target, err
	}

	for parent := link; parent != "."; {
		parent = path.Dir(parent)
		if info, err := os.Stat(s.locate(parent)); err == nil && os.SameFile(info, reached) {
			return "", refuseCircle(link)
		}
	}
	return target, nil
}

// omitLinkedCredentials leaves out the credentials at or below an entry that only followed links reach. It reports whether the
// entry itself is one.
func (s *Source) omitLinkedCredentials(ctx context.Context, at string, isDir bool) (bool, error) {
	if !s.options.FollowsLinks || s.options.KeepsCredentials || s.fileName != "" {
		return false, nil
	}
	omit := func(at string) {
		if index, has := slices.BinarySearch(s.Omitted, at); !has {
			s.Omitted = slices.Insert(s.Omitted, index, at)
		}
	}

	// Any name on the way may give a credential away: ~/.cache/huggingface is often a link itself.
	names := listHops(s.locate(at))
	isCredential := func(name string) bool { return CheckNoCredential(name, isDir) != nil }
	if IsCredential(at, isDir) || len(names) > 0 && (slices.ContainsFunc(names, isCredential) || isCredential(s.follow(at))) {
		omit(at)
		return true, nil
	}
	if !isDir {
		return false, nil
	}

	for _, name := range names {
		found, err := FindCredentials(ctx, s.follow(at), filepath.ToSlash(name))
		if err != nil {
			return false, err
		}
		for _, inside := range found {
			omit(path.Join(at, inside))
		}
	}
	return false, nil
}

// listHops returns the target of a link, that target's own target, and so on. It returns nothing for other files.
func listHops(local string) (targets []string) {
	for range maxLinks {
		target, err := os.Readlink(local)
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			dir, _ := filepath.EvalSymlinks(filepath.Dir(local)) // the link has just been read there
			target = filepath.Join(dir, target)
		}
		targets, local = append(targets, target), target
	}
	return targets
}
