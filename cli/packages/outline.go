package packages

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// These match the lines that an update may add or change, and the package's name.
var (
	plainRequirement  = regexp.MustCompile(`^([A-Za-z0-9][\w.-]*)\s*(\[[^\]]*\])?[\s(]*([<>=!~]=?=?\s*[\w.*+!]+[\s,)]*)*(;[^@/]*)?$`)
	plainCondaPackage = regexp.MustCompile(`^([\w.-]+)([\s=<>!~][^:/\[]*)?$`)
)

// Outline is what decides whether the environment of one spec can be updated to another's. It has no text of the files, which
// may have passwords. The installer checks the rest, which shows only afterwards.
type Outline struct {
	// Fixed is the digest of all that no update may change. For example, pip keeps a package that came from another index.
	Fixed string
	Lines map[string]OutlineLine // by file and package

	fixed []string
}

// OutlineLine stands for all lines about one package.
type OutlineLine struct {
	Digest string
	// Source is the digest of where uv gets the package. Only such a line may go, because only uv removes packages.
	Source string `json:",omitempty"`
}

func (o *Outline) fix(parts ...string) { o.fixed = append(o.fixed, parts...) }

// add notes a line of a file. It is fixed unless it is plain.
func (o *Outline) add(file, line string, plain *regexp.Regexp) {
	if found := plain.FindStringSubmatch(line); found != nil && !strings.Contains(line, "--") {
		o.note(file+" "+normalize(found[1]), line, "")
	} else {
		o.fix(file, line)
	}
}

func (o *Outline) addLocked(name, version, source string) {
	o.note(name, version, source)
	if !slices.Contains(o.fixed, source) {
		o.fix(source)
	}
}

func (o *Outline) note(key, text, source string) {
	if o.Lines == nil {
		o.Lines = map[string]OutlineLine{}
	}
	line := o.Lines[key]
	line.Digest = digestOf(line.Digest + text)
	if source != "" {
		line.Source = digestOf(line.Source + source)
	}
	o.Lines[key] = line
}

// Outline returns the outline of the spec, with what [Spec.Key] gets.
func (s *Spec) Outline(more []string) Outline {
	fixed := slices.Clone(s.outline.fixed)
	if s.Installer == UV { // a new package may come first in the lock
		slices.Sort(fixed)
	}

	// Each update installs the projects again.
	for _, p := range s.Projects {
		fixed = append(fixed, p.Dir, p.Marker)
		if p.Table != nil {
			fixed = append(fixed, p.Table.Name)
		}
	}

	// An extra of uv can choose another index for the same version.
	return Outline{Fixed: digestOf([]any{format, s.Installer, s.Variables, s.arguments, fixed, s.listLinks(), more}), Lines: maps.Clone(s.outline.Lines)}
}

// CountChanges returns in how many lines the next outline differs, and whether an update can make that change.
func (o Outline) CountChanges(next Outline) (count int, isUpdate bool) {
	for key, line := range next.Lines {
		if o.Lines[key] != line {
			count++
		}
	}

	for key, line := range o.Lines {
		now, stays := next.Lines[key]
		switch {
		case stays && now.Source != line.Source, !stays && line.Source == "":
			return 0, false
		case !stays:
			count++
		}
	}
	return count, o.Fixed == next.Fixed
}
