package images

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// CheckImage returns an error if the caller may not read the image that a reference means, and so may not run, mount, tag or build
// on it. An image that the cluster does not have passes. The refusal has the code [ledger.Unknown] if the caller may not know of the
// image, or should pull it.
func (a *Images) CheckImage(c *fleet.Call, ref string) error {
	if c.Caller.Admin() {
		return nil
	}

	// Only a caller with the right may have archived code restored.
	if members := a.findArchivedCode(ref); len(members) > 0 {
		return a.checkContents(c, ref, ledger.Contents{Owner: members[0].Owner})
	}
	// An engine may have the tag before the claim ends. A pull waits for that.
	if name, _ := ledger.ImageName(ref); name != "" {
		if i := a.claimed(name); i != nil && i.Owner != c.Caller.Name {
			return ledger.NoImage(ref)
		} else if i != nil {
			return nil
		}
	}

	found, err := a.FindImage(c.Context(), ref)
	switch {
	case wire.IsUnknown(err):
		return nil
	case err != nil:
		return err
	case found.Name != "" && found.Node == "" && a.hidesName(c, found):
		return a.refusePrivate(c, ref, found, ledger.NoImage(ref))
	case a.readsID(c, found.ID):
		return nil
	}

	a.ReadSoon(c.Context()) // the image may have been made or shared through another node a moment ago
	return a.refusePrivate(c, ref, found, a.checkContents(c, ref, a.findContents(c, ref, found)))
}

// readsID reports whether the ledger lets the caller read an image.
func (a *Images) readsID(c *fleet.Call, id string) bool {
	return c.Caller.Reads(ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.Contents { return l.ImageContents(id, c.Caller.Name) }))
}

// hidesName reports whether the setting "visibility" keeps the caller from using a name, even if the image has a shared one too.
func (a *Images) hidesName(c *fleet.Call, found ledger.FoundImage) bool {
	return !a.seesImage(c, found.Name) && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return !l.IsImagePublic(found.ID) && !slices.Contains(l.ImageOwners(found.ID), c.Caller.Name)
	})
}

// idPrefix matches what an engine may take for an image's ID, or for the start of one.
var idPrefix = regexp.MustCompile(`^(?:sha256:)?[0-9a-f]{1,64}$`)

// findContents returns who may read an image. It asks the hosts about one for which the ledger has no owner.
func (a *Images) findContents(c *fleet.Call, ref string, found ledger.FoundImage) (contents ledger.Contents) {
	var isUnowned, isNew bool
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		contents, isUnowned = l.ImageContents(found.ID, c.Caller.Name), hasNoOwner(l, found.ID)
		isNew = !idPrefix.MatchString(ref) && isUnpublished(l, ref)
	})
	switch {
	case !isUnowned || contents.Shared:
		return contents
	case isNew:
		return ledger.Contents{Shared: true}
	}

	if of := a.ImageConfig(c.Context(), ref).Labels[engine.LabelFiles]; of != "" {
		return ledger.Contents{Owner: a.findFilesOwner(of)}
	}
	return ledger.Contents{Owner: a.findBuilders(c.Context())[found.ID]}
}

// hasNoOwner reports whether the ledger has neither a name nor an owner for an image.
func hasNoOwner(l *ledger.Ledger, id string) bool {
	return len(l.ImageNames(id)) == 0 && len(l.ImageOwners(id)) == 0
}

// isUnpublished reports whether an engine's tag is yet to enter the ledger, as after a pull with the host's own Docker.
func isUnpublished(l *ledger.Ledger, tag string) bool {
	name, isName := ledger.ImageName(tag)
	return isName && !ledger.IsBaseName(name) && l.Image(name) == nil
}

// checkContents returns the refusal of an image whose contents the caller may not read, or nil.
func (a *Images) checkContents(c *fleet.Call, ref string, contents ledger.Contents) error {
	t := fleet.Thing{Name: "image " + ref, Owners: []string{contents.Owner}, Shared: contents.Shared, Unknown: ledger.NoImage(ref)}
	t.Share = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return adviseSharing(l, ref, contents.Owner) })
	return a.May(c, fleet.Reads, &t)
}

// adviseSharing returns the command with which the owner shares an image, or "" if she has no name for it.
func adviseSharing(l *ledger.Ledger, ref, owner string) string {
	found, _ := l.FindImage(ref) // an image that is not found has no names
	for _, name := range slices.Concat([]string{found.Name}, l.ImageNames(found.ID)) {
		if i := l.Image(name); i != nil && i.ID == found.ID && i.Owner == owner {
			return "ddocker image share " + name
		}
	}
	return ""
}

// recordImage makes a user an owner of an image on a node, which has got no name. Ref is its ID there, or in the cluster.
func (a *Images) recordImage(ctx context.Context, node, ref, user string) error {
	return a.record(ctx, node, ref, ledger.RecordImage{User: user})
}

// recordTimeout bounds the wait for a leader of one who has made an image.
const recordTimeout = 30 * time.Second

// record completes and proposes a record of an image on a node, also if the client has gone.
func (a *Images) record(ctx context.Context, node, ref string, r ledger.RecordImage) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()

	if r.ID, err = a.imageOn(ctx, node, ref); err == nil {
		if len(a.Holders(r.ID)) == 0 {
			a.SettleOn(ctx, node) // makes it list its images
		}
		_, err = a.Decide(ctx, ledger.Command{RecordImage: &r})
	}
	if err != nil {
		return fmt.Errorf(`host %s has image %s, but the cluster could not record whose it is: see "ddocker nodes", and try again: %w`, a.Hosts.Name(node), ref, err)
	}
	return nil
}
