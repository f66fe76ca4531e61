package container

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/packages"
)

// linkedPath matches where "pip install -e" has linked to: a directory in a .pth file, or a package in setuptools' finder.
var linkedPath = regexp.MustCompile(`(?m)^(/.*)$|'(/[^']*)/[^'/]+'`)

// askImageVariables begins to read the variables of o's image. That happens beside the upload, so that no submit waits for it.
func (o *CreateOptions) askImageVariables(ctx context.Context, cluster *apiclient.Connection) (await func() ([]string, error)) {
	base := o.Image
	image := o.inspected
	inspect := func() error { return image.inspect(ctx, cluster, base) }
	first := make(chan error, 1)
	go func() { first <- inspect() }()

	return func() ([]string, error) {
		err := <-first
		if errdefs.IsNotFound(err) { // it has been pulled since
			err = inspect()
		}
		if err != nil && !errdefs.IsNotFound(err) { // the name may have been removed, and the code image does not need it
			return nil, fmt.Errorf("inspect image %s: %w", base, err)
		}
		return image.Config.Env, nil
	}
}

// inspectedImage is the last image that was inspected. An engine with containerd's store takes long for that.
type inspectedImage struct {
	name   string
	Config struct{ Env []string }
}

// inspect makes i the image with a name, unless it is that already.
func (i *inspectedImage) inspect(ctx context.Context, cluster *apiclient.Connection, name string) error {
	if i.name == name {
		return nil
	}
	*i = inspectedImage{}
	if err := cluster.Get(ctx, "/images/"+name+"/json", nil, i); err != nil {
		return err
	}
	i.name = name
	return nil
}

// fitVariables makes the container's programs go with the copy of the code, given the variables of its image.
func (o *CreateOptions) fitVariables(tree *code.Tree, ofImage []string) error {
	config := o.Request.Config
	env := slices.Concat(ofImage, o.Code.lab.env, config.Env)
	if tree != nil { // otherwise the code is an earlier job's, and so are the directories
		if err := o.checkHiddenPrograms(tree, ofImage); err != nil {
			return err
		}
		o.ImportDirs = o.findImportDirs(tree, env)
	}

	// An empty PYTHONPATH says that the installed project is meant, for example for its compiled extensions.
	dirs := slices.Clone(o.ImportDirs)
	if len(dirs) == 0 || slices.Contains(config.Env, "PYTHONPATH=") {
		return nil
	}

	// The user's own choice comes first. What the image or the lab names may be another copy of the project.
	others := strings.FieldsFunc(findVariable(env, "PYTHONPATH"), func(r rune) bool { return r == ':' })
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return slices.Contains(others, dir) })
	if findVariable(config.Env, "PYTHONPATH") != "" {
		dirs, others = others, dirs
	}
	config.Env = slices.DeleteFunc(slices.Clone(config.Env), func(variable string) bool { return strings.HasPrefix(variable, "PYTHONPATH=") })
	config.Env = append(config.Env, "PYTHONPATH="+strings.Join(slices.Concat(dirs, others), ":"))
	return nil
}

// checkHiddenPrograms refuses code that replaces a directory of the image's PATH, such as a .venv: another Python would run.
func (o *CreateOptions) checkHiddenPrograms(tree *code.Tree, ofImage []string) error {
	if o.Packages.File != "" || findVariable(o.Request.Config.Env, "PATH") != "" {
		return nil
	}

	search := findVariable(ofImage, "PATH")
	for dir := range strings.SplitSeq(search, ":") {
		if below, isBelow := strings.CutPrefix(path.Clean(dir), code.Dir+"/"); isBelow && !tree.Has(below) {
			return fmt.Errorf("your code replaces %s, so the image's programs in %s would be gone: install them outside %[1]s, or use --packages or --no-code. "+
				"To do without them, add -e PATH=%[3]s", code.Dir, dir, search)
		}
	}
	return nil
}

// findImportDirs returns the directories of the copy that must come before what "pip install" has put into the image or a home.
func (o *CreateOptions) findImportDirs(tree *code.Tree, env []string) (dirs []string) {
	add := func(dir string) {
		if in := path.Join(code.Dir, dir); tree.Has(dir) && !slices.Contains(dirs, in) {
			dirs = append(dirs, in)
		}
	}

	// Nothing tells what an image has installed, so that holds for every project that can be installed. An environment that has
	// installed it needs no help, and PYTHONPATH would put the project's other directories before the packages.
	isProject := tree.Has("pyproject.toml") || tree.Has("setup.py") || tree.Has("setup.cfg")
	isSettled := o.Packages.installsRoot() && findVariable(env, "PYTHONPATH") == ""
	if isProject && !isSettled {
		for _, f := range tree.Files {
			dir, name := path.Split(f.Path)
			if top := path.Dir(path.Clean(dir)); name == "__init__.py" && dir != "" && dir != "tests/" && (top == "." || top == "src") {
				add(top)
			}
		}
	}

	// An environment on this machine, such as conda's in a shared home, says which other directories it imports.
	bin, _, _ := strings.Cut(findVariable(env, "PATH"), ":")
	if args := slices.Concat(o.Request.Config.Entrypoint, o.Command); len(args) > 0 && path.IsAbs(args[0]) {
		bin = path.Dir(args[0])
	}
	site := filepath.Join(path.Dir(bin), "lib", "python3*", "site-packages")
	lists, _ := filepath.Glob(filepath.Join(site, "*.pth")) // a path that is no valid pattern has no links
	finders, _ := filepath.Glob(filepath.Join(site, "__editable__*.py"))
	for _, file := range slices.Concat(lists, finders) {
		text, _ := os.ReadFile(file) // nor has a file that cannot be read
		for _, found := range linkedPath.FindAllStringSubmatch(string(text), -1) {
			add(packages.FindBelow(tree.Root, cmp.Or(found[1], found[2], "/")))
		}
	}
	return dirs
}

// findVariable returns the last value of a variable in a list of NAME=VALUE.
func findVariable(env []string, name string) (value string) {
	for _, variable := range env {
		if rest, isMeant := strings.CutPrefix(variable, name+"="); isMeant {
			value = rest
		}
	}
	return value
}
