package images

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	named "github.com/distribution/reference"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// IdentifyImages returns the images that a request names, so that the caller's right to them can be
// checked. The right to read them has a check of its own, which it makes at once.
func (a *Images) IdentifyImages(c *fleet.Call) (things []fleet.Thing, err error) {
	refs := []string{c.Ref}
	switch query := c.URL.Query(); c.Row.Path {
	case fleet.PathSave:
		refs = a.savedNames(c, query["names"])
	case fleet.PathSaveOne:
		refs = a.savedNames(c, refs)
	case fleet.PathPush:
		if refs, err = a.pushedNames(c.Ref, query.Get("tag")); err != nil {
			return nil, err
		}
	}
	for _, ref := range refs {
		if c.Row.May == fleet.ReadImage {
			if err := a.checkNamed(c, ref); err != nil {
				return nil, err
			}
			continue
		}

		t, err := a.IdentifyImage(c.Context(), ref)
		if err != nil {
			return nil, err
		}
		if len(t.Owners) == 0 && c.Method == wire.Del && !a.Who(c).Admin() {
			t.Owners = a.listBuilders(c.Context(), ref)
		}
		things = append(things, t)
	}
	return things, nil
}

// checkNamed is [Images.CheckImage] for a request that is about the image. One that is missing gets the answer of one that is hidden.
func (a *Images) checkNamed(c *fleet.Call, ref string) error {
	err := a.CheckImage(c, ref)
	if err == nil && a.OnlyOwn(c) {
		_, err = a.FindImage(c.Context(), ref)
	}
	return err
}

// pushedNames returns the names that a push includes: one, or all of a repository.
func (a *Images) pushedNames(repo, tag string) (names []string, err error) {
	if tag != "" {
		return []string{repo + ":" + tag}, nil
	}
	repo, _, _ = ledger.CutHost(repo)
	ref, err := named.ParseNormalizedNamed(repo)
	if err != nil {
		return nil, wire.Invalid("%s", err)
	}
	for _, f := range a.repository(named.FamiliarName(ref)) {
		names = append(names, f.Name)
	}
	return names, nil
}

// IdentifyImage returns the image that a reference means, with its owners. By name, that is the owner of
// the name; by ID, the owners of all its names. An image without names belongs to those who have
// made it.
func (a *Images) IdentifyImage(ctx context.Context, ref string) (fleet.Thing, error) {
	t := fleet.Thing{Name: "image " + ref, Unknown: ledger.NoImage(ref)}
	if name, ok := ledger.ImageName(ref); ok {
		if i := a.claimed(name); i != nil {
			t.Owners = []string{i.Owner}
			return t, nil
		}
	}
	if members := a.findArchivedCode(ref); len(members) > 0 { // only a caller with the right may have it restored
		t.Identity, t.Owners = fleet.ImageIdentity(members[0].ImageID, members[0].Image), []string{members[0].Owner}
		return t, nil
	}
	found, err := a.FindImage(ctx, ref)
	if err != nil {
		return t, err
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		names := l.ImageNames(found.ID)
		if found.Name != "" && found.Node == "" {
			names = []string{found.Name}
		}
		t.Identity = fleet.ImageIdentity(found.ID, names...)
		if len(names) == 0 {
			t.Owners, t.Shared = l.ImageOwners(found.ID), l.IsImagePublic(found.ID)
		}
		for _, name := range names {
			if i := l.Image(name); i != nil {
				t.Owners = append(t.Owners, i.Owner)
				t.Shared = t.Shared || l.IsImageShared(i)
			}
		}
	})
	return t, nil
}

// seesImage reports whether the caller may know of the image with the name.
func (a *Images) seesImage(c *fleet.Call, name string) bool {
	sees := a.Visibility(c)
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return seesName(l, sees, name) })
}

// nameFree refuses to move a name without an owner, unless the caller is an admin. Such names are those of images
// that hosts had before they joined.
func (a *Images) nameFree(c *fleet.Call, name string) error {
	old := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
	if old == nil || a.Who(c).Admin() || old.Owner != "" {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: "the name of image " + name + " is taken, and only admins may reuse it: choose another name"}
}

