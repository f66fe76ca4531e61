package packages

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// skippedFile has the arguments with which uv leaves out the user's own packages.
const skippedFile = "skipped.txt"

// uvLock is the part of a uv.lock that says where the packages come from, and what the project asked for.
type uvLock struct {
	Version        int
	RequiresPython string `toml:"requires-python"`
	Package        []struct {
		Name, Version string
		Source        struct{ Registry, Git, URL, Path, Directory, Editable, Virtual string }
		Metadata      struct {
			Requires []struct{ Name, Specifier string } `toml:"requires-dist"`
		}
	}
}

func (r *reader) readUV(file string, choices []string) error {
	r.Installer = UV
	dir := filepath.Dir(file)

	text, err := r.readText(file)
	if err != nil {
		return err
	}
	var lock uvLock
	if _, err := toml.Decode(text, &lock); err != nil || lock.Version == 0 {
		return fmt.Errorf(`%s is no lock file of uv (%w): write it with "uv lock"`, file, cmp.Or(err, errors.New("it has no version")))
	}
	r.Files["uv.lock"] = text

	project, err := r.addUVProject(dir)
	if err != nil {
		return err
	}
	if err := cmp.Or(r.checkLock(file, &lock, project.Project), r.choose(&project, choices)); err != nil {
		return err
	}
	r.outline.fix(lock.RequiresPython)
	r.Files[skippedFile] = ""

	for _, p := range lock.Package {
		source := p.Source
		own := cmp.Or(source.Editable, source.Directory, source.Virtual)
		local := cmp.Or(own, source.Path, source.Registry)
		switch {
		case strings.HasPrefix(source.Git, "ssh://"):
			return fmt.Errorf("%s: the installer has no keys for ssh, from where %s comes: use an https URL, or %s", file, p.Name, useDockerfile)
		case own != "" && r.isOfCode(joinPath(dir, own)):
			added, err := r.addProject(joinPath(dir, own))
			if err != nil {
				return err
			}
			if added.Locked = own; source.Virtual != "" { // uv installs only its dependencies
				*added = Project{Dir: added.Dir}
			}
			r.Files[skippedFile] += "--no-install-package=" + normalize(p.Name) + "\n"
		case own != "", local != "" && !remote.MatchString(local) && !isInImage(local):
			return fmt.Errorf("%s: %s comes from %q, which is no directory of the code in %s: move its source there, or %s", file, p.Name, local, r.root, useDockerfile)
		default:
			r.outline.addLocked(p.Name, p.Version, cmp.Or(source.Git, source.URL, local))
		}
	}
	return nil
}

// choose makes uv install extras and groups. A name that is both means both.
func (r *reader) choose(p *pyproject, choices []string) error {
	var extras []string
	if p.Project != nil {
		extras = slices.Sorted(maps.Keys(p.Project.Extras))
	}
	groups := slices.Sorted(maps.Keys(p.Groups))
	if len(extras) > 0 && len(choices) == 0 {
		r.warn(`the project's extras are not installed: to get some, write --packages "uv.lock[%s]"`, extras[0])
	}

	for _, choice := range choices {
		isMeant := func(name string) bool { return normalize(name) == normalize(choice) }
		isExtra, isGroup := slices.ContainsFunc(extras, isMeant), slices.ContainsFunc(groups, isMeant)
		if !isExtra && !isGroup {
			return fmt.Errorf("pyproject.toml has no extra or group %q: it has %s", choice, cmp.Or(strings.Join(slices.Concat(extras, groups), ", "), "none"))
		}
		if isExtra {
			r.arguments = append(r.arguments, "--extra="+normalize(choice))
		}
		if isGroup {
			r.arguments = append(r.arguments, "--group="+normalize(choice))
		}
	}
	r.arguments = slices.Compact(slices.Sorted(slices.Values(r.arguments)))
	return nil
}

// checkLock refuses a lock that is older than a dependency of its project. The installer does not look: it would need the index for that.
func (r *reader) checkLock(file string, lock *uvLock, project *projectTable) error {
	if project == nil {
		return nil
	}

	isLocked, isFromIndex, wasAsked := map[string]bool{}, map[string]bool{}, map[[2]string]bool{}
	for _, p := range lock.Package {
		isLocked[normalize(p.Name)], isFromIndex[normalize(p.Name)] = true, p.Source.Registry != ""
		for _, asked := range p.Metadata.Requires {
			wasAsked[[2]string{normalize(asked.Name), sortClauses(asked.Specifier)}] = true
		}
	}

	for _, line := range project.Dependencies {
		found := requirement.FindStringSubmatch(line)
		if found == nil || strings.ContainsAny(line, ";@") { // it may not apply, or have no version
			continue
		}

		name, clauses := normalize(found[1]), sortClauses(found[3])
		if !isLocked[name] {
			return fmt.Errorf(`%s lacks %s, which pyproject.toml needs: update it with "uv lock"`, file, found[1])
		}
		// uv drops the version of a package with a source of its own.
		if len(wasAsked) > 0 && clauses != "" && isFromIndex[name] && !wasAsked[[2]string{name, clauses}] {
			return fmt.Errorf(`%s is older than %q in pyproject.toml: update it with "uv lock"`, file, line)
		}
	}
	return nil
}

// spelling matches what uv may write differently between the numbers of a version, with the next number's leading zeros.
var spelling = regexp.MustCompile(`[-_.+a-zA-Z]+0*`)

// sortClauses gives versions such as ">=1.0, <2" one spelling.
func sortClauses(specifier string) string {
	clauses := strings.FieldsFunc(strings.ReplaceAll(specifier, " ", ""), func(c rune) bool { return strings.ContainsRune("(,)", c) })
	for i, clause := range clauses {
		clauses[i] = strings.TrimRight(spelling.ReplaceAllString(strings.Replace(clause, "=v", "=", 1), "."), ".")
	}
	return strings.Join(slices.Sorted(slices.Values(clauses)), ",")
}

// addUVProject adds the other files that "uv sync" reads. A workspace that only has members has no table of a project.
func (r *reader) addUVProject(dir string) (p pyproject, err error) {
	if p, err = r.readProject(dir); err != nil {
		return p, err
	}
	settings, _ := p.Tool["uv"].(map[string]any)
	if p.Project == nil && settings == nil && p.Groups == nil {
		return p, fmt.Errorf("uv.lock needs the project's pyproject.toml beside it, in %s", dir)
	}

	// "uv sync" builds none of the user's projects.
	plain := pyproject{Project: p.Project, Groups: p.Groups}
	if settings != nil {
		plain.Tool = map[string]any{"uv": settings}
	}
	text, err := toml.Marshal(plain)
	if err != nil {
		return p, err
	}
	r.Files["pyproject.toml"] = string(text)

	// What these two decide is in the lock.
	settings = maps.Clone(settings)
	delete(settings, "dev-dependencies")
	delete(settings, "sources")
	r.outline.fix(fmt.Sprint(settings))

	for _, name := range []string{".python-version", "uv.toml"} {
		text, err := r.readOptional(filepath.Join(dir, name))
		if err != nil {
			return p, err
		}
		if text != "" {
			r.Files[name] = text
			r.outline.fix(name, text)
		}
	}
	return p, nil
}
