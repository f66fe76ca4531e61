package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/protocol"
)

// Earlier is a member of a job from which a new container takes its code, its packages or its image, unless flags name others.
//
// The member's code image has all three. Other code takes the place of its top layer, so the packages and the image below them
// stay exactly as they were, even if they have no names any more.
type Earlier struct {
	Member *protocol.Member // with its Run
	Labels map[string]string
	// KeepsCode and KeepsImage say that no flag has replaced them.
	KeepsCode, KeepsImage bool

	hasNewPackages bool // set by ChooseImage
	isOwn          bool // the caller can run the code image as it is
}

func (e *Earlier) hasCode() bool { return e != nil && image.IsCodeImage(e.Member.Run.Image) }

func (e *Earlier) givesCode() bool { return e.hasCode() && e.KeepsCode }

// givesBase reports whether the container's code lies on what is below the member's.
func (e *Earlier) givesBase() bool { return e.hasCode() && e.KeepsImage && !e.hasNewPackages }

func (e *Earlier) submitted() protocol.SubmittedImage {
	return protocol.FindSubmittedImage(e.Member.Run.Image, e.Member.Run.ImageID, e.Labels)
}

// TakeEarlier makes o build on a member. It must follow the flags, and precede ReadFiles.
func (o *CreateOptions) TakeEarlier(e *Earlier) {
	o.Earlier = e
	if e.KeepsCode {
		o.Code.Dir = ""
	}
	if e.KeepsImage {
		o.Image = e.submitted().Name
	}

	// Another directory may ask for other packages.
	file := e.Labels[protocol.LabelPackagesFile]
	if o.Packages.File == "" && o.Code.Sends() && e.submitted().Environment != "" && filepath.IsLocal(file) {
		o.Packages.File, o.Packages.isInherited = filepath.Join(o.Code.Dir, file), true
	}
}

// InstallsPackages reports whether the container gets an environment from its file of packages.
func (o *CreateOptions) InstallsPackages() bool {
	return o.Packages.File != "" && (o.Earlier == nil || o.Earlier.hasNewPackages)
}

// readWithEarlierCode is ReadFiles for a container with a member's code.
func (o *CreateOptions) readWithEarlierCode(ctx context.Context, a *command.App) (err error) {
	o.startInCode()
	if o.Code.lab, err = readLabOptions(ctx, a); err != nil || o.Packages.File == "" {
		return err
	}
	return o.readPackages(ctx, a, nil)
}

// ChooseImage gives o the image on which it builds, in the version that the member had. It must follow ReadFiles.
func (o *CreateOptions) ChooseImage(ctx context.Context, cluster *apiclient.Connection) (err error) {
	e := o.Earlier
	run, submitted := e.Member.Run, e.submitted()
	isUnchanged := o.Packages.isInherited && e.KeepsImage && !o.Packages.DiffersFrom(e.Labels)
	e.hasNewPackages = o.Packages.File != "" && !isUnchanged

	keepsEnvironment := submitted.Environment != "" && !e.hasNewPackages
	if !e.KeepsImage {
		if keepsEnvironment {
			return fmt.Errorf("the packages of %s were installed for its image: add --packages FILE for the new one", e.Member.Name)
		}
		return nil
	}

	// Without code, or on an image without code, there is no top layer to replace.
	if !e.givesCode() && !o.Code.Sends() || !e.hasCode() {
		e.KeepsImage = false
	}
	if e.givesBase() {
		if e.isOwn = hasImage(ctx, cluster, run.Image, run.ImageID) == nil; e.isOwn {
			o.Image = run.Image
		}
		return nil
	}

	name, id := submitted.Name, submitted.ID
	if keepsEnvironment {
		name, id = submitted.Environment, ""
		if !e.hasCode() {
			id = run.ImageID
		}
		o.copyLabels(protocol.LabelPackagesBase, protocol.LabelPackagesFile)
	}
	o.Image, err = pinImage(ctx, cluster, name, id)
	if errdefs.IsNotFound(err) {
		return fmt.Errorf("%s has run on a version of image %s that the cluster no longer has: choose another with --image", e.Member.Name, name)
	}
	return err
}

// pinImage returns a name if it still means the image with the ID, and otherwise the ID. An empty ID stands for any.
func pinImage(ctx context.Context, cluster *apiclient.Connection, name, id string) (string, error) {
	if err := hasImage(ctx, cluster, name, id); err == nil || id == "" {
		return name, err
	}
	return id, hasImage(ctx, cluster, id, id)
}

func hasImage(ctx context.Context, cluster *apiclient.Connection, ref, id string) error {
	var found struct{ ID string }
	if err := cluster.Get(ctx, "/images/"+ref+"/json", nil, &found); err != nil {
		return err
	}
	if id != "" && found.ID != id {
		return errdefs.ErrNotFound
	}
	return nil
}

func (o *CreateOptions) copyLabels(names ...string) {
	for _, name := range names {
		if value := o.Earlier.Labels[name]; value != "" {
			o.setLabel(name, value)
		}
	}
}

// useEarlier is the end of PrepareImage for a container with a member's code, or with a tree in place of that.
func (o *CreateOptions) useEarlier(ctx context.Context, a *command.App, cluster *apiclient.Connection, tree *code.Tree) (err error) {
	e, base, terms := o.Earlier, o.Image, o.Pull
	if e.givesBase() {
		base, terms.Policy = e.Member.Run.Image, image.PullNever
	}

	made := protocol.CodeImage{Name: base}
	if tree != nil {
		made, err = image.SendCode(ctx, a, cluster, tree, base, terms, o.Hosts...)
	} else if !e.givesBase() || !e.isOwn {
		made, err = image.CopyCode(ctx, a, cluster, e.Member, e.Labels[protocol.LabelCodeCommit], base, terms)
	}
	if err != nil {
		return err
	}

	o.UseCode(made.Name, base, made.BaseID)
	if e.givesBase() {
		o.UseCode(made.Name, cmp.Or(e.submitted().Environment, e.Labels[protocol.LabelCodeBase]), e.Labels[protocol.LabelCodeBaseID])
		o.copyLabels(protocol.LabelPackagesBase, protocol.LabelPackagesFile)
	}
	if err := o.inspected.inspect(ctx, cluster, made.Name); err != nil {
		return fmt.Errorf("inspect image %s: %w", made.Name, err)
	}
	return o.fitVariables(tree, o.inspected.Config.Env)
}

// errNeedsCode refuses packages that would mix today's sources with a member's code.
var errNeedsCode = errors.New("--packages installs projects from this directory, which may not go with the job's code: add --code to send the directory, too")

// ReadSecrets returns the caller's values for these names of --secret.
func ReadSecrets(a *command.App, names []string) (map[string]string, error) {
	found, err := readSecrets(a, names)
	values := map[string]string{}
	for _, variable := range found.env {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	return values, err
}
