package container

import (
	"context"
	"path"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/cli/platform"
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
	if err = image.PullIfAlways(ctx, a, cluster, o.Image, o.Pull); err == nil && tree != nil {
		o.Image, err = image.SendCode(ctx, a, cluster, tree, o.Image, o.Pull)
	}
	return err
}
