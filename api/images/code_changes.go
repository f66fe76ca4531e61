package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/image"
)

// readChanges returns what identifies the directory in a query, and the whole layer if the query's own has only changes.
func readChanges(query url.Values) (files string, whole *image.Whole, err error) {
	files, below := query.Get("files"), query.Get("whole")
	if files+below == "" {
		return query.Get("digest"), nil, nil
	}
	if below != "" {
		whole = &image.Whole{DiffID: below}
	}
	if !wire.ImageID.MatchString(files) || !wire.ImageID.MatchString(cmp.Or(below, files)) || below == query.Get("digest") {
		return "", nil, wire.Invalid(`"files" and "whole" must be SHA-256 digests, and changes to a directory need both`)
	}
	return files, whole, nil
}

func refuseChanges(why error) error {
	return wire.Refusef(http.StatusPreconditionFailed, "%s: send the whole directory", why)
}

// findWhole returns the ID of a node's image that has a whole layer, or "". Only code that is the caller's own counts, so that a
// digest is not enough to get another user's layer.
func (a *Images) findWhole(c *fleet.Call, diffID, node string) string {
	user := a.Who(c).Name
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		for i := range l.AllImages() {
			below := len(i.Layers) - len(i.CodeLayers())
			if i.Owner != user || i.Borrowed || below == 0 || !ledger.IsCodeName(i.Name) {
				continue
			}
			if i.Layers[below].Chain == image.ChainID(i.Layers[below-1].Chain, diffID) && slices.Contains(l.ImageHolders(i.ID), node) {
				return i.ID
			}
		}
		return ""
	})
}

// keepHoldersOfWhole returns those copies of the base whose hosts also have the layer below the changes.
func (a *Images) keepHoldersOfWhole(c *fleet.Call, code *codeImage, able []imageCopy) ([]imageCopy, error) {
	able = slices.DeleteFunc(able, func(one imageCopy) bool { return a.findWhole(c, code.extension.Whole.DiffID, one.ID) == "" })
	if len(able) == 0 {
		return nil, refuseChanges(image.ErrNeedsWhole)
	}
	return able, nil
}

// nameCode returns the name for a new image. Another image may have the same files in other layers, on a host that does not answer.
// That one keeps the name, by which its members find it.
func (a *Images) nameCode(c *fleet.Call, code *codeImage, id string) string {
	user := a.Who(c).Name
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		isOther := func(p *ledger.Placement) bool { return p.ImageID != id }
		if slices.ContainsFunc(l.MembersWithCode(code.Name), isOther) {
			return l.CodeName(user, code.files+" "+id)
		}
		if i := l.Image(code.Name); i != nil && i.ID != id && i.Owner == user {
			return l.CodeName(user, code.files+" "+id)
		}
		return code.Name
	})
}

// findChanges returns the DiffID of an image's layer of changes, or "". Such an image is flattened on every way out of the cluster.
func (a *Images) findChanges(ctx context.Context, found ledger.FoundImage) (string, error) {
	isKnownFlat := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		names := l.ImageNames(found.ID)
		return len(names) > 0 && !slices.ContainsFunc(names, ledger.IsCodeName)
	})
	if isKnownFlat {
		return "", nil
	}

	copies, err := a.Copies(ctx, found, found.ID)
	if err != nil {
		return "", err
	}
	facts, err := a.readFacts(ctx, copies[0].ID, copies[0].Ref)
	if changes := facts.Config.Labels[image.LabelChanges]; slices.Contains(facts.RootFS.Layers, changes) {
		return changes, err
	}
	return "", err
}

// tagFlat gives a name to the flattened copy of an image, which one of its hosts makes.
func (a *Images) tagFlat(w http.ResponseWriter, c *fleet.Call, found ledger.FoundImage, changes, name string) error {
	ctx := c.Context()
	copies, err := a.Copies(ctx, found, c.Ref)
	if err != nil {
		return err
	}
	if node := copies[0].ID; node != a.Cfg.Self && !c.HandedOver {
		a.HandOver(w, c, node)
		return nil
	}

	var refusal error
	err = a.Cfg.Images.Flatten(ctx, image.Flat{ID: found.ID, Changes: changes, Keep: func(ctx context.Context, id string) error {
		refusal = a.fulfil(ctx, ledger.Claim{Name: name, Owner: a.Who(c).Name}, ledger.Image{ID: id}, nil)
		return refusal
	}})
	if refusal != nil {
		return a.explainTaken(c, name, refusal)
	} else if err != nil {
		return fmt.Errorf("copy image %s on host %s: %w", c.Ref, a.Cfg.Name, err)
	}

	a.follow(ctx)
	w.WriteHeader(http.StatusCreated)
	return nil
}

// saveFlat serves a save of images that a node has, unless none of them has changes.
func (a *Images) saveFlat(w http.ResponseWriter, c *fleet.Call, node string, found []ledger.FoundImage) (isServed bool, err error) {
	var images []image.Flat
	for _, f := range found {
		changes, err := a.findChanges(c.Context(), f)
		if err != nil {
			return false, err
		}
		images, isServed = append(images, image.Flat{ID: f.ID, Name: f.Name, Changes: changes}), isServed || changes != ""
	}
	if !isServed {
		return false, nil
	}
	if node != a.Cfg.Self && !c.HandedOver {
		several := c.WithQuery(c.URL.Query())
		several.URL.Path = fleet.PathSave
		a.HandOver(w, several, node)
		return true, nil
	}

	w.Header().Set("Content-Type", wire.TypeTar)
	if err := a.Cfg.Images.SaveFlat(c.Context(), w, images); err != nil {
		if !errors.Is(err, context.Canceled) {
			a.Log.Warn("could not save an image", "image", found[0].ID, "err", err)
		}
		panic(http.ErrAbortHandler) // the client must not take the part for the whole
	}
	return true, nil
}

// listNamesWithChanges returns the names of the images on which no build may start.
func (a *Images) listNamesWithChanges() (names []string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i := range l.AllImages() {
			if i.HasChanges {
				names = append(names, i.Name)
			}
		}
	})
	slices.Sort(names)
	return names
}

// refuseBaseWithChanges refuses a build's source that has changes.
func (a *Images) refuseBaseWithChanges(ref string) error {
	found, _ := a.imageInLedger(ref) // the builder reports one that is missing
	hasChanges := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return slices.ContainsFunc(l.ImageNames(found.ID), func(name string) bool { return l.Image(name).HasChanges })
	})
	if hasChanges {
		return wire.Forbidden("a build cannot use image %s: %s", ref, image.ErrHasChanges)
	}
	return nil
}
