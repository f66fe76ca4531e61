// Package packages reads the file of --packages, and says how its packages are installed. It asks no cluster.
//
// A project's own code is never saved: each job brings its own copy, to which the environment only points.
package packages

import (
	"cmp"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"ddocker/protocol/textfile"
)

const (
	// Prefix is where an environment has its packages.
	Prefix = "/opt/env"
	// WorkDir has the files of [Spec.Pack] during the installation.
	WorkDir = "/.ddocker-packages"
	// LayerDir then has all that the environment adds to its base.
	LayerDir = WorkDir + "/layer"

	// format is raised when the scripts make another environment of the same spec.
	format = "3"
	// maxFileSize bounds each file that is read, in bytes.
	maxFileSize = 32 << 20
	// useDockerfile ends the refusal of what only a Dockerfile can install.
	useDockerfile = `install it with a Dockerfile and "ddocker build"`
)

// scripts install a [Spec], beginning with install.sh.
//
//go:embed scripts/install.sh scripts/*.py
var scripts embed.FS

// Installer is the program that reads a kind of file.
type Installer string

// The installers. Conda also stands for mamba and micromamba.
const (
	Pip   Installer = "pip"
	UV    Installer = "uv"
	Conda Installer = "conda"
)

// Spec is what a file of packages asks for. It is the same for copies of a project, however they were saved.
type Spec struct {
	Installer Installer
	Files     map[string]string // the installer's input by name
	Projects  []*Project        `json:",omitempty"`
	Variables []string          `json:",omitempty"` // NAME=VALUE for the containers

	// Warnings say what the installation leaves out or changes.
	Warnings []string `json:"-"`

	root      string   // absolute
	arguments []string // for uv, from the command line
	outline   Outline
}

// ReadFunc reads a file of at most so many bytes.
type ReadFunc func(file string, most int64) ([]byte, error)

// reader makes a Spec.
type reader struct {
	Spec
	rootName *string // see isRootProject
	readFile ReadFunc
}

// otherFormats has the way out for the files of other tools, by their names in lower case.
var otherFormats = map[string]string{
	"poetry.lock":    `write a requirements.txt with "poetry export -o requirements.txt"`,
	"pdm.lock":       `write a requirements.txt with "pdm export -o requirements.txt"`,
	"pipfile":        `write a requirements.txt with "pipenv requirements"`,
	"pipfile.lock":   `write a requirements.txt with "pipenv requirements"`,
	"pixi.toml":      `write an environment.yml with "pixi workspace export conda-environment"`,
	"pixi.lock":      `write an environment.yml with "pixi workspace export conda-environment"`,
	"pylock.toml":    `write a requirements.txt with "pip freeze"`,
	"conda-lock.yml": `name the environment.yml from which it was made`,
	"pyproject.toml": `write a uv.lock with "uv lock", or a requirements.txt with the line "-e ."`,
	"setup.py":       `write a requirements.txt with "pip freeze"`,
	"setup.cfg":      `write a requirements.txt with "pip freeze"`,
}

// lockWithChoices matches a lock of uv that is followed by extras and groups.
var lockWithChoices = regexp.MustCompile(`(?i)^(.*uv\.lock)(\[.*\])$`)

// SplitChoices splits an argument such as "uv.lock[train,cu128]".
func SplitChoices(argument string) (file string, choices []string) {
	if found := lockWithChoices.FindStringSubmatch(argument); found != nil {
		return found[1], splitExtras(found[2])
	}
	return argument, nil
}

// Read reads a file of packages and those that it names. Root is the directory that containers have at [protocol.CodeDir].
// A spec with projects is complete after [Spec.AddSources].
func Read(argument, root string, readFile ReadFunc) (*Spec, error) {
	file, choices := SplitChoices(argument)
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	r := &reader{Spec: Spec{Files: map[string]string{}, root: resolveLinks(root)}, readFile: readFile}

	switch name := strings.ToLower(filepath.Base(file)); {
	case otherFormats[name] != "":
		err = fmt.Errorf("%s is no requirements.txt, uv.lock or environment.yml: %s", file, otherFormats[name])
	case name == "uv.lock":
		err = r.readUV(file, choices)
	case path.Ext(name) == ".yml", path.Ext(name) == ".yaml":
		err = r.readConda(file)
	default:
		err = r.readPip(file)
	}
	if err != nil {
		return nil, fmt.Errorf("--packages: %w", err)
	}
	return &r.Spec, nil
}

// readText returns a file as UTF-8, with \n at the ends of lines.
func (r *reader) readText(file string) (string, error) {
	data, err := r.readFile(file, maxFileSize)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return "", fmt.Errorf("cannot read %s: %w", file, failed.Err)
	}
	if err != nil {
		return "", err
	}

	text, err := textfile.Decode(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return text, nil
}

// readOptional is readText for a file that need not exist.
func (r *reader) readOptional(file string) (string, error) {
	text, err := r.readText(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return text, err
}

func (r *reader) warn(format string, values ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, values...))
}

// Digest identifies what the files ask for.
func (s *Spec) Digest() string { return digestOf(s) }

// Key identifies the spec together with all else that decides what gets installed on top of a base.
func (s *Spec) Key(more []string) string { return digestOf([]any{format, s, s.arguments, more}) }

func digestOf(value any) string {
	text, _ := json.Marshal(value) // cannot fail: it has only strings and what TOML has
	return digest.FromBytes(text).String()
}

// Command returns what installs the spec, as root in a container of the image that has the files of [Spec.Pack]. For an update,
// the container is one of an earlier environment of that image.
func (s *Spec) Command(image string, isUpdate bool) []string {
	mode := "new"
	if isUpdate {
		mode = "update"
	}
	return append([]string{"/bin/sh", WorkDir + "/scripts/install.sh", Prefix, WorkDir, LayerDir, image, mode, string(s.Installer)}, s.arguments...)
}

// ListVariables returns what the environment sets, given the variables of its base. All are NAME=VALUE.
func (s *Spec) ListVariables(base []string) []string {
	const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	oldPath := ""
	for _, variable := range base {
		if value, isPath := strings.CutPrefix(variable, "PATH="); isPath {
			oldPath = value
		}
	}

	// Packages in a shared home must not come before the environment's.
	variables := []string{"PATH=" + Prefix + "/bin:" + cmp.Or(oldPath, defaultPath), "PYTHONNOUSERSITE=1"}

	// "uv run" uses the environment as it is, instead of making another in each container.
	variables = append(variables, "UV_PROJECT_ENVIRONMENT="+Prefix, "UV_NO_SYNC=1")
	if s.Installer == Conda {
		variables = append(variables, "CONDA_PREFIX="+Prefix)
	} else {
		variables = append(variables, "VIRTUAL_ENV="+Prefix)
	}

	return slices.Concat(variables, s.Variables)
}