// VisibleImages removes from the list the images that the caller may not read, and the names that the caller may not see. The
// caller's tags of an image that is no longer shared stay, without its labels, so that they can be removed.
func (a *Images) VisibleImages(c *fleet.Call, list []*ListedImage) []*ListedImage {
	if c.Caller.Admin() {
		return list
	}

	builders := sync.OnceValue(func() map[string]string { return a.findBuilders(c.Context()) })
	onlyOwn, sees := a.OnlyOwn(c), a.Visibility(c)
	return slices.DeleteFunc(list, func(i *ListedImage) bool {
		all := len(i.tags)
		isUnowned := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return hasNoOwner(l, i.ID) })
		reads := isUnowned && all == 0 && builders()[i.ID] == c.Caller.Name
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			isNew := isUnowned && slices.ContainsFunc(i.tags, func(tag string) bool { return isUnpublished(l, tag) })
			reads = reads || isNew || c.Caller.Reads(l.ImageContents(i.ID, c.Caller.Name))
			if !reads {
				i.tags = slices.DeleteFunc(i.tags, func(tag string) bool { return i.extra.Owners[tag] != c.Caller.Name })
				i.Row["Labels"] = wire.Raw(nil)
			} else if onlyOwn {
				i.tags = visibleTags(l, sees, i.tags)
			}
		})

		maps.DeleteFunc(i.extra.Owners, func(name, _ string) bool { return !slices.Contains(i.tags, name) })
		if len(i.tags) < all {
			i.Row["RepoDigests"] = wire.Raw([]string{}) // digests contain names, too
		}
		return len(i.tags) == 0 && (all > 0 || !reads)
	})
}

// visibleTags returns those of an image's RepoTags that a user may see. An engine with containerd's
// store lists digests by which it has pulled among them. They have no owner, so they are visible only
// if the image has tags, and all of them are.
func visibleTags(l *ledger.Ledger, sees func(owner string) bool, all []string) []string {
	tags := slices.DeleteFunc(slices.Clone(all), func(tag string) bool { return strings.Contains(tag, "@sha256:") })
	count := len(tags)
	if tags = slices.DeleteFunc(tags, func(tag string) bool { return !seesName(l, sees, tag) }); len(tags) < count || count == 0 {
		return tags
	}
	return all
}

// seesName reports whether a user may see the image with the name. Sees says whose things the user may
// see. Names that the ledger does not know are visible to everybody.
func seesName(l *ledger.Ledger, sees func(owner string) bool, tag string) bool {
	name, _, _ := ledger.CutHost(tag)
	is := l.Image(name)
	if is == nil || sees(is.Owner) || l.IsImageShared(is) {
		return true
	}
	return is.Registry && slices.ContainsFunc(l.ImageOwners(is.ID), sees) // the user has pulled it, too
}

// VisibleNames returns those tags and digests of one image that a user sees in the list of images. Digests
// contain names, so they are visible only if the image has tags, and all of them are.
func VisibleNames(l *ledger.Ledger, sees func(owner string) bool, names []string) []string {
	tags := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.Contains(name, "@") })
	all := len(tags)
	if tags = slices.DeleteFunc(tags, func(tag string) bool { return !seesName(l, sees, tag) }); len(tags) < all || all == 0 {
		return tags
	}
	return names
}

// ownImage removes the names that the caller may not see from an engine's description
// of an image or of its history.
func (a *Images) ownImage(c *fleet.Call, told []byte) []byte {
	var list []wire.Row
	var one wire.Row
	if json.Unmarshal(told, &list) != nil {
		if json.Unmarshal(told, &one) != nil {
			return told
		}
		list = []wire.Row{one}
	}
	sees := a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, r := range list {
			for _, key := range []string{"RepoTags", "Tags"} {
				var all []string
				if json.Unmarshal(r[key], &all) != nil || all == nil {
					continue
				}
				own := visibleTags(l, sees, all)
				r[key] = wire.Raw(own)
				if len(own) < len(all) && r["RepoDigests"] != nil {
					r["RepoDigests"] = wire.Raw([]string{}) // digests contain names, too
				}
			}
		}
	})
	if one != nil {
		return wire.Raw(one)
	}
	return wire.Raw(list)
}
