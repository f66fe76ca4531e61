package container

import (
	"context"
	"path"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/cli/platform"
	"ddocker/protocol"
)

// CodeFlags say which directory a new container gets a copy of.
type CodeFlags struct {
	Dir       string // empty: none
	none, Yes bool
}

// Sends reports whether a directory is to be sent.
func (o *CodeFlags) Sends() bool { return o.Dir != "" && !o.none }

// ScanCode lists what --code sends, and makes its place the working directory, or the start of a relative one. The tree
// is nil if nothing is sent.
func (o *CreateOptions) ScanCode(ctx context.Context, system platform.System) (*code.Tree, error) {
	if !o.Code.Sends() {
		return nil, nil
	}
	tree, err := code.Scan(ctx, o.Code.Dir, system)
	if err != nil {
		return nil, err
	}
	tree.Confirmed = o.Code.Yes
	if config := o.Request.Config; !path.IsAbs(config.WorkingDir) {
		config.WorkingDir = path.Join(code.Dir, config.WorkingDir)
	}
	return tree, nil
}

// PrepareImage pulls the image if --pull says so. With a tree, o gets an image that has the tree on top.
func PrepareImage(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *CreateOptions, tree *code.Tree) (err error) {
	if tree != nil {
		if err := checkTimes(ctx, a, *cluster, o); err != nil {
			return err
		}
	}
	if err = image.PullIfAlways(ctx, a, cluster, o.Image, o.Pull); err != nil || tree == nil {
		return err
	}

	made, err := image.SendCode(ctx, a, cluster, tree, o.Image, o.Pull)
	if err == nil {
		o.UseCode(made.Name, o.Image, made.BaseID)
	}
	return err
}

// UseCode makes a code image that of the container, and notes the name and the ID of the image below the directory. The
// container has them, and not the image, because several names of a base share one code image.
func (o *CreateOptions) UseCode(name, base, baseID string) {
	config := o.Request.Config
	if config.Labels == nil {
		config.Labels = map[string]string{}
	}
	o.Image, config.Labels[protocol.LabelCodeBase], config.Labels[protocol.LabelCodeBaseID] = name, base, baseID
}
