package packages

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Names of the files that pip gets. Each has the lines of all files that the user's file names.
const (
	requirementsFile = "requirements.txt"
	constraintsFile  = "constraints.txt"
)

var (
	comment = regexp.MustCompile(`(^|\s)#.*`)
	// option matches an option whose value may be a local path, and that value.
	option = regexp.MustCompile(`^(?:(-[rcef])\s*|(--requirement|--constraint|--editable|--find-links)[=\s]\s*)(\S.*)$`)
	// requirement matches a package's name, its extras, and what may follow them.
	requirement = regexp.MustCompile(`^([A-Za-z0-9][\w.-]*)\s*(\[[^\]]*\])?\s*((?:[<>;(@]|[=!~]=|-[-a-z]).*)?$`)
	// remote matches the start of a URL that is no file's.
	remote = regexp.MustCompile(`^((git|hg|svn|bzr)\+)?https?://|^git(\+git)?://`)
	// localPath matches the start of a path, or the name of an archive.
	localPath = regexp.MustCompile(`^(\.|/|\\|~|[A-Za-z]:[/\\]|file:|[\w.-]+[/\\])|^[\w.+-]+\.(whl|zip|tar\.gz)$`)
	// pathAndExtras matches a path, its extras, and its marker. A fragment does not matter.
	pathAndExtras = regexp.MustCompile(`^(.*?)(\[[^\]]*\])?(?:#[^;]*)?(?:\s*;\s*(.*))?$`)
	buildSetting  = regexp.MustCompile(`\s+(?:--config-settings[=\s]|-C)\s*("[^"]*"|'[^']*'|\S+)`)
	eggName       = regexp.MustCompile(`[#&]egg=([\w.-]+)`)

	// buildDirectory matches the paths that "pip freeze" prints for what conda, Poetry or macOS has installed.
	buildDirectory = regexp.MustCompile(`_\d{10,13}/work\b|/pypoetry/(Cache/)?artifacts/|/AppleInternal/`)
	wheelVersion   = regexp.MustCompile(`/[^/-]+-(\d[^/-]*)-[^/]+\.whl`)
	// notForLinux matches packages that "pip freeze" lists, and that cannot be installed on Linux. pkg-resources is a fault of Ubuntu's.
	notForLinux = regexp.MustCompile(`^(pywin32|pypiwin32|pywinpty|windows-curses|triton-windows|tensorflow-(intel|macos|metal)|pyobjc(-.+)?|pkg-resources)$`)
)

// pipReader joins requirements files.
type pipReader struct {
	*reader
	lines    map[string][]string // by the name of pip's file
	isRead   map[[2]string]bool  // by that name and the path
	unpinned []string
	leftOut  []string
}

func (r *reader) newPipReader() *pipReader {
	return &pipReader{reader: r, lines: map[string][]string{}, isRead: map[[2]string]bool{}}
}

func (r *reader) readPip(file string) error {
	r.Installer = Pip
	p := r.newPipReader()
	if err := p.addFile(requirementsFile, file); err != nil {
		return err
	}
	p.finish()
	return nil
}

// finish puts pip's files into the spec.
func (p *pipReader) finish() {
	lines := p.lines[requirementsFile]

	if constraints := p.lines[constraintsFile]; len(constraints) > 0 {
		p.Files[constraintsFile] = strings.Join(constraints, "\n") + "\n"
		lines = append(lines, "-c "+path.Join(WorkDir, constraintsFile))
	}
	p.Files[requirementsFile] = strings.Join(lines, "\n") + "\n"
	for _, file := range []string{requirementsFile, constraintsFile} {
		for _, line := range p.lines[file] {
			p.outline.add(file, line, plainRequirement)
		}
	}

	if len(p.leftOut) > 0 {
		p.warn("not installed, because they are not for Linux: %s", strings.Join(p.leftOut, ", "))
	}
	if len(p.unpinned) > 0 {
		p.warn(`the file has conda's build directories in place of versions, so any version is taken of %s: "pip list --format=freeze" prints the versions`, strings.Join(p.unpinned, ", "))
	}
}

