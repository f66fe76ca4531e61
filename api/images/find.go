package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	named "github.com/distribution/reference"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// FindImage finds the image that a reference means. If the ledger does not know it yet, or cannot
// be read for lack of a quorum, all hosts are asked.
func (a *Images) FindImage(ctx context.Context, ref string) (ledger.FoundImage, error) {
	found, err := a.FindInLedger(ctx, ref)
	var refusal *ledger.Refusal
	if _, _, local := ledger.CutHost(ref); errors.As(err, &refusal) && refusal.Code == ledger.Unknown && !local {
		return a.FindOnHosts(ctx, ref, refusal)
	}
	return found, err
}

// ResolveHostPrefix turns HOST/NAME into NAME@HOST if that host has such an image, the caller may see it, and no image is
// really called HOST/NAME. It returns other references unchanged. The ledger knows only NAME@HOST.
func (a *Images) ResolveHostPrefix(c *fleet.Call, ref string) string {
	host, name := a.CutNode(ref)
	if host == nil {
		return ref
	}
	local := name + "@" + host.Name
	if _, err := a.IdentifyImage(c.Context(), local); err != nil || wire.IsUnknown(a.CheckImage(c, local)) {
		return ref
	}
	if _, err := a.IdentifyImage(c.Context(), ref); !wire.IsUnknown(err) {
		return ref
	}
	return local
}

// ResolveCall applies [Images.ResolveHostPrefix] to the images that a call names.
func (a *Images) ResolveCall(c *fleet.Call) {
	switch c.Row.Path {
	case fleet.PathPush: // the name says where the image goes
	case fleet.PathSave:
		query := c.URL.Query()
		for i, ref := range query["names"] {
			query["names"][i] = a.resolveSaved(c, ref)
		}
		c.URL.RawQuery = query.Encode()
	case fleet.PathSaveOne:
		c.Ref = a.resolveSaved(c, c.Ref)
	default:
		c.Ref = a.ResolveHostPrefix(c, c.Ref)
	}
}

// resolveSaved is [Images.ResolveHostPrefix] for a save, which also takes the name of a whole repository.
func (a *Images) resolveSaved(c *fleet.Call, ref string) string {
	if len(a.repository(ref)) > 0 {
		return ref
	}
	return a.ResolveHostPrefix(c, ref)
}

// FindInLedger finds an image in the ledger. It reads the newest state before it says that there is
// none.
func (a *Images) FindInLedger(ctx context.Context, ref string) (ledger.FoundImage, error) {
	type key struct{ ref string }
	return fleet.Once(ctx, key{ref}, func() (ledger.FoundImage, error) { return a.findInLedger(ctx, ref) })
}

func (a *Images) findInLedger(ctx context.Context, ref string) (ledger.FoundImage, error) {
	a.publishBuilt(ctx, max(fleet.Patience, a.patienceLeft(a.Cfg.Self, time.Now())))
	name, _, _ := ledger.CutHost(ref)
	if _, err := named.ParseAnyReference(name); err != nil {
		return ledger.FoundImage{}, wire.Invalid("%s", err)
	}
	found, refusal := a.imageInLedger(ref)
	if refusal != nil && refusal.Code == ledger.Unknown && a.Cfg.Log.Read(ctx) == nil {
		found, refusal = a.imageInLedger(ref)
	}
	if members := a.findArchivedCode(ref); len(members) > 0 {
		if err := a.restoreCode(ctx, members); err != nil {
			return ledger.FoundImage{}, err
		}
		found, refusal = a.imageInLedger(ref)
	}
	if refusal != nil {
		return found, refusal
	}
	return found, nil
}

// imageInLedger finds an image in this node's copy of the ledger.
func (a *Images) imageInLedger(ref string) (found ledger.FoundImage, refusal *ledger.Refusal) {
	a.Cfg.Log.View(func(l *ledger.Ledger) { found, refusal = l.FindImage(ref) })
	return found, refusal
}

// hasName reports whether the node's engine had the image under the name when it last listed its
// images.
func hasName(n *ledger.Node, id, name string) bool {
	h := n.Holding(id)
	return h != nil && slices.Contains(h.Names, name)
}

// builtID matches the forms in which builders report the ID of an image.
var builtID = regexp.MustCompile(`^(sha256:)?[0-9a-f]{12,64}$`)

// FindOnHosts asks all hosts for an image that the ledger does not know. It returns refusal if no host
// has it.
func (a *Images) FindOnHosts(ctx context.Context, ref string, refusal *ledger.Refusal) (found ledger.FoundImage, err error) {
	name, _ := ledger.ImageName(ref)
	for _, one := range a.Hosts.Each(ctx, "/images/"+ref+"/json", nil) {
		var image struct{ ID string }
		if one.Err != nil || json.Unmarshal(one.Body, &image) != nil || image.ID == "" {
			continue
		}
		removed := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Removing(one.ID, name, image.ID) })
		if !removed {
			return ledger.FoundImage{ID: image.ID, Node: one.ID}, nil
		}
	}
	// An image that was just built here without a name is known to no other host.
	if builtID.MatchString(ref) && !a.Hosts.Answers(a.Cfg.Self) && a.awaitEngine(ctx, a.Cfg.Self) == nil {
		if id, err := a.imageOn(ctx, a.Cfg.Self, ref); err == nil {
			return ledger.FoundImage{ID: id, Node: a.Cfg.Self}, nil
		}
	}
	return found, refusal
}

