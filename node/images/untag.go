package images

import (
	"context"
	"errors"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// The list of images may be outdated when a name is changed, because commits, builds and plain docker
// do not wait for Naming. So each removal looks at the engine again right before. So does each tag,
// because it would take the name from another image.

// untag removes a name from the image with this cluster's ID. The image goes with its last name. A
// name stays if it means another image by now, or if an image is being made for it here.
func (n *Images) untag(ctx context.Context, name, id string, force bool) ([]engine.RemovedImage, error) {
	making := false
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		making = slices.ContainsFunc(l.Claims(n.Cfg.ID), func(i *ledger.Image) bool { return i.Name == name })
	})
	if making {
		return nil, nil
	}
	if means, err := n.Resolve(ctx, name); err != nil || means != id {
		return nil, err
	}
	return n.removeImage(ctx, name, force)
}

// removeImage makes the engine remove an image, or a name of it, and returns what was removed, with
// the cluster's IDs.
func (n *Images) removeImage(ctx context.Context, ref string, force bool) ([]engine.RemovedImage, error) {
	removed, err := n.Cfg.Engine.RemoveImage(ctx, ref, force)
	for i := range removed {
		if known, ok := n.identity(removed[i].Deleted); ok && known.err == nil {
			removed[i].Deleted = known.id
		}
	}
	return removed, err
}

// drop removes an image that has no name any more, with all manifests that the engine has of it. Own
// is the engine's ID of one of them, id the cluster's.
func (n *Images) drop(ctx context.Context, own, id string) (removed []engine.RemovedImage, err error) {
	list, err := n.Cfg.Engine.Images(ctx)
	if err != nil {
		return nil, err
	}
	all, named := []string{own}, false
	for _, i := range list {
		if known, _ := n.identity(i.ID); i.ID != own && known.id == id {
			all = append(all, i.ID)
		}
		named = named || slices.Contains(all, i.ID) && slices.ContainsFunc(i.Refs, isName)
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) { named = named || len(l.ImageNames(id)) > 0 })
	if named || own == "" {
		return nil, nil
	}
	for _, one := range all {
		parts, failed := n.removeImage(ctx, one, false)
		removed = append(removed, parts...)
		if err == nil || engine.IsNotFound(err) {
			err = failed
		}
	}
	return removed, err
}

// tag gives an image one more name, unless another image has it here. Own is the engine's ID, or
// empty if the engine could not identify the image; id is the cluster's.
func (n *Images) tag(ctx context.Context, own, id, name string) error {
	if own == "" {
		return nil
	}
	err := n.nameFreeHere(ctx, name, id)
	if err == nil {
		return n.Cfg.Engine.TagImage(ctx, own, name)
	}
	if _, taken := errors.AsType[*ledger.Refusal](err); taken {
		return nil
	}
	return err
}
