package images

import (
	"context"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/image"
)

// ProvideFrom makes sure that this engine has the image with this ID, for a placement that comes from another node with its
// files. The image may have no name, and be on that node alone. It returns the reference for the engine's create.
func (n *Images) ProvideFrom(ctx context.Context, p *ledger.Placement, id, from string) (ref string, err error) {
	n.Cfg.Images.Used(id)
	n.awaitEviction(id)
	if means, err := n.Resolve(ctx, p.Image); err != nil || means == id {
		return p.Image, err
	}
	switch name := n.clusterName(p); {
	case n.findCodeDir(ctx, id) != "":
		err = n.RestoreCode(ctx, id)
	case name != "" && id == p.ImageID:
		err = n.Bring(ctx, id, name, disk.ForImage, nil)
	default:
		want := image.Request{ID: id, Purpose: disk.ForImage, Holders: func() []string { return n.holdersWith(id, from) }}
		if ledger.IsCodeName(p.Image) { // archived code gets its name back when its host is asked for it
			want.Keep = func(ctx context.Context) error { return n.keep(ctx, id, "") }
		}
		if err = n.Cfg.Images.Bring(ctx, want); err != nil {
			err = fmt.Errorf("copy image %s to host %s: %w", ledger.Short(id), n.Cfg.Name, err)
		}
	}
	if err != nil {
		return "", err
	}
	n.Cfg.Images.Used(id)
	if means, err := n.Resolve(ctx, p.Image); err != nil || means == id {
		return p.Image, err
	}
	return n.Cfg.Library.EngineID(ctx, id)
}

// holdersWith is holders with one more node, which the ledger may not list.
func (n *Images) holdersWith(id, node string) []string {
	if on := n.holders(id); node == n.Cfg.ID || slices.Contains(on, node) {
		return on
	}
	return append(n.holders(id), node)
}
