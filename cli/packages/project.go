package packages

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// Project is one of the user's own packages. If it has no Table and is not built, Python only searches its directory.
type Project struct {
	Dir      string        // below the root, with slashes
	Table    *projectTable `json:",omitempty"`
	Extras   []string      `json:",omitempty"`
	Marker   string        `json:",omitempty"`
	Settings []string      `json:",omitempty"` // pip's --config-settings
	Locked   string        `json:",omitempty"` // its path in uv.lock

	// IsBuilt says that only its backend knows what it installs. The installer then gets its files.
	IsBuilt bool `json:",omitempty"`
	// Inputs is the digest of what decides the build, and BuildFiles are the programs among that. See [Spec.AddSources].
	Inputs        string   `json:",omitempty"`
	BuildFiles    []string `json:",omitempty"`
	TaggedVersion string   `json:",omitempty"` // for a backend that would ask git

	backend string   // its tables in pyproject.toml, as text
	sent    []string // its files, below the root
	mayNeed string   // the text from which its backend may take dependencies
}

// IsInstalled reports whether the environment makes Python prefer the project to any other copy.
func (p *Project) IsInstalled() bool { return p.IsBuilt || p.Table != nil }

// pyproject has those parts of a pyproject.toml that can decide what is installed.
type pyproject struct {
	Project *projectTable  `toml:"project"`
	Build   map[string]any `toml:"build-system,omitempty"`
	Groups  map[string]any `toml:"dependency-groups,omitempty"`
	Tool    map[string]any `toml:"tool,omitempty"`
}

type projectTable struct {
	Name           string                       `toml:"name"`
	Version        string                       `toml:"version,omitempty"`
	Dynamic        []string                     `toml:"dynamic,omitempty" json:",omitempty"`
	RequiresPython string                       `toml:"requires-python,omitempty" json:",omitempty"`
	Dependencies   []string                     `toml:"dependencies,omitempty" json:",omitempty"`
	Extras         map[string][]string          `toml:"optional-dependencies,omitempty" json:",omitempty"`
	Scripts        map[string]string            `toml:"scripts,omitempty" json:",omitempty"`
	GUIScripts     map[string]string            `toml:"gui-scripts,omitempty" json:",omitempty"`
	EntryPoints    map[string]map[string]string `toml:"entry-points,omitempty" json:",omitempty"`
}

var (
	// plainBackend matches the backends that, without settings, install the package in a project's directory or in its src.
	plainBackend = regexp.MustCompile(`^(|setuptools\.build_meta.*|hatchling\.build|flit_core\.buildapi|uv_build|poetry\.core\.masonry\.api|pdm\.backend)$`)
	plainVersion = regexp.MustCompile(`^\d[\da-z.+]*$`)
	// backendTable matches the tables below "tool" that have settings of a backend.
	backendTable = regexp.MustCompile(`^(setuptools.*|hatch\.(build|version|metadata)|flit\..*|pdm\.(build|version)|uv\.build-backend|` +
		`poetry\.(name|version|packages|build|dependencies|extras|scripts|plugins)|(maturin|scikit-build|versioneer|.*dynamic-versioning)\..*)$`)
)

// listBackendSettings returns those settings of tools that a backend reads. A change of any other builds nothing.
func (p *pyproject) listBackendSettings() map[string]any {
	settings := map[string]any{}
	for tool, value := range p.Tool {
		table, _ := value.(map[string]any)
		for key, setting := range table {
			if name := tool + "." + key; backendTable.MatchString(name) {
				settings[name] = setting
			}
		}
	}
	return settings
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

// isOfCode reports whether a path is a directory of the root.
func (r *reader) isOfCode(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir() && FindBelow(r.root, dir) != ""
}

// addProject notes a directory of the root as one of the user's own packages, unless it is noted.
func (r *reader) addProject(dir string) (*Project, error) {
	below := FindBelow(r.root, dir)
	if at := slices.IndexFunc(r.Projects, func(p *Project) bool { return p.Dir == below }); at >= 0 {
		return r.Projects[at], nil
	}

	p, err := r.readProject(dir)
	if err != nil {
		return nil, err
	}
	config, err := r.readOptional(filepath.Join(dir, "setup.cfg"))
	if err != nil {
		return nil, err
	}
	backend, _ := p.Build["build-backend"].(string)
	if backend == "mesonpy" {
		return nil, fmt.Errorf("the project in %s is built by Meson, which needs its build directory in every job: %s", dir, useDockerfile)
	}

	// What a pyproject.toml states in full needs no backend, and so no download and no files.
	project, settings := &Project{Dir: below, Table: p.Project}, p.listBackendSettings()
	_, noSetup := os.Stat(filepath.Join(dir, "setup.py"))
	project.IsBuilt = noSetup == nil || strings.Contains(config, "[options") || len(settings) > 0 || !plainBackend.MatchString(backend)
	if table := p.Project; table != nil {
		if len(table.Dynamic) == 0 {
			table.Version = cmp.Or(table.Version, "0")
		}
		project.IsBuilt = project.IsBuilt || len(table.Dynamic) > 0 || !plainVersion.MatchString(table.Version)
	} else if p.Build != nil {
		project.IsBuilt = true
	}

	project.backend = fmt.Sprint(p.Build, settings)
	r.Projects = append(r.Projects, project)
	return project, nil
}

// resolveLinks returns a path that does not exist as it is.
func resolveLinks(name string) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	return name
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
