package container

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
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

var (
	// installerSetting matches the variables that configure pip, uv and conda.
	installerSetting = regexp.MustCompile(`^(PIP|UV|CONDA|MAMBA)_`)
	proxySetting     = regexp.MustCompile(`(?i)^\w+_proxy=`)
)

// PackagesFlag is --packages.
type PackagesFlag struct {
	File string
	spec *packages.Spec // nil until readPackages, and without the flag
	path string         // of the file, below the project's directory

	project string // the name of that directory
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

// readPackages reads the file of --packages, if there is one. The tree is nil if no directory is sent.
func (o *CreateOptions) readPackages(a *command.App, tree *code.Tree) (err error) {
	flag := &o.Packages
	if flag.File == "" {
		return nil
	}

	root := filepath.Dir(flag.File)
	if tree != nil {
		root = tree.Root
	}
	if flag.spec, err = packages.Read(flag.File, root, a.ReadLimited); err != nil {
		return err
	}

	flag.path = packages.FindBelow(root, flag.File)
	if whole, err := filepath.Abs(root); err == nil { // otherwise lists show only the file
		flag.project = filepath.Base(whole)
	}
	if tree == nil && len(flag.spec.Projects) > 0 {
		a.Warn("--packages installs only the project's dependencies: send the project itself with --code, or mount it at " + code.Dir)
	}
	for _, dir := range flag.spec.Projects {
		if tree != nil && dir != "." && !slices.ContainsFunc(tree.Files, func(f code.File) bool { return isBelow(f.Path, dir) }) {
			return fmt.Errorf(`--packages: %s needs %s, of which no file is sent: if it is ignored, add the line %q to %s; if it is an empty submodule, run "git submodule update --init"`,
				flag.File, dir, "!/"+dir, code.IgnoreFile)
		}
	}
	return nil
}

// listInstallerVariables returns those of the container's variables that the installer gets. Settings decide what is installed.
// Secrets and proxies only give access, so that changing them builds nothing.
func (o *CreateOptions) listInstallerVariables() (settings, access []string) {
	secrets := strings.Split(o.Request.Config.Labels[protocol.LabelSecrets], ",")
	for _, variable := range o.Request.Config.Env {
		name, _, _ := strings.Cut(variable, "=")
		if slices.Contains(secrets, name) || proxySetting.MatchString(variable) {
			access = append(access, variable)
		} else if installerSetting.MatchString(name) {
			settings = append(settings, variable)
		}
	}
	slices.Sort(settings)
	return settings, access
}

// digestPackages identifies all that decides what is installed on top of a base.
func (o *CreateOptions) digestPackages() string {
	settings, _ := o.listInstallerVariables()
	return o.Packages.spec.Digest(settings...)
}

// findEnvironment returns the user's image with the packages on top of o's image, which may be missing.
func (o *CreateOptions) findEnvironment(ctx context.Context, cluster *apiclient.Connection) (found protocol.Environment, err error) {
	err = cluster.Get(ctx, protocol.PathEnvironment, url.Values{"fromImage": {o.Image}, "digest": {o.digestPackages()}}, &found)
	return found, err
}

// useEnvironment gives o the image with its packages, and builds that if it is missing.
func (o *CreateOptions) useEnvironment(ctx context.Context, a *command.App, cluster *apiclient.Connection) error {
	var found protocol.Environment
	err := image.WithImage(ctx, a, cluster, o.Image, o.Pull, func() (err error) {
		found, err = o.findEnvironment(ctx, cluster)
		return err
	})
	if err == nil && !found.Exists {
		found, err = o.buildOnce(ctx, a, cluster, found.Name)
	}
	if err != nil {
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
	var found protocol.Environment
	if hasBase {
		if found, err = o.findEnvironment(ctx, cluster); err != nil {
			return false, err
		}
	}

	if found.Exists {
		o.Image = found.Name
		fmt.Fprintf(a.Stderr, "The packages of %s are installed already, in %s.\n", o.Packages.File, found.Name)
		return true, nil
	}

	for _, warning := range o.Packages.spec.Warnings {
		a.Warn(warning)
	}
	fmt.Fprintf(a.Stderr, "The packages of %s would be installed first, with %s.\n", o.Packages.File, o.Packages.spec.Installer)
	return false, nil
}

// buildOnce returns the environment once it exists. Of the commands that one user starts at the same time, one builds and the others wait.
func (o *CreateOptions) buildOnce(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string) (protocol.Environment, error) {
	unlock, err := lockEnvironment(ctx, a, name)
	if err != nil {
		return protocol.Environment{}, err
	}
	defer unlock()

	found, err := o.findEnvironment(ctx, cluster)
	if err != nil || found.Exists {
		return found, err
	}
	return o.buildEnvironment(ctx, a, cluster)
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

// RefuseChangedPackages refuses new code for a job if its file of packages is no longer what the job's environment has.
// Image and labels are those of one of its members.
func RefuseChangedPackages(a *command.App, job, image string, labels map[string]string, tree *code.Tree) error {
	file := labels[protocol.LabelPackagesFile]
	if !protocol.FindSubmittedImage(image, "", labels).HasPackages || !filepath.IsLocal(file) {
		return nil
	}

	spec, err := packages.Read(filepath.Join(tree.Root, file), tree.Root, a.ReadLimited)
	if err == nil && spec.Digest() != labels[protocol.LabelPackages] {
		err = fmt.Errorf("%s has changed, and job %s cannot get other packages: to get them, repeat its submit with --rerun; to keep the old ones, undo that change", file, job)
	}
	return err
}
