package packages

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"ddocker/protocol"
)

// pyproject has those parts of a pyproject.toml that decide what is installed. Changing any other part builds nothing.
type pyproject struct {
	Project *projectTable  `toml:"project"`
	Build   *struct{}      `toml:"build-system"`
	Groups  map[string]any `toml:"dependency-groups,omitempty"`
	Tool    struct {
		UV map[string]any `toml:"uv,omitempty"`
	} `toml:"tool"`
}

type projectTable struct {
	Name           string              `toml:"name"`
	Version        string              `toml:"version,omitempty"`
	Dynamic        []string            `toml:"dynamic,omitempty"`
	RequiresPython string              `toml:"requires-python,omitempty"`
	Dependencies   []string            `toml:"dependencies,omitempty"`
	Extras         map[string][]string `toml:"optional-dependencies,omitempty"`
}

// readProject returns the pyproject.toml in a directory, which is empty if there is none.
func (r *reader) readProject(dir string) (p pyproject, err error) {
	file := filepath.Join(dir, "pyproject.toml")
	text, err := r.readOptional(file)
	if err != nil {
		return p, err
	}

	if _, err := toml.Decode(text, &p); err != nil {
		return p, fmt.Errorf("%s: %w", file, err)
	}
	return p, nil
}

// isRootProject reports whether a package is the project at the root. A project that has only a setup.py is known by its directory's name.
func (r *reader) isRootProject(name string) bool {
	if r.rootName == nil {
		r.rootName = new("")
		_, noSetup := os.Stat(filepath.Join(r.root, "setup.py"))
		if p, err := r.readProject(r.root); err == nil && p.Project != nil {
			*r.rootName = normalize(p.Project.Name)
		} else if noSetup == nil || p.Build != nil {
			*r.rootName = normalize(filepath.Base(r.root))
		}
	}
	return name != "" && normalize(name) == *r.rootName
}

// separators matches what does not count in the name of a package.
var separators = regexp.MustCompile(`[-_.]+`)

func normalize(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "-") }

// addProject notes a directory as one of the user's own packages. It reports false for anything but a directory of the root.
func (r *reader) addProject(dir string) bool {
	below := FindBelow(r.root, dir)
	if info, err := os.Stat(dir); below == "" || err != nil || !info.IsDir() {
		return false
	}

	if slices.Contains(r.Projects, below) {
		return true
	}
	r.Projects = append(r.Projects, below)

	// As after "pip install -e", the directories come after the installed packages, and the project can ask for its own version.
	in := path.Join(protocol.CodeDir, below)
	r.Files[siteDir+"/ddocker-code.pth"] += in + "/src\n" + in + "\n"
	if p, err := r.readProject(dir); err == nil && p.Project != nil && requirement.MatchString(p.Project.Name) {
		name, version := normalize(p.Project.Name), cmp.Or(p.Project.Version, "0")
		r.ownNames[name] = true

		info := strings.NewReplacer("-", "_", "/", "_").Replace(name) + "-0.dist-info/"
		r.Files[siteDir+"/"+info+"METADATA"] = fmt.Sprintf("Metadata-Version: 2.1\nName: %s\nVersion: %s\n", name, version)
		r.Files[siteDir+"/"+info+"RECORD"] = info + "METADATA,,\n" + info + "RECORD,,\n"
	}
	return true
}

// resolveLinks returns a path that does not exist as it is.
func resolveLinks(name string) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	return name
}

// listDependencies returns the requirements of one of the user's own packages, with those of some extras.
func (r *reader) listDependencies(dir string, extras []string) (lines []string, err error) {
	p, err := r.readProject(dir)
	if err != nil {
		return nil, err
	}
	if p.Project == nil || slices.Contains(p.Project.Dynamic, "dependencies") {
		r.warn("the dependencies of the project in %s are installed only if the file of packages lists them, because no pyproject.toml there does", dir)
	}
	if p.Project == nil {
		return nil, nil
	}

	byExtra := map[string][]string{"": p.Project.Dependencies}
	for name, list := range p.Project.Extras {
		byExtra[normalize(name)] = list
	}

	isDone := map[string]bool{}
	for pending := append([]string{""}, extras...); len(pending) > 0; pending = pending[1:] {
		extra := normalize(pending[0])
		if isDone[extra] {
			continue
		}
		isDone[extra] = true

		list, exists := byExtra[extra]
		if !exists {
			r.warn("the pyproject.toml in %s does not list the extra %q", dir, extra)
		}
		for _, line := range list {
			// An extra such as "all" names the project itself, which an index may have from a stranger.
			if found := requirement.FindStringSubmatch(line); found != nil && normalize(found[1]) == normalize(p.Project.Name) {
				pending = append(pending, splitExtras(found[2])...)
			} else {
				lines = append(lines, line)
			}
		}
	}
	return lines, nil
}

// splitExtras reads a list such as "[dev, test]".
func splitExtras(list string) []string {
	return strings.FieldsFunc(list, func(c rune) bool { return strings.ContainsRune("[], \t", c) })
}

// FindBelow returns the path of a file below a directory, with slashes, or "" if the file is elsewhere.
func FindBelow(dir, file string) string {
	dir, badDir := filepath.Abs(dir)
	file, badFile := filepath.Abs(file)
	below, err := filepath.Rel(resolveLinks(dir), resolveLinks(file))
	if badDir != nil || badFile != nil || err != nil || !filepath.IsLocal(below) {
		return ""
	}
	return filepath.ToSlash(below)
}