// FindPublished is FindImage, but if an image exists only on a host and the cluster has no name for
// it yet, its name is published first.
func (a *Images) FindPublished(ctx context.Context, ref string) (ledger.FoundImage, error) {
	found, err := a.FindImage(ctx, ref)
	if _, _, local := ledger.CutHost(ref); err != nil || local || found.Name != "" {
		return found, err
	}
	node := a.publisher(found, ref)
	if node == "" {
		return found, nil
	}
	a.SettleOn(ctx, node)
	if err := a.Cfg.Log.Read(ctx); err != nil {
		return found, err
	}
	if settled, refusal := a.imageInLedger(ref); refusal == nil {
		return settled, nil
	}
	return found, nil
}

// publisher returns the node that must publish the image: one that has it by this name, or by an ID
// that the ledger does not know. It returns "" if ref is an ID that the ledger knows.
func (a *Images) publisher(found ledger.FoundImage, ref string) (node string) {
	name, _ := ledger.ImageName(ref)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(found.Node); n != nil && !n.HasImage(found.ID) {
			node = found.Node
		}
		for _, id := range l.ImageHolders(found.ID) {
			if hasName(l.Node(id), found.ID, name) {
				node = id
			}
		}
	})
	return node
}

// imageCopy is an image on a host, with the name or ID by which its engine knows it.
type imageCopy struct {
	fleet.Host
	Ref string
}

// allCopies returns the hosts that have the image. Those that have it by its name come first, and among
// them this host.
func (a *Images) allCopies(found ledger.FoundImage) (list []imageCopy) {
	for _, one := range a.Hosts.All() {
		if ref := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return refOn(l.Node(one.ID), one.ID, found) }); ref != "" {
			list = append(list, imageCopy{one, ref})
		}
	}
	slices.SortStableFunc(list, func(x, y imageCopy) int { return copyRank(found, x, a.Cfg.Self) - copyRank(found, y, a.Cfg.Self) })
	return list
}

// Copies returns those of [Images.allCopies] whose hosts answer. It waits if all of them have stalled. If there
// is none, the error says why.
func (a *Images) Copies(ctx context.Context, found ledger.FoundImage, ref string) ([]imageCopy, error) {
	list := a.allCopies(found)
	if len(list) == 0 {
		return nil, ledger.NoImage(ref)
	}
	var nodes, names []string
	for _, c := range list {
		nodes, names = append(nodes, c.ID), append(names, c.Name)
	}
	if !slices.ContainsFunc(nodes, a.Hosts.Answers) {
		a.awaitEngine(ctx, nodes...) // after an error they still do not answer
	}
	if list = slices.DeleteFunc(list, func(c imageCopy) bool { return !a.Hosts.Answers(c.ID) }); len(list) == 0 {
		slices.Sort(names)
		return nil, fmt.Errorf("image %s is on host %s, which does not answer: see \"ddocker nodes\"", ref, strings.Join(names, ", "))
	}
	return list, nil
}

// refOn returns the name or ID by which a node's engine knows the image, or "" if the node does not
// have it. N is the node in the ledger, or nil.
func refOn(n *ledger.Node, id string, found ledger.FoundImage) string {
	switch {
	case found.Node != "" && found.Node != id, found.Node == "" && (n == nil || !n.HasImage(found.ID)):
		return ""
	case found.Name != "" && n != nil && hasName(n, found.ID, found.Name):
		return found.Name
	}
	return found.ID
}

// copyRank sorts copies: the lowest is best. A copy without the name counts more than one that is not on the
// preferred node.
func copyRank(found ledger.FoundImage, c imageCopy, preferred string) (rank int) {
	if c.Ref != found.Name {
		rank += 2
	}
	if c.ID != preferred {
		rank++
	}
	return rank
}

// rankCopies returns the [Images.Copies] in the same order on all nodes, since engines differ in sizes and digests. They prefer
// the host that made or pulled the image, which knows the registry's digest.
func (a *Images) rankCopies(ctx context.Context, found ledger.FoundImage, ref string) ([]imageCopy, error) {
	list, err := a.Copies(ctx, found, ref)
	maker := ""
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if names := l.ImageNames(found.ID); len(names) > 0 {
			maker = l.Image(names[0]).Node
		}
	})
	slices.SortFunc(list, func(x, y imageCopy) int {
		return cmp.Or(copyRank(found, x, maker)-copyRank(found, y, maker), strings.Compare(x.Name, y.Name))
	})
	return list, err
}

// copyOf returns the first copy that its host has just confirmed, because the ledger's knowledge of a host is some seconds old.
func (a *Images) copyOf(ctx context.Context, found ledger.FoundImage, ref string) (imageCopy, error) {
	list, err := a.rankCopies(ctx, found, ref)
	if err != nil {
		return imageCopy{}, err
	}
	for i, c := range list {
		_, err := a.Hosts.GetOf(ctx, c.ID, "/images/"+c.Ref+"/json", len(list)-i-1)
		var refused *wire.StatusError
		switch {
		case err == nil:
			return c, nil
		case errors.As(err, &refused) && refused.Status == http.StatusNotFound:
		case ctx.Err() == nil && !wire.IsEngineError(err):
			a.Hosts.NoteSilent(c.ID)
		}
	}
	return imageCopy{}, fmt.Errorf("image %s was on host %s, which no longer lists it: try again in a moment", ref, list[0].Name)
}

// ResolveAncestorFilter replaces references to images in a filter by the cluster's IDs. Those that the ledger
// does not know are left for the engines.
func (a *Images) ResolveAncestorFilter(f wire.Filters) {
	for i, ref := range f["ancestor"] {
		if found, refusal := a.imageInLedger(ref); refusal == nil {
			f["ancestor"][i] = found.ID
		} else if members := a.findArchivedCode(ref); len(members) > 0 {
			f["ancestor"][i] = members[0].ImageID
		}
	}
}
