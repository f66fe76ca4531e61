package filestream

import (
	"cmp"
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

// omitIfLinkedCredential leaves out a credential that only a followed link reaches, and reports whether it has.
func (s *Source) omitIfLinkedCredential(at string, isDir bool) bool {
	if !s.options.FollowsLinks || s.options.KeepsCredentials || s.fileName != "" {
		return false
	}
	if !IsCredential(at, isDir) && CheckNoCredential(s.follow(at), isDir) == nil {
		return false
	}

	index, _ := slices.BinarySearch(s.Omitted, at)
	s.Omitted = slices.Insert(s.Omitted, index, at)
	return true
}
