package container

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/lockedfile"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/cli/packages"
	"ddocker/cli/platform"
	"ddocker/protocol"
)

// PackagesFlag is --packages.
type PackagesFlag struct {
	File string
	spec *packages.Spec // nil until readPackages, and without the flag
	path string         // of the file, below the project's directory

	project     string // the name of that directory
	isInherited bool   // from the job that is repeated
}

func (f *PackagesFlag) set(file string) error {
	switch {
	case file == "": // mostly from a variable that was not set
		return errors.New("name a file")
	case f.File != "" && f.File != file:
		return errors.New(`name only one file, which can name others with "-r FILE"`)
	}
	f.File = file
	return nil
}

// installsRoot reports whether the directory that is sent is a project of the environment.
func (f *PackagesFlag) installsRoot() bool {
	return f.spec != nil && slices.ContainsFunc(f.spec.Projects, func(p *packages.Project) bool { return p.Dir == "." && p.IsInstalled() })
}

// readPackages reads the file of --packages, if there is one. The tree is nil if no directory is sent.
func (o *CreateOptions) readPackages(ctx context.Context, a *command.App, tree *code.Tree) (err error) {
	flag := &o.Packages
	if flag.File == "" {
		return nil
	}

	file, choices := packages.SplitChoices(flag.File)
	root := filepath.Dir(file)
	if tree != nil {
		root = tree.Root
	}
	if flag.spec, err = packages.Read(flag.File, root, a.ReadLimited); err != nil {
		return err
	}
	if tree == nil { // otherwise they were read with the code
		if o.Code.lab, err = readLabOptions(ctx, a); err != nil {
			return err
		}
	}

	// The code of an earlier job was sent from where the user is now, if from anywhere on this machine.
	flag.path = packages.FindBelow(root, file)
	if o.Earlier.givesCode() {
		flag.path = packages.FindBelow(".", file)
	}
	if flag.path != "" && len(choices) > 0 {
		flag.path += "[" + strings.Join(choices, ",") + "]"
	}
	if whole, err := filepath.Abs(root); err == nil { // otherwise lists show only the file
		flag.project = filepath.Base(whole)
	}
	if len(flag.spec.Projects) == 0 {
		return nil
	}

	if o.Earlier.givesCode() {
		return errNeedsCode
	}
	if tree == nil {
		a.Warn("--packages does not save the project's code: send it with --code, or mount it at " + code.Dir)
		if !slices.ContainsFunc(flag.spec.Projects, func(p *packages.Project) bool { return p.IsBuilt }) {
			return nil
		}
		if tree, err = code.Scan(ctx, root, a.System); err != nil {
			return err
		}
	}
	for _, p := range flag.spec.Projects {
		if p.Dir != "." && !slices.ContainsFunc(tree.Files, func(f code.File) bool { return isBelow(f.Path, p.Dir) }) {
			return fmt.Errorf(`--packages: %s needs %s, of which no file is sent: if it is ignored, add the line %q to %s; if it is an empty submodule, run "git submodule update --init"`,
				flag.File, p.Dir, "!/"+p.Dir, code.IgnoreFile)
		}
	}
	return addSources(ctx, a, flag.spec, tree)
}

func addSources(ctx context.Context, a *command.App, spec *packages.Spec, tree *code.Tree) error {
	sent := make([]string, len(tree.Files))
	for i, f := range tree.Files {
		sent[i] = f.Path
	}
	return spec.AddSources(ctx, sent, a.ReadLimited)
}

// useEnvironment gives o the image with its packages, and builds that if it is missing.
func (o *CreateOptions) useEnvironment(ctx context.Context, a *command.App, cluster *apiclient.Connection) error {
	w := o.wantEnvironment(a, cluster)
	if err := w.findCommits(ctx, true); err != nil {
		return err
	}

	var found keyedEnvironment
	err := image.WithImage(ctx, a, cluster, o.Image, o.Pull, func() (err error) {
		if err = w.findCUDA(ctx); err == nil {
			found, err = w.find(ctx)
		}
		return err
	})
	if err == nil && !found.Exists {
		found, err = w.buildOnce(ctx, found.Name)
	}
	if err != nil {
		return err
	}
	w.remember(found)
	if err := w.checkCPUBuilds(ctx, found); err != nil {
		return err
	}

	// The environment has these labels from its first use, but several names of a base and of a file share it.
	o.setLabel(protocol.LabelPackagesBase, o.Image)
	o.setLabel(protocol.LabelPackagesFile, o.Packages.path)
	o.Image = found.Name
	return nil
}

