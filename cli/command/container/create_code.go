package container

import (
	"cmp"
	"context"
	"path"

	"github.com/moby/moby/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/protocol"
)

// CodeFlags say which directory a new container gets a copy of.
type CodeFlags struct {
	Dir       string // empty: none
	none, Yes bool
	lab       labOptions // set by ReadFiles
}

// Sends reports whether a directory is to be sent.
func (o *CodeFlags) Sends() bool { return o.Dir != "" && !o.none }

// ReadFiles lists what --code sends, and reads the file of --packages. It makes the code's place the working directory, or the
// start of a relative one. The tree is nil if nothing is sent.
func (o *CreateOptions) ReadFiles(ctx context.Context, a *command.App) (tree *code.Tree, err error) {
	if o.Earlier.givesCode() {
		return nil, o.readWithEarlierCode(ctx, a)
	}
	if !o.Code.Sends() {
		return nil, o.readPackages(ctx, a, nil)
	}

	// The cluster is asked meanwhile, so that no submit waits for it.
	asked := make(chan error, 1)
	go func() {
		var err error
		o.Code.lab, err = readLabOptions(ctx, a)
		asked <- err
	}()
	tree, err = code.Scan(ctx, o.Code.Dir, a.System)
	if err = cmp.Or(err, <-asked); err != nil {
		return nil, err
	}

	tree.Confirmed = o.Code.Yes
	tree.MeetsMounts = WritesToMounts(o.Request.HostConfig) || WritesToMounts(&container.HostConfig{Mounts: o.Code.lab.mounts})
	o.startInCode()

	config := *o.Request.Config
	if o.Command != nil {
		config.Cmd = o.Command
	}
	if err := o.NewPathCheck(a, tree).Check(&config, o.Request.HostConfig); err != nil {
		return nil, err
	}
	return tree, o.readPackages(ctx, a, tree)
}

func (o *CreateOptions) startInCode() {
	if config := o.Request.Config; !path.IsAbs(config.WorkingDir) {
		config.WorkingDir = path.Join(code.Dir, config.WorkingDir)
	}
}

// addsToImage reports whether the container gets code or packages on top of the image that the user has named.
func (o *CreateOptions) addsToImage() bool { return o.Code.Sends() || o.Packages.File != "" }

// PrepareImage pulls the image if --pull says so. With packages or a tree, o gets an image that has them on top.
func PrepareImage(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *CreateOptions, tree *code.Tree) (err error) {
	if o.addsToImage() {
		if err := checkTimes(ctx, a, *cluster, o); err != nil {
			return err
		}
	}
	if err := image.PullIfAlways(ctx, a, cluster, o.Image, o.Pull); err != nil {
		return err
	}

	// A directory that is too large must not be refused only after the installation.
	if tree != nil {
		if err := image.CheckCodeSize(ctx, a, tree); err != nil {
			return err
		}
		tree.Confirmed = true
	}
	if o.InstallsPackages() {
		if err := o.useEnvironment(ctx, a, cluster); err != nil {
			return err
		}
	}
	if o.Earlier.givesCode() || o.Earlier.givesBase() {
		return o.useEarlier(ctx, a, cluster, tree)
	}
	if tree == nil {
		return nil
	}

	awaitVariables := o.askImageVariables(ctx, cluster)
	made, err := image.SendCode(ctx, a, cluster, tree, o.Image, o.Pull, o.Hosts...)
	if err != nil {
		return err
	}
	ofImage, err := awaitVariables()
	if err != nil {
		return err
	}

	o.UseCode(made.Name, o.Image, made.BaseID)
	return o.fitVariables(tree, ofImage)
}

// UseCode makes a code image that of the container, and notes the name and the ID of the image below the directory. The
// container has them, and not the image, because several names of a base share one code image.
func (o *CreateOptions) UseCode(name, base, baseID string) {
	o.Image = name
	o.setLabel(protocol.LabelCodeBase, base)
	o.setLabel(protocol.LabelCodeBaseID, baseID)
}

func (o *CreateOptions) setLabel(name, value string) {
	config := o.Request.Config
	if config.Labels == nil {
		config.Labels = map[string]string{}
	}
	config.Labels[name] = value
}
