package code

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"ddocker/cli/platform"
	"ddocker/protocol/textfile"
)

// IgnoreFile has patterns like those of .gitignore, which take precedence over git's.
const IgnoreFile = ".ddockerignore"

// maxIgnoreFile is the largest file of patterns, in bytes.
const maxIgnoreFile = 1 << 20

// pattern is a line of an ignore file, in the syntax of gitignore(5).
type pattern struct {
	depth    int      // how many names the path of the file's directory has
	globs    []string // for [path.Match], one for each name below that directory; "**" is any number of names
	anywhere bool     // there is one glob, for the last name
	onlyDirs bool
	negated  bool
}

// patterns are ordered by precedence: the last match counts.
type patterns []pattern

// verdict is what patterns say of a path.
type verdict int

const (
	unmatched verdict = iota
	excluded
	included
)

// judge returns the verdict on the path with these names.
func (list patterns) judge(names []string, dir bool) verdict {
	for i := len(list) - 1; i >= 0; i-- {
		switch p := &list[i]; {
		case p.onlyDirs && !dir, !p.matches(names[p.depth:]):
		case p.negated:
			return included
		default:
			return excluded
		}
	}
	return unmatched
}

// includesBelow reports whether a negated pattern names a path below the directory.
func (list patterns) includesBelow(names []string) bool {
	return slices.ContainsFunc(list, func(p pattern) bool {
		below := names[p.depth:]
		for i, glob := range p.globs {
			if !p.negated || glob == "**" || i == len(below) {
				return p.negated && i > 0
			}
			if !matchName(glob, below[i]) {
				break
			}
		}
		return false
	})
}

func (p *pattern) matches(names []string) bool {
	if p.anywhere {
		return matchName(p.globs[0], names[len(names)-1])
	}
	g, star, resume := 0, -1, 0 // after a mismatch, the last "**" takes one more name
	for n := 0; n < len(names); {
		switch {
		case g < len(p.globs) && p.globs[g] == "**":
			star, resume, g = g, n, g+1
		case g < len(p.globs) && matchName(p.globs[g], names[n]):
			g, n = g+1, n+1
		case star >= 0:
			resume++
			g, n = star+1, resume
		default:
			return false
		}
	}
	return g == len(p.globs)
}

func matchName(glob, name string) bool {
	ok, _ := path.Match(glob, name) // as in git, a malformed pattern matches nothing
	return ok
}

var (
	// globSyntax translates what git knows and [path.Match] writes differently.
	globSyntax = strings.NewReplacer(`\\`, `\\`, `\[`, `\[`, "[!", "[^", "[-", `[\-`, `\-`, `\-`, "-]", `\-]`,
		"[:digit:]", "0-9", "[:lower:]", "a-z", "[:upper:]", "A-Z", "[:alpha:]", "a-zA-Z", "[:alnum:]", "a-zA-Z0-9", "[:xdigit:]", "0-9a-fA-F", "[:space:]", " \t")
	// trailingComment and windowsSlash match what people write although git does not understand it.
	trailingComment = regexp.MustCompile(`[ \t]+#.*`)
	windowsSlash    = regexp.MustCompile(`\\([\pL\pN._]|$)`)
)

// parsePattern reads a line of a file whose directory has that depth. It reports false for a line without a pattern.
func parsePattern(line string, depth int) (pattern, bool) {
	p := pattern{depth: depth}
	text := strings.TrimRight(line, " ")
	if strings.HasSuffix(text, `\`) && text != line {
		text += " "
	}
	text, p.negated = strings.CutPrefix(text, "!")
	text, p.onlyDirs = strings.CutSuffix(text, "/")
	p.anywhere = !strings.Contains(text, "/")
	p.globs = strings.Split(globSyntax.Replace(norm.NFC.String(strings.TrimPrefix(text, "/"))), "/")
	if !p.anywhere && p.globs[len(p.globs)-1] == "**" {
		p.globs = append(p.globs, "*") // all that is in a directory, but not the directory
	}
	return p, text != "" && line[0] != '#'
}

// tidyLine returns a line of [IgnoreFile] as git would need it.
func tidyLine(line string) string {
	line = strings.TrimLeft(line, "\ufeff") // joined files have marks in their middle
	line = windowsSlash.ReplaceAllString(strings.TrimSpace(trailingComment.ReplaceAllString(line, "")), "/$1")
	if strings.HasPrefix(strings.TrimPrefix(line, "!"), "./") {
		return strings.Replace(line, "./", "/", 1)
	}
	return line
}

// withFile returns the list followed by the patterns of a file, which need not exist. Own says that it is an
// [IgnoreFile]. The list stays as it is.
func (list patterns) withFile(file string, depth int, own bool, system platform.System) (patterns, error) {
	info, err := os.Stat(file)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, err
	case err != nil || !info.Mode().IsRegular():
		return list, nil
	case info.Size() > maxIgnoreFile:
		return nil, fmt.Errorf("%q is larger than 1 MiB: name directories in it, not each of their files", file)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	var text string
	if own {
		if text, err = textfile.Decode(data); err != nil {
			return nil, fmt.Errorf("read %q: %w", file, err)
		}
	} else if slices.Contains(data, 0) {
		// Git would ignore the file in silence, and we would send what its author has excluded.
		return nil, fmt.Errorf("%q is in UTF-16, which git does not read: save it as UTF-8", file)
	} else {
		// Git compares bytes. It only skips UTF-8's mark, and the \r of a line's end.
		text = strings.ReplaceAll(strings.TrimPrefix(string(data), "\ufeff"), "\r\n", "\n")
	}

	list = slices.Clip(list)
	for line := range strings.SplitSeq(text, "\n") {
		if own {
			line = tidyLine(line)
		}
		if p, ok := parsePattern(line, depth); ok {
			for i, glob := range p.globs {
				p.globs[i] = system.FoldCase(glob)
			}
			list = append(list, p)
		}
	}
	return list, nil
}