// addFile adds the lines of a user's file to one of pip's.
func (p *pipReader) addFile(to, file string) error {
	absolute, err := filepath.Abs(file)
	key := [2]string{to, resolveLinks(absolute)}
	if err != nil || p.isRead[key] {
		return err
	}
	p.isRead[key] = true

	text, err := p.readText(file)
	if err != nil {
		return err
	}

	var joined strings.Builder
	for i, line := range strings.Split(text+"\n", "\n") {
		line, goesOn := strings.CutSuffix(comment.ReplaceAllString(line, ""), `\`)
		joined.WriteString(line)
		if goesOn {
			continue
		}

		if err := p.addLine(to, joined.String(), filepath.Dir(file), p.root); err != nil {
			return fmt.Errorf("%s, line %d: %w", file, i+1, err)
		}
		joined.Reset()
	}
	return nil
}

// addLine adds one requirement or option. Further files are looked for in fileDir, and projects in projectDir. An error never
// repeats a URL, which may have a password.
func (p *pipReader) addLine(to, line, fileDir, projectDir string) error {
	line = strings.TrimSpace(line)
	flag, value := "", line
	if found := option.FindStringSubmatch(buildSetting.ReplaceAllString(line, "")); found != nil {
		flag, value = found[1]+found[2], strings.Trim(found[3], `"'`)
	}

	var err error
	switch flag {
	case "-r", "--requirement", "-c", "--constraint":
		if remote.MatchString(value) {
			break
		}
		if strings.HasPrefix(strings.TrimLeft(flag, "-"), "c") {
			to = constraintsFile
		}
		return p.addFile(to, joinPath(fileDir, value))
	case "-f", "--find-links":
		if !remote.MatchString(value) && !isInImage(value) {
			return fmt.Errorf("the directory %q is on this machine only: %s", value, useDockerfile)
		}
	case "-e", "--editable":
		if !localPath.MatchString(value) && !strings.Contains(value, ":") { // only a URL or a directory can be editable
			value = "./" + value
		}
		line, err = p.convertSource(line, "", value, projectDir)
	default:
		line, err = p.convertRequirement(line, projectDir)
	}

	if line != "" {
		p.lines[to] = append(p.lines[to], line)
	}
	return err
}

// convertRequirement returns the line that pip gets, if any.
func (p *pipReader) convertRequirement(line, projectDir string) (string, error) {
	if line == "" || strings.HasPrefix(line, "-") { // pip judges its other options
		return line, nil
	}

	found := requirement.FindStringSubmatch(line)
	hasScheme := strings.Contains(line, "://") || strings.HasPrefix(line, "git+")
	switch {
	case localPath.MatchString(line), found == nil && hasScheme:
		return p.convertSource(line, "", line, projectDir)
	case found == nil:
		return "", errors.New(`write a package as NAME or NAME==VERSION. For conda's packages, save "conda env export" as environment.yml`)
	}

	name, extras, rest := found[1], found[2], found[3]
	if source, isDirect := strings.CutPrefix(rest, "@"); isDirect {
		return p.convertSource(line, name+extras, strings.TrimSpace(source), projectDir)
	}
	if p.isRootProject(name) && strings.HasPrefix(rest, "==") { // "conda env export" and "pip list" print an editable project like this
		p.warn("%s is taken to be the project in %s, and is not installed from an index", name, p.root)
		return "", p.addOwn(p.root, extras, "", line)
	}
	if hasMarker := strings.Contains(rest, ";"); notForLinux.MatchString(normalize(name)) && !hasMarker {
		p.leftOut = append(p.leftOut, name)
		return "", nil
	}
	return line, nil
}

// convertSource is convertRequirement for a line with a URL or path. Named is the package with its extras, if the line begins with that.
func (p *pipReader) convertSource(line, named, source, projectDir string) (string, error) {
	name, extras, _ := strings.Cut(named, "[")

	if !localPath.MatchString(source) {
		// For the user's own editable project, "pip freeze" prints the repository of which it is a clone.
		if egg := eggName.FindStringSubmatch(source); egg != nil && strings.HasPrefix(line, "-") && p.isRootProject(egg[1]) {
			return "", p.addOwn(p.root, "", "", line)
		}
		if strings.Contains(source, "ssh://") || strings.HasPrefix(source, "git+git@") {
			return "", errors.New(`the installer has no keys for ssh: write git+https://${TOKEN}@HOST/PATH, and add --secret TOKEN`)
		}
		return line, nil
	}

	if name != "" && buildDirectory.MatchString(source) {
		if version := wheelVersion.FindStringSubmatch(source); version != nil {
			return p.convertRequirement(named+"=="+strings.ReplaceAll(version[1], "%2B", "+"), projectDir)
		}
		line, err := p.convertRequirement(named, projectDir)
		if line != "" {
			p.unpinned = append(p.unpinned, name)
		}
		return line, err
	}

	parts := pathAndExtras.FindStringSubmatch(buildSetting.ReplaceAllString(source, ""))
	where, extras := toPath(parts[1]), extras+parts[2]
	dir := joinPath(projectDir, where)
	_, err := os.Stat(dir)
	switch isElsewhere := err != nil; {
	case p.isOfCode(dir):
		return "", p.addOwn(dir, extras, parts[3], line)
	case p.isRootProject(name), isElsewhere && p.isCopyOfRoot(path.Base(where)): // the file was frozen in another copy of the project
		return "", p.addOwn(p.root, extras, parts[3], line)
	case isInImage(where) && !strings.HasPrefix(line, "-"):
		return line, nil
	}
	return "", fmt.Errorf("%q is no directory of the code in %s: move its source there, or %s", where, p.root, useDockerfile)
}

// isCopyOfRoot reports whether a directory's name is that of the root or of its project.
func (p *pipReader) isCopyOfRoot(dir string) bool {
	return p.isRootProject(dir) || strings.EqualFold(dir, filepath.Base(p.root))
}

// addOwn adds one of the user's own packages, which the line names.
func (p *pipReader) addOwn(dir, extras, marker, line string) error {
	project, err := p.addProject(dir)
	if err != nil {
		return err
	}
	project.Extras, project.Marker = append(project.Extras, splitExtras(extras)...), marker

	// The other modes of setuptools keep links beside the code, which no job has.
	for _, found := range buildSetting.FindAllStringSubmatch(line, -1) {
		if setting := strings.Trim(found[1], `"'`); !strings.HasPrefix(normalize(setting), "editable-mode=") {
			project.Settings = append(project.Settings, setting)
		}
	}
	return nil
}

// toPath returns a path or the URL of a file as a path with slashes.
func toPath(text string) string {
	if rest, isURL := strings.CutPrefix(text, "file:"); isURL {
		text = strings.TrimPrefix(rest, "//")
		if plain, err := url.PathUnescape(text); err == nil {
			text = plain
		}
		if hasDrive := len(text) > 2 && text[2] == ':'; hasDrive {
			text = text[1:]
		}
	}
	return strings.ReplaceAll(text, `\`, "/")
}

// joinPath returns the path on this machine that a file in dir means.
func joinPath(dir, name string) string {
	if name = filepath.FromSlash(toPath(name)); filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

// isInImage reports whether a path can only be meant for the image: it is absolute for Linux, and this machine lacks it.
func isInImage(name string) bool {
	name = toPath(name)
	_, err := os.Stat(name)
	return path.IsAbs(name) && err != nil
}

// placeholder matches a variable that pip fills in.
var placeholder = regexp.MustCompile(`\$\{([A-Z0-9_]+)\}`)

// ListPlaceholders returns the names of the variables that the requirements and constraints need, each once.
func (s *Spec) ListPlaceholders() (names []string) {
	for _, found := range placeholder.FindAllStringSubmatch(s.Files[requirementsFile]+s.Files[constraintsFile], -1) {
		names = append(names, found[1])
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
