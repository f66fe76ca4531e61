package cli

import (
	"context"
	"path"

	"ddocker/cli/code"
	"ddocker/cli/platform"
)

// codeFlags say which directory a new container gets a copy of.
type codeFlags struct {
	dir       string // empty: none
	none, yes bool
}

func (o *codeFlags) sends() bool { return o.dir != "" && !o.none }

// scanCode lists what --code sends, and makes its place the working directory, or the start of a relative one. The tree
// is nil if nothing is sent.
func (o *createOptions) scanCode(ctx context.Context, system platform.System) (*code.Tree, error) {
	if !o.code.sends() {
		return nil, nil
	}
	tree, err := code.Scan(ctx, o.code.dir, system)
	if err != nil {
		return nil, err
	}
	tree.Confirmed = o.code.yes
	if config := o.request.Config; !path.IsAbs(config.WorkingDir) {
		config.WorkingDir = path.Join(code.Dir, config.WorkingDir)
	}
	return tree, nil
}

// prepareImage pulls the image if --pull says so. With a tree, o gets an image that has the tree on top.
func (a *app) prepareImage(ctx context.Context, cluster *connection, o *createOptions, tree *code.Tree) (err error) {
	if tree != nil {
		if err := a.checkTimes(ctx, *cluster, o); err != nil {
			return err
		}
	}
	if err = a.pullIfAlways(ctx, cluster, o.image, o.pull); err == nil && tree != nil {
		o.image, err = a.sendCode(ctx, cluster, tree, o.image, o.pull)
	}
	return err
}
