package images

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/image"
	"ddocker/node/host"
)

// ReviveImage makes sure that this engine has the image of an archived member, and returns the reference for a create. Code is
// the result of [Images.ArchiveCode]. The error wraps [image.ErrNotFound] if no host has the base.
func (n *Images) ReviveImage(ctx context.Context, code, imageID string) (ref string, err error) {
	n.awaitEviction(imageID)
	if code != "" {
		err = n.ReviveCode(ctx, imageID)
	} else if _, err = n.Cfg.Library.EngineID(ctx, imageID); errors.Is(err, image.ErrNotFound) {
		err = n.bringBase(ctx, imageID, nil)
	}
	if err != nil {
		return "", err
	}
	return n.Cfg.Library.EngineID(ctx, imageID)
}

// ReviveCode brings an image from this host's archive back into the engine and the cluster, under its old name. To the
// [CodeCache] that is a new submit. The error wraps [image.ErrNotFound] if the archive lacks the code, or all hosts its base.
func (n *Images) ReviveCode(ctx context.Context, id string) error {
	dir := n.findCodeDir(ctx, id)
	if dir == "" {
		return fmt.Errorf("%w: %s", image.ErrNotFound, id)
	}
	member := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.MemberWithCodeOn(n.Cfg.ID, id) })
	if member != nil && n.holdCode(ctx, member) {
		return nil
	}

	err := n.settleCodeRemovals(ctx)
	if err == nil {
		err = n.loadCode(ctx, dir, member)
	}
	if err != nil {
		return fmt.Errorf("restore image %s from the archive of host %s: %w", ledger.Short(id), n.Cfg.Name, err)
	}
	return nil
}

// holdCode reports whether the engine has a member's image under its name, and keeps the cache from removing it just now.
func (n *Images) holdCode(ctx context.Context, p *ledger.Placement) bool {
	if means, _ := n.Resolve(ctx, p.Image); means != p.ImageID || n.ClusterImageID(p.Image) != p.ImageID {
		return false
	}
	if !p.IsDormant() {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	renew := ledger.NameImage{Image: ledger.Image{Name: p.Image, ID: p.ImageID}, Renew: true}
	_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{NameImage: &renew})
	return ledger.RefusalIn(err) == nil // without a leader, nothing is removed either
}

// loadCode loads an archived image. It gets the member's name and owner, unless the member is nil.
func (n *Images) loadCode(ctx context.Context, dir codeDir, member *ledger.Placement) error {
	im, err := dir.readImage()
	if err != nil {
		return err
	}
	base, err := image.BaseOf(im)
	if err != nil {
		return err
	}

	if _, err = n.Cfg.Library.EngineID(ctx, base.ID); errors.Is(err, image.ErrNotFound) {
		err = n.recoverBase(ctx, base)
	}
	if err != nil {
		return err
	}

	want := image.Request{ID: im.ID, Purpose: disk.ForCode, Recipe: &image.Recipe{Image: im, From: base.ID, OpenTop: dir.openLayer}}
	if member != nil {
		want.Keep = func(ctx context.Context) error {
			return n.NameImage(ctx, "", ledger.Image{Name: member.Image, ID: im.ID, Owner: member.Owner})
		}
	}
	return n.Cfg.Images.Bring(ctx, want)
}

// recoverBase brings back a base that was removed with plain docker. Any image with the same layers will do, such as the
// original after a new pull.
func (n *Images) recoverBase(ctx context.Context, base *image.Image) error {
	sources := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []string { return l.ImagesWithLayer(base.Top().Chain) })
	failure := n.explainLostBase(base.ID)
	for _, id := range sources {
		if failure = n.bringBase(ctx, id, nil); failure == nil {
			return n.bringBase(ctx, base.ID, &image.Recipe{Image: base, From: id})
		}
	}
	return failure
}

func (n *Images) explainLostBase(id string) error {
	return fmt.Errorf("%w: the job's base image %s was removed from host %s, and no other host that answers has it: "+
		"pull or load the image with which the job was submitted, and try again", image.ErrNotFound, ledger.Short(id), n.Cfg.Name)
}

// bringBase makes sure that this engine has an image that archived members need. Without a recipe it comes from another host.
func (n *Images) bringBase(ctx context.Context, id string, recipe *image.Recipe) error {
	if recipe != nil {
		keep := func(ctx context.Context) error { return n.nameBase(ctx, id) }
		return n.Cfg.Images.Bring(ctx, image.Request{ID: id, Purpose: disk.ForCode, Recipe: recipe, Keep: keep})
	}

	err := n.Bring(ctx, id, "", disk.ForImage, nil)
	if _, isUnavailable := errors.AsType[*image.UnavailableError](err); isUnavailable && len(n.holders(id)) == 0 {
		return n.explainLostBase(id)
	}
	return err
}

// nameBase protects an image of this engine from prunes with plain docker, which sees no container of it.
func (n *Images) nameBase(ctx context.Context, id string) error {
	name := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string { return l.BaseName(id) })
	return n.NameImage(ctx, "", ledger.Image{Name: name, ID: id})
}

// tendArchive revives the code of the members that are queued again, so that other hosts can take them too. It also names the
// images of dormant members that have lost their names. Tried has the images that it leaves alone, and gets those that it tries.
func (n *Images) tendArchive(ctx context.Context, tried map[string]bool) (failed error) {
	var awaited, nameless []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.Live(n.Cfg.ID) {
			if p.HasArchivedCode() && p.Waits() && len(l.ImageNames(p.ImageID)) == 0 {
				awaited = append(awaited, p.ImageID)
			}
		}
		nameless = slices.DeleteFunc(slices.Clone(l.ArchiveBases(n.Cfg.ID)), func(id string) bool {
			return len(l.ImageNames(id)) > 0 || !l.Node(n.Cfg.ID).HasImage(id)
		})
	})

	for _, id := range awaited {
		if !tried[id] {
			tried[id] = true
			failed = errors.Join(failed, n.ReviveCode(ctx, id))
		}
	}

	for _, id := range nameless {
		if tried[id] {
			continue
		}
		tried[id] = true

		hasFiles, err := n.hasSavedFiles(ctx, id) // a name would open such an image to other users
		if err == nil && !hasFiles {
			err = n.nameBase(ctx, id)
		}
		failed = errors.Join(failed, err)
	}
	return errors.Join(failed, n.removeUnusedCode(ctx))
}
