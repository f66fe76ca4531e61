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

// RestoreImage makes sure that this engine has the image of an archived member, and returns the reference for a create. Code is
// the result of [Images.ArchiveCode]. The error wraps [image.ErrNotFound] if no host has the base.
func (n *Images) RestoreImage(ctx context.Context, code, imageID string) (ref string, err error) {
	n.awaitEviction(imageID)
	if code != "" {
		err = n.RestoreCode(ctx, imageID)
	} else if _, err = n.Cfg.Library.EngineID(ctx, imageID); errors.Is(err, image.ErrNotFound) {
		err = n.fetchBase(ctx, imageID)
	}
	if err != nil {
		return "", err
	}
	return n.Cfg.Library.EngineID(ctx, imageID)
}

// RestoreCode brings an image from this host's archive back into the engine and the cluster, under its old name. To the
// [CodeCache] that is a new submit. The error wraps [image.ErrNotFound] if the archive lacks the code, or all hosts its base.
func (n *Images) RestoreCode(ctx context.Context, id string) error {
	dir := n.findCodeDir(ctx, id)
	if dir == "" {
		return fmt.Errorf("%w: %s", image.ErrNotFound, id)
	}

	// The same files may have several names, and each gets the owner of its first member.
	var lacking []ledger.Image
	isSeen := map[string]bool{}
	members := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.MembersWithCode(id) })
	isLive := slices.ContainsFunc(members, func(p *ledger.Placement) bool { return !p.IsDormant() })
	for _, p := range members {
		name := ledger.Image{Name: p.Image, ID: id, Owner: p.Owner}
		if !isSeen[p.Image] && !n.holdName(ctx, name, isLive) {
			lacking = append(lacking, name)
		}
		isSeen[p.Image] = true
	}
	if len(members) > 0 && len(lacking) == 0 {
		return nil
	}

	// The base may be about to go, too.
	var err error
	if ledger.See(n.Cfg.Log, n.lastCodeRemoval) != 0 {
		_, err = n.SettleImages(ctx, 0)
	}
	if err == nil {
		err = n.loadCode(ctx, dir, lacking)
	}
	if err != nil {
		return fmt.Errorf("restore image %s from the archive of host %s: %w", ledger.Short(id), n.Cfg.Name, err)
	}
	return nil
}

// holdName reports whether this engine and the cluster have an image under a name. Unless a live member uses the image, it
// renews the name, so that the image does not expire just now.
func (n *Images) holdName(ctx context.Context, i ledger.Image, isLive bool) bool {
	if means, _ := n.Resolve(ctx, i.Name); means != i.ID || n.ClusterImageID(i.Name) != i.ID {
		return false
	}
	if isLive {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{NameImage: &ledger.NameImage{Image: i, Renew: true}})
	return ledger.RefusalIn(err) == nil // without a leader, nothing is removed either
}

// loadCode loads an archived image, and gives it those of the names that no other image has.
func (n *Images) loadCode(ctx context.Context, dir codeDir, names []ledger.Image) error {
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

	keep := func(ctx context.Context) (err error) {
		for _, i := range names {
			i.HasChanges = len(im.CodeLayers()) > 1
			if other := n.ClusterImageID(i.Name); other == "" || other == i.ID {
				err = errors.Join(err, ledger.ExceptRefusal(n.NameImage(ctx, "", i)))
			}
		}
		return err
	}
	return n.Cfg.Images.Bring(ctx, image.Request{ID: im.ID, Recipe: &image.Recipe{Image: im, From: base.ID, OpenCode: dir.opener(im)}, Keep: keep})
}

// recoverBase brings back a base that was removed with plain docker. Any image with the same layers will do, such as the
// original after a new pull.
func (n *Images) recoverBase(ctx context.Context, base *image.Image) error {
	sources := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []string { return l.ImagesWithLayer(base.Top().Chain) })
	failure := n.explainLostBase(base.ID)
	for _, id := range sources {
		if failure = n.fetchBase(ctx, id); failure == nil {
			return n.makeBase(ctx, base, id)
		}
	}
	return failure
}

func (n *Images) explainLostBase(id string) error {
	return fmt.Errorf("%w: the job's base image %s was removed from host %s, and no other host that answers has it: "+
		"pull or load the image with which the job was submitted, and try again", image.ErrNotFound, ledger.Short(id), n.Cfg.Name)
}

// makeBase makes and names a base, from an image of this engine that has its layers.
func (n *Images) makeBase(ctx context.Context, base *image.Image, from string) error {
	keep := func(ctx context.Context) error { return n.nameBase(ctx, base.ID) }
	return n.Cfg.Images.Bring(ctx, image.Request{ID: base.ID, Recipe: &image.Recipe{Image: base, From: from}, Keep: keep})
}

// fetchBase copies an image from another host, unless this engine has it.
func (n *Images) fetchBase(ctx context.Context, id string) error {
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

// tendArchive restores the code of the members that are queued again, so that other hosts can take them too. It also names the
// images that only archived members keep. It leaves the images in failed alone, and adds those with which it fails.
func (n *Images) tendArchive(ctx context.Context, failed map[string]bool) (problems error) {
	steps := map[string]func(ctx context.Context, id string) error{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		hasContainer := map[string]bool{}
		for _, p := range l.Live(n.Cfg.ID) {
			if p.Archive == nil {
				hasContainer[p.ImageID] = true
			} else if p.HasArchivedCode() && p.Waits() && len(l.ImageHolders(p.ImageID)) == 0 {
				steps[p.ImageID] = n.RestoreCode
			}
		}

		for _, id := range l.ArchiveBases(n.Cfg.ID) {
			if !hasContainer[id] && len(l.ImageNames(id)) == 0 && l.Node(n.Cfg.ID).HasImage(id) {
				steps[id] = n.nameBase
			}
		}
	})

	for id, step := range steps {
		if failed[id] {
			continue
		}
		if err := step(ctx, id); err != nil {
			failed[id], problems = true, errors.Join(problems, err)
		}
	}
	return errors.Join(problems, n.removeUnusedCode(ctx))
}

// IdentifyArchived is like [Images.Identify], but also takes the cluster's ID of archived code, which its members show.
func (n *Images) IdentifyArchived(ctx context.Context, own string) (string, error) {
	if n.findCodeDir(ctx, own) != "" {
		return own, nil
	}
	return n.Cfg.Library.ConfigID(ctx, own)
}
