package images

import (
	"context"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive"
)

// ListArchiveDamage returns the damaged members of this host's archive. It verifies some more of them first, and waits a
// moment for that.
func (n *Images) ListArchiveDamage(ctx context.Context, isRequested bool) map[string]archive.Damage {
	scrubbed := make(chan struct{})
	go func() {
		defer close(scrubbed)
		n.Cfg.Archive.Scrub(n.Life, isRequested)
	}()
	select {
	case <-scrubbed:
	case <-ctx.Done():
	case <-time.After(3 * time.Second):
	}
	return n.Cfg.Archive.ListDamage()
}

// Recall is [archive.Config.Recall].
func (n *Images) Recall(container string) *archive.Remembered {
	p := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.PlacementOf(container) })
	if p == nil {
		return nil
	}

	known := &archive.Remembered{
		Name: p.Name, ImageName: p.Image, Image: archive.Image{ID: p.ImageID}, Volumes: p.Volumes, Created: p.Created, Finished: p.Created,
		Labels: map[string]string{engine.LabelPlacement: p.ID},
	}
	if ledger.IsCodeName(p.Image) {
		known.Image.Code = strings.TrimPrefix(p.ImageID, "sha256:")
	}
	if p.End != nil {
		known.Finished, known.ExitCode = p.End.At, p.End.Code
	}
	return known
}

// ListLostBases returns the names of the images that no host has, each with this host's archived members that need it.
func (n *Images) ListLostBases(ctx context.Context) map[string][]string {
	var members []*ledger.Placement
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		isHeld := func(id string) bool { return len(l.ImageHolders(id)) > 0 }
		if lost := slices.DeleteFunc(l.ArchiveBases(n.Cfg.ID), isHeld); len(lost) > 0 { // decoding all members is dear
			members = slices.DeleteFunc(l.Placed(n.Cfg.ID), func(p *ledger.Placement) bool {
				return p.Archive == nil || !slices.Contains(lost, p.Archive.Base)
			})
		}
	})

	needers, nameOf := map[string][]string{}, map[string]string{}
	for _, p := range members {
		if _, isKnown := nameOf[p.Archive.Base]; !isKnown {
			nameOf[p.Archive.Base] = ""
			if !n.canRecoverBase(ctx, p) {
				nameOf[p.Archive.Base] = n.Cfg.Archive.NameImage(p.Container)
			}
		}
		needers[nameOf[p.Archive.Base]] = append(needers[nameOf[p.Archive.Base]], p.Name)
	}
	delete(needers, "")
	return needers
}

// canRecoverBase reports whether some image has the layers below a member's code: see [Images.recoverBase].
func (n *Images) canRecoverBase(ctx context.Context, p *ledger.Placement) bool {
	dir := n.findCodeDir(ctx, p.ImageID)
	if dir == "" {
		return false
	}
	im, err := dir.readImage()
	if err != nil {
		return true // that is damage
	}

	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		isHeld := func(id string) bool { return len(l.ImageHolders(id)) > 0 }
		return slices.ContainsFunc(l.ImagesWithLayer(im.Layers[len(im.Layers)-len(im.CodeLayers())-1].Chain), isHeld)
	})
}