// PlanEnvironment is useEnvironment for a dry run. It says what would be installed, and reports whether the environment exists.
func (o *CreateOptions) PlanEnvironment(ctx context.Context, a *command.App, cluster *apiclient.Connection, hasBase bool) (exists bool, err error) {
	w := o.wantEnvironment(a, cluster)
	if err := w.findCommits(ctx, false); err != nil {
		fmt.Fprintf(a.Stderr, "Whether the packages of %s are installed is unknown: %s.\n", o.Packages.File, err)
		return false, nil
	}

	var found keyedEnvironment
	if hasBase {
		if err = w.findCUDA(ctx); err == nil {
			found, err = w.find(ctx)
		}
		if err != nil {
			return false, err
		}
	}
	if found.Exists {
		if err := w.checkCPUBuilds(ctx, found); err != nil {
			return false, err
		}
		o.Image = found.Name
		fmt.Fprintf(a.Stderr, "The packages of %s are installed already, in %s.\n", o.Packages.File, found.Name)
		return true, nil
	}

	for _, warning := range w.spec.Warnings {
		a.Warn(warning)
	}
	if earlier, _ := w.findEarlier(ctx); earlier.Exists {
		fmt.Fprintf(a.Stderr, "The environment of %s would be updated first, with %s.\n", o.Packages.File, w.spec.Installer)
	} else {
		fmt.Fprintf(a.Stderr, "The packages of %s would be installed first, with %s.\n", o.Packages.File, w.spec.Installer)
	}
	return false, nil
}

// buildOnce returns the environment once it exists. Of the commands that one user starts at the same time, one builds and the others wait.
func (w *wanted) buildOnce(ctx context.Context, name string) (keyedEnvironment, error) {
	unlock, err := lockEnvironment(ctx, w.a, name)
	if err != nil {
		return keyedEnvironment{}, err
	}
	defer unlock()

	found, err := w.find(ctx)
	if err != nil || found.Exists {
		return found, err
	}
	if found, err = w.build(ctx, found); err == nil {
		w.remember(found) // for those who wait
	}
	return found, err
}

// lockEnvironment waits until no other command with this home builds the environment. The lock only saves work, so a home that
// cannot have it is no error.
func lockEnvironment(ctx context.Context, a *command.App, name string) (unlock func(), err error) {
	dir := filepath.Join(a.OwnDir(), "locks")
	if a.Home() == "" || platform.MakePrivateDir(a.OwnDir()) != nil || platform.MakePrivateDir(dir) != nil {
		return func() {}, nil
	}

	locked := make(chan func())
	go func() {
		_, tag := image.SplitTag(name)
		unlock, err := lockedfile.MutexAt(filepath.Join(dir, filepath.Base(tag))).Lock()
		if err != nil {
			unlock = func() {}
		}

		select {
		case locked <- unlock:
		case <-ctx.Done():
			unlock()
		}
	}()

	for patience := time.After(time.Second); ; {
		select {
		case unlock := <-locked:
			return unlock, nil
		case <-patience:
			fmt.Fprintln(a.Stderr, "Waiting for another command of yours, which installs the same packages.")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// DiffersFrom reports whether the file asks for other packages than a container with these labels has.
func (f *PackagesFlag) DiffersFrom(labels map[string]string) bool {
	return f.spec != nil && f.spec.Digest() != labels[protocol.LabelPackages]
}

// HasChangedPackages reports whether the file of packages in a tree asks for others than a code image or its member, given its labels.
func HasChangedPackages(ctx context.Context, a *command.App, image string, labels map[string]string, tree *code.Tree) (bool, error) {
	file := labels[protocol.LabelPackagesFile]
	if protocol.FindSubmittedImage(image, "", labels).Environment == "" || !filepath.IsLocal(file) {
		return false, nil
	}

	spec, err := packages.Read(filepath.Join(tree.Root, file), tree.Root, a.ReadLimited)
	if err == nil {
		err = addSources(ctx, a, spec, tree)
	}
	return err == nil && spec.Digest() != labels[protocol.LabelPackages], err
}
