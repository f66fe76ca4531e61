package filestream

import (
	"cmp"
	"path"
	"path/filepath"
	"strings"
)

// maxLinks is how many links a path may lead through, as on Linux.
const maxLinks = 40

// Resolve returns the path without links to which a path leads, whether that exists or not. It fails if the way leaves the root,
// which is "". ReadLink gets paths whose directories are no links, and returns "" for all that is no link.
func Resolve(start string, readLink func(path string) (string, error)) (string, error) {
	const advice = `put a copy of its target in its place, as "cp -rL" does`
	at, rest := "", start
	for links := 0; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		next := path.Join(at, name)
		switch next {
		case "..":
			return "", Invalidf("the link %q leads outside the dataset: use a directory that also has the target, or %s", start, advice)
		case ".", "":
			at = ""
			continue
		}
		target, err := readLink(next)
		switch {
		case err != nil:
			return "", err
		case target == "":
			at = next
		case path.IsAbs(target) || filepath.VolumeName(target) != "":
			return "", Invalidf("the link %q leads outside the dataset, to the absolute path %q: use a relative link that stays inside, or %s", next, target, advice)
		case links == maxLinks:
			return "", Invalidf("the link %q leads in a circle: correct it, or move it out of the directory", start)
		default:
			links++
			rest = target + "/" + rest
		}
	}
	return at, nil
}

// Relocate makes the absolute target of a link relative if it is inside origin, the directory that the dataset is made from.
// Training programs often write such a link to their last checkpoint.
func Relocate(origin, link, target string) string {
	if origin == "" || !IsWithin(target, origin) {
		return target
	}
	return cmp.Or(strings.Repeat("../", strings.Count(link, "/"))+strings.TrimLeft(target[len(origin):], "/"), ".")
}
