package packages

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	// foreignPrefix matches the prefix in an export from Windows or macOS.
	foreignPrefix = regexp.MustCompile(`^([A-Za-z]:[/\\]|/Users/|/opt/homebrew/)`)
	// windowsRuntime matches the packages that every export from Windows has.
	windowsRuntime = regexp.MustCompile(`^(vc|vc\d+_runtime|vs\d+_runtime|ucrt)(=|$)`)
	// systemPackage matches more that those systems need for themselves. Conda adds what Linux needs.
	systemPackage = regexp.MustCompile(`^(vcomp\d+|pywin32|pywinpty|winpty|win_inet_pton|wincertstore|libwinpthread|m2(w64)?-[^=]+|msys2-conda-epoch|icc_rt|` +
		`(console|powershell)_shortcut|appnope|libcxx|libgfortran5?|libintl|llvm-openmp|pyobjc-[^=]+|python\.app)(=|$)`)
	// versionAndBuild matches a line of "conda env export", and the part before its build.
	versionAndBuild = regexp.MustCompile(`^([^=<>!~\s]+=[^=\s]+)=[^=\s]+$`)
	namesPip        = regexp.MustCompile(`^(.*::)?pip($|[\s=<>])`)
	// choosesBuilds matches Python, and the packages after whose change conda would choose other builds of those that it keeps in an update.
	choosesBuilds = regexp.MustCompile(`^python($|[\s=<>!~])|cuda|cpu|gpu`)
)

// condaFile is an environment.yml.
type condaFile struct {
	Channels     []string          `yaml:"channels,omitempty"`
	Dependencies []any             `yaml:"dependencies"` // each a package, or a map such as pip's
	Variables    map[string]string `yaml:"variables,omitempty"`
	Prefix       string            `yaml:"prefix,omitempty"`
}

func (r *reader) readConda(file string) error {
	r.Installer = Conda

	text, err := r.readText(file)
	if err != nil {
		return err
	}
	var env condaFile
	if err := yaml.Unmarshal([]byte(text), &env); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	if len(env.Dependencies) == 0 {
		return fmt.Errorf(`%s has no list "dependencies": write it with "conda env export --from-history"`, file)
	}

	for _, channel := range env.Channels {
		if isPath := strings.HasPrefix(channel, ".") || strings.HasPrefix(channel, "/") || strings.HasPrefix(channel, "file:"); isPath && !isInImage(channel) {
			return fmt.Errorf("%s: the channel %q is on this machine only: %s", file, channel, useDockerfile)
		}
	}
	if env.Dependencies, err = r.readPipSections(file, env.Dependencies); err != nil {
		return err
	}
	if env.isForeign() {
		env.convertForLinux()
		r.warn(`%s is an export from Windows or macOS, so its builds and that system's own packages are left out. `+
			`If a package is still missing, use "conda env export --from-history"`, file)
	}

	// Conda sets these only when it activates the environment, which no container does.
	for _, name := range slices.Sorted(maps.Keys(env.Variables)) {
		r.Variables = append(r.Variables, name+"="+env.Variables[name])
	}

	r.outline.fix(env.Channels...)
	for _, dependency := range env.Dependencies {
		if line := fmt.Sprint(dependency); choosesBuilds.MatchString(line) {
			r.outline.fix(line)
		} else {
			r.outline.add("environment.yml", line, plainCondaPackage)
		}
	}

	plain, err := yaml.Marshal(condaFile{Channels: env.Channels, Dependencies: env.Dependencies})
	r.Files["environment.yml"] = string(plain)
	return err
}

// readPipSections moves the lines for pip into a requirements file, and returns the dependencies for conda. Pip runs after conda,
// and not in it, because it must first get the user's projects.
func (r *reader) readPipSections(file string, dependencies []any) (rest []any, err error) {
	p, dir := r.newPipReader(), filepath.Dir(file)
	hasPip := false

	for _, dependency := range dependencies {
		section, _ := dependency.(map[string]any)
		if section["pip"] == nil {
			rest = append(rest, dependency)
			continue
		}
		lines, isList := section["pip"].([]any)
		if !isList {
			return nil, fmt.Errorf(`%s: "pip:" needs a list, in which each line begins with "- "`, file)
		}

		for i, line := range lines {
			if err := p.addLine(requirementsFile, fmt.Sprint(line), dir, dir); err != nil {
				return nil, fmt.Errorf("%s, entry %d for pip: %w", file, i+1, err)
			}
		}
		hasPip = true
	}
	if !hasPip {
		return rest, nil
	}

	p.finish()
	if !slices.ContainsFunc(rest, func(d any) bool { return namesPip.MatchString(fmt.Sprint(d)) }) {
		rest = append(rest, "pip")
	}
	return rest, nil
}

// isForeign reports whether the file was exported on another system than Linux.
func (f *condaFile) isForeign() bool {
	return foreignPrefix.MatchString(f.Prefix) || slices.ContainsFunc(f.Dependencies, func(d any) bool { return windowsRuntime.MatchString(fmt.Sprint(d)) })
}

// convertForLinux keeps the versions of an export, without the builds and packages of its system.
func (f *condaFile) convertForLinux() {
	var kept []any
	for _, dependency := range f.Dependencies {
		switch name, isPackage := dependency.(string); {
		case !isPackage:
			kept = append(kept, dependency)
		case !windowsRuntime.MatchString(name) && !systemPackage.MatchString(name):
			kept = append(kept, versionAndBuild.ReplaceAllString(name, "$1"))
		}
	}
	f.Dependencies = kept
}
