package protocol

import (
	"path"
	"slices"
	"strings"
)

// QueryMatch is a pattern of [MatchPath] in a GET of a directory's archive. The container's host may then leave out the entries
// that do not match. It need not, so the client must match them, too.
const QueryMatch = "ddocker.match"

// IsPattern reports whether a text has a wildcard of [MatchName].
func IsPattern(text string) bool { return strings.ContainsAny(text, "*?[") }

// MatchName reports whether a name is the pattern itself, or matches it as in a shell: with *, ?, [a-z] and [!a-z].
func MatchName(pattern, name string) bool {
	matches, _ := path.Match(strings.ReplaceAll(pattern, "[!", "[^"), name) // a malformed pattern matches only itself
	return matches || pattern == name
}

// MatchPath reports whether a clean relative path, or a directory above it, matches a pattern. The pattern's parts between
// slashes are those of [MatchName], or ** for any number of directories. The empty pattern matches every path.
func MatchPath(pattern, relative string) bool {
	if pattern == "" {
		return true
	}
	names := strings.Split(relative, "/")
	covers := make([]bool, len(names)+1) // whether the parts so far match exactly that many names
	covers[0] = true
	for part := range strings.SplitSeq(pattern, "/") {
		next := make([]bool, len(covers))
		for n := range next {
			if part == "**" {
				next[n] = covers[n] || n > 0 && next[n-1]
			} else {
				next[n] = n > 0 && covers[n-1] && MatchName(part, names[n-1])
			}
		}
		covers = next
	}
	return slices.Contains(covers, true)
}
