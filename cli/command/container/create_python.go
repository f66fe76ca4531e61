package container

import (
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
	"ddocker/cli/command"
)

// These warnings are about Python environments that do not go with a copy of the code.

// findHiddenPrograms begins to look for directories of the image's PATH that the code replaces, such as a .venv. That happens beside
// the upload, so that no submit waits for it. The result prints the warning, once the cluster has the image.
func (o *CreateOptions) findHiddenPrograms(ctx context.Context, a *command.App, cluster *apiclient.Connection, tree *code.Tree) (warn func()) {
	base := o.Image
	var image struct{ Config struct{ Env []string } }
	inspect := func() error { return cluster.Get(ctx, "/images/"+base+"/json", nil, &image) }
	first := make(chan error, 1)
	go func() { first <- inspect() }()

	return func() {
		if errdefs.IsNotFound(<-first) { // it has been pulled since
			_ = inspect() // without an answer there is no warning
		}

		for dir := range strings.SplitSeq(findVariable(image.Config.Env, "PATH"), ":") {
			if below, isBelow := strings.CutPrefix(path.Clean(dir), code.Dir+"/"); isBelow && !tree.Has(below) {
				a.Warn(fmt.Sprintf("your code replaces %s, so what the image has in %s is gone: install it outside %[1]s, or use --packages or --no-code", code.Dir, dir))
				return
			}
		}
	}
}

// warnOfLinkedProject warns if the command's Python is an environment on this machine, such as conda's in a shared home, into which
// "pip install -e" has linked the code's directory. The container would import that directory, with all later edits.
func (o *CreateOptions) warnOfLinkedProject(a *command.App, tree *code.Tree) {
	env := o.Request.Config.Env
	if findVariable(env, "PYTHONPATH") != "" {
		return
	}

	bin, _, _ := strings.Cut(findVariable(env, "PATH"), ":")
	if len(o.Command) > 0 && path.IsAbs(o.Command[0]) {
		bin = path.Dir(o.Command[0])
	}
	if !path.IsAbs(bin) {
		return
	}

	// A link is a line of a .pth file, or a string in setuptools' finder.
	link := regexp.MustCompile(`(?m)(^|')` + regexp.QuoteMeta(strings.ToValidUTF8(tree.Root, "")) + `(/|'|$)`)
	site := filepath.Join(path.Dir(bin), "lib", "python3*", "site-packages")
	lists, _ := filepath.Glob(filepath.Join(site, "*.pth")) // a path that is no valid pattern has no warning
	finders, _ := filepath.Glob(filepath.Join(site, "__editable__*.py"))
	for _, file := range slices.Concat(lists, finders) {
		if text, err := os.ReadFile(file); err == nil && link.Match(text) {
			a.Warn(fmt.Sprintf("%s imports your project from %s, so later edits would change this container: to import the copy, add -e PYTHONPATH=%s/src:%[3]s",
				path.Dir(bin), tree.Root, code.Dir))
			return
		}
	}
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
