package images

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/image"
)

// An engine with containerd's store makes partial images: see package image/store. They run, but the
// engine cannot push or save them. So their names move to a whole manifest of the same image.

// needsCompleting reports whether one of the engine's images is partial, unless an attempt to complete
// it has failed recently.
func (n *Images) needsCompleting(ctx context.Context, own string) bool {
	known, _ := n.identity(own)
	if time.Since(known.incomplete) < LookAgain || time.Since(known.whole) < LookAgain {
		return false
	}
	if n.Cfg.Library.IsPartial(ctx, own) {
		return true
	}

	// Otherwise each stock would look for the files of all layers of all images.
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if known, ok := n.identities[own]; ok && ctx.Err() == nil {
		known.whole = time.Now()
		n.identities[own] = known
	}
	return false
}

// completeStock completes the partial images that have names. The caller must not hold Naming.
func (n *Images) completeStock(ctx context.Context, s *Stock) {
	for _, i := range s.partial {
		n.completeImage(ctx, i.ID, i.Refs)
	}
}

// completeImage makes a whole manifest for a partial image, and gives it those of the names that the
// partial one still has. It reports whether that succeeded. The partial manifest stays, because a
// running build may refer to it. The caller must not hold Naming.
func (n *Images) completeImage(ctx context.Context, partial string, names []string) bool {
	id, err := n.Identify(ctx, partial)
	whole := ""
	if err == nil {
		whole, err = n.Cfg.Library.Complete(ctx, id)
	}
	if err == nil {
		err = n.moveTags(ctx, partial, whole, names)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, image.ErrNotFound) {
		n.Log.Warn("an image cannot be copied, saved or pushed from this host", "names", names, "image", ledger.Short(id), "err", err)
		n.Mu.Lock()
		defer n.Mu.Unlock()
		if known, ok := n.identities[partial]; ok {
			known.incomplete = time.Now()
			n.identities[partial] = known
		}
	}
	return err == nil
}

// moveTags gives the names that one of the engine's images has to another.
func (n *Images) moveTags(ctx context.Context, from, to string, names []string) error {
	if err := n.Naming.Acquire(ctx); err != nil {
		return err
	}
	defer n.Naming.Release()
	for _, name := range names {
		if !isName(name) {
			continue
		}
		own, _, _, err := n.Cfg.Engine.ImageLayers(ctx, name)
		if err == nil && own == from && from != to {
			err = n.Cfg.Engine.TagImage(ctx, to, name)
		}
		if err != nil && !engine.IsNotFound(err) {
			return err
		}
	}
	return nil
}

// completeName completes the image that has the name on this engine, if it is partial. After a failure
// Reconcile tries again.
func (n *Images) completeName(ctx context.Context, name string) {
	if !n.Cfg.Library.OwnIDs() {
		return
	}
	if own, _, _, err := n.Cfg.Engine.ImageLayers(ctx, name); err == nil && n.Cfg.Library.IsPartial(ctx, own) {
		n.completeImage(ctx, own, []string{name})
	}
}

// replacePartial is completeName for an image that a pull or a commit has just made. No build refers to
// it yet, so its partial manifest is removed. Own is the engine's ID; name may be empty.
func (n *Images) replacePartial(ctx context.Context, own, name string) {
	if n.Cfg.Library.IsPartial(ctx, own) && n.completeImage(ctx, own, []string{name}) {
		n.removeManifest(ctx, own)
	}
}

// removeManifest removes one of several manifests of an image, unless it has a tag or a digest or is in
// use. One that stays is removed with the image.
func (n *Images) removeManifest(ctx context.Context, own string) {
	list, err := n.Cfg.Engine.Images(ctx)
	if slices.ContainsFunc(list, func(i engine.Image) bool { return i.ID == own && len(i.Refs) == 0 }) {
		_, err = n.Cfg.Engine.RemoveImage(ctx, own, false)
	}
	if err != nil {
		n.Log.Debug("second manifest of an image kept", "manifest", ledger.Short(own), "err", err)
	}
}

// requireWhole returns the engine's ID of a whole manifest of a loaded image. An engine accepts an
// archive that lacks layers, but such an image does not run.
func (n *Images) requireWhole(ctx context.Context, own string, i ledger.Image) (string, error) {
	if !n.Cfg.Library.IsPartial(ctx, own) {
		return own, nil
	}
	whole, err := n.Cfg.Library.Complete(ctx, i.ID)
	if errors.Is(err, image.ErrIncomplete) {
		return "", &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf(
			"the archive lacks layers of image %s, and host %s does not have them: save the image again", i.Name, n.Cfg.Name)}
	}
	return whole, err
}
