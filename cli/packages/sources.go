package packages

import (
	"archive/tar"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// An environment must outlast edits of the code, but not of what a project's build reads. A setup.py can read anything, so these
// patterns say what such files do read.
var (
	buildFile = regexp.MustCompile(`^(setup\.py|setup\.cfg|(hatch|pdm)_build\.py)$`)
	word      = regexp.MustCompile(`[\w.-]+`)
	imported  = regexp.MustCompile(`(?m)(?:^\s*(?:from|import)\s+|build-backend:)([\w.]+)`)
	// listFile matches the files in which dependencies or a version may be listed.
	listFile    = regexp.MustCompile(`(?i)\.(txt|in|json|ya?ml|toml)$|(^|/)version$`)
	versionFile = regexp.MustCompile(`(?i)^(_*(init|about|version)_*)\.py$`)
	versionLine = regexp.MustCompile(`(?im)^\s*\w*(version|major|minor|patch|suffix)\w*\s*[:=].*`)

	compiles   = regexp.MustCompile(`Extension|ext.modules|cythonize|cffi_modules|(?i:cmake)|maturin|scikit.build`)
	nativeFile = regexp.MustCompile(`\.(c|cc|cpp|cxx|cu|cuh|h|hh|hpp|inl|pyx|pxd|pxi|rs|f|f90|cmake)$|(^|/)(CMakeLists\.txt|Cargo\.(toml|lock))$`)

	asksGit = regexp.MustCompile(`setuptools.scm|scm_version|hatch.vcs|source:scm|dynamic.versioning`)
	// described matches what "git describe --long" prints: a release, its last number, and the commits since.
	described = regexp.MustCompile(`((?:\d+\.)*)(\d+)((?:a|b|rc|\.post)\d+)?-(\d+)-g[\da-f]+$`)
)

// AddSources takes the paths of the files that are sent, and notes what decides the builds of the projects.
func (s *Spec) AddSources(ctx context.Context, sent []string, readFile ReadFunc) error {
	for _, p := range s.Projects {
		p.sent = slices.DeleteFunc(slices.Clone(sent), func(name string) bool { return p.Dir != "." && !strings.HasPrefix(name, p.Dir+"/") })
		if !p.IsBuilt {
			continue
		}
		if err := p.readInputs(ctx, s.root, readFile); err != nil {
			return fmt.Errorf("--packages: %w", err)
		}
	}
	return nil
}

func (p *Project) readInputs(ctx context.Context, root string, readFile ReadFunc) (err error) {
	inputs := map[string]string{"": p.backend}
	read := func(name string) string {
		file := filepath.Join(root, name)
		if info, failed := os.Stat(file); failed != nil || !info.Mode().IsRegular() || info.Size() > maxFileSize {
			return ""
		}
		data, failed := readFile(file, maxFileSize)
		if failed != nil {
			err = failed
		}
		return strings.ReplaceAll(string(data), "\r\n", "\n")
	}

	// First come the programs of the build, with the modules that they import.
	text := p.backend
	addPrograms := func(isProgram func(below string) bool) {
		for _, name := range p.sent {
			if _, isAdded := inputs[name]; !isAdded && isProgram(strings.TrimPrefix(name, p.Dir+"/")) {
				inputs[name] = read(name)
				text += "\n" + inputs[name]
				p.BuildFiles = append(p.BuildFiles, name)
			}
		}
	}
	addPrograms(buildFile.MatchString)
	for _, found := range imported.FindAllStringSubmatch(text, -1) {
		addPrograms(func(below string) bool { return below == strings.ReplaceAll(found[1], ".", "/")+".py" })
	}

	// A build can compose the names of its lists, as in f"requirements/{extra}.txt".
	isNamed, isCompiled, readsRequirements := map[string]bool{}, compiles.MatchString(text), strings.Contains(text, "requirements")
	for _, name := range word.FindAllString(text, -1) {
		isNamed[name] = true
		if module := strings.TrimSuffix(name, path.Ext(name)); module != name { // as in "attr: pkg.meta.VERSION"
			isNamed["attr "+strings.TrimPrefix(path.Ext("."+module), ".")+".py"] = true
		}
	}
	for _, name := range p.sent {
		base, isNear := path.Base(name), strings.Count(strings.TrimPrefix(name, p.Dir+"/"), "/") < 4
		isList := listFile.MatchString(name) && base != "pyproject.toml" && (isNamed[base] || strings.Contains(name, "requirements"))
		isProgram := path.Ext(name) == ".py" && isNamed[base] && base != "__init__.py"
		switch {
		case isList, isProgram, isCompiled && nativeFile.MatchString(name):
			inputs[name] = read(name)
			if isList && (isNamed[base] || readsRequirements) {
				text += "\n" + inputs[name]
			}
		case isNear && inputs[name] == "" && (versionFile.MatchString(base) || isNamed["attr "+base]):
			if lines := versionLine.FindAllString(read(name), -1); lines != nil {
				inputs[name] = strings.Join(lines, "\n")
			}
		}
	}

	if asksGit.MatchString(text) {
		p.TaggedVersion = findTaggedVersion(ctx, filepath.Join(root, p.Dir))
	}

	p.Inputs, p.mayNeed = digestOf(inputs), p.backend
	if p.Table == nil || slices.ContainsFunc(p.Table.Dynamic, func(field string) bool { return strings.HasSuffix(field, "dependencies") }) {
		p.mayNeed = comment.ReplaceAllString(text, "")
	}
	return err
}

// findTaggedVersion returns the version that git's tags give a directory. It leaves out the commit, which would make a new
// environment each time.
func findTaggedVersion(ctx context.Context, dir string) string {
	text, _ := runGit(ctx, nil, "-C", dir, "describe", "--tags", "--long", "--match", "*[0-9]*") // it fails without a tag
	found := described.FindStringSubmatch(strings.TrimSpace(text))
	switch {
	case found == nil:
		return "0.1.dev0"
	case found[4] == "0", found[3] != "":
		return found[1] + found[2] + found[3]
	}

	last, _ := strconv.Atoi(found[2]) // it has only digits
	return fmt.Sprint(found[1], last+1, ".dev0")
}

// Pack writes a tar with what [Spec.Command] needs, for the root directory of its container.
func (s *Spec) Pack(to io.Writer) error {
	files := maps.Clone(s.Files)
	projects, _ := json.Marshal(s.Projects) // cannot fail: it has only strings
	files["projects.json"], files["needed.txt"] = string(projects), strings.Join(s.listSureLinks(), "\n")
	names, _ := fs.Glob(scripts, "scripts/*") // the pattern is valid, and embedded files can be read
	for _, name := range names {
		text, _ := scripts.ReadFile(name) // likewise
		files[name] = string(text)
	}

	// To check what Python imports of a project that is not built, the installer needs only the names of its upper modules.
	isWhole := map[string]bool{}
	for _, p := range s.Projects {
		for _, name := range p.sent {
			isUpper := path.Ext(name) == ".py" && strings.Count(strings.TrimPrefix(name, p.Dir+"/"), "/") < 3
			if p.IsBuilt || isUpper {
				isWhole[name] = isWhole[name] || p.IsBuilt
			}
		}
	}

	w := tar.NewWriter(to)
	for _, name := range slices.Sorted(maps.Keys(isWhole)) {
		if !isWhole[name] {
			files["code/"+name] = ""
		} else if err := packFile(w, filepath.Join(s.root, name), path.Join(WorkDir[1:], "code", name)); err != nil {
			return err
		}
	}
	for name, text := range files {
		if err := w.WriteHeader(&tar.Header{Name: path.Join(WorkDir[1:], name), Mode: 0o644, Size: int64(len(text))}); err != nil {
			return err
		}
		if _, err := io.WriteString(w, text); err != nil {
			return err
		}
	}
	return w.Close()
}

func packFile(w *tar.Writer, file, name string) error {
	if target, err := os.Readlink(file); err == nil {
		return w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: filepath.ToSlash(target)})
	}

	opened, err := os.Open(file)
	if err != nil {
		return err
	}
	defer opened.Close()
	info, err := opened.Stat()
	if err != nil {
		return err
	}

	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o644 | int64(info.Mode()&0o111), Size: info.Size(), ModTime: info.ModTime()}); err != nil {
		return err
	}
	_, err = io.CopyN(w, opened, info.Size())
	return err
}
