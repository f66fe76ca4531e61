package images

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	named "github.com/distribution/reference"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A builder reads any image of its engine. These functions keep it to those that the caller may read.

// checkSource refuses an image that a build names and the caller may not read.
func (a *Images) checkSource(c *fleet.Call, ref string) error {
	if _, err := named.ParseAnyReference(ref); err != nil {
		return nil // the builder reports it
	}

	// Many users may need one base at the same time. Each builder then asks the registry, with its own user's login.
	if name, _ := ledger.ImageName(ref); a.isYetToCome(name) {
		return nil
	}

	err := a.CheckImage(c, ref)
	if name, _, hasDigest := strings.Cut(ref, "@"); hasDigest && err == nil && strings.LastIndex(name, ":") > strings.LastIndex(name, "/") {
		return a.checkSource(c, name)
	}
	if wire.IsUnknown(err) { // the builder would not pull it, because its engine has the name
		return wire.Forbidden(`image %[1]s is none that you can use: if a registry has it, run "docker pull %[1]s" first`, ref)
	}
	return cmp.Or(err, a.refuseBaseWithChanges(ref))
}

// isYetToCome reports whether a name is claimed, and no engine has reported it.
func (a *Images) isYetToCome(name string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		i := l.Image(name)
		return i != nil && i.ID == "" && !slices.ContainsFunc(l.Nodes(), func(n *ledger.Node) bool { return hasTag(n, name) })
	})
}

func hasTag(n *ledger.Node, name string) bool {
	return n != nil && slices.ContainsFunc(n.Observed.Images, func(h ledger.Holding) bool { return slices.Contains(h.Names, name) })
}

// listHiddenNames returns the cluster's names of the images that the caller may not read, sorted. It leaves out those for which this
// node's BuildKit would ask a registry, where the caller's own login counts: claims, and pulled images, that its engine lacks.
func (a *Images) listHiddenNames(c *fleet.Call) (names []string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, i := range l.Images() {
			contents := ledger.Contents{Owner: i.Owner}
			if i.ID != "" {
				contents = l.ImageContents(i.ID, c.Caller.Name)
			}

			mayBePulled := i.ID == "" || i.Registry
			if !c.Caller.Reads(contents) && (!mayBePulled || hasTag(l.Node(a.Cfg.Self), i.Name)) {
				names = append(names, i.Name)
			}
		}
	})
	return names
}

// listHiddenHoldings returns the images of a node that the caller may not read.
func (a *Images) listHiddenHoldings(c *fleet.Call, node string) (hidden []ledger.Holding) {
	built := a.Local.ReadBuilt().Images
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(node); n != nil {
			hidden = slices.DeleteFunc(slices.Clone(n.Observed.Images), func(h ledger.Holding) bool {
				isOwnStage := hasNoOwner(l, h.ID) && built[h.ID].User == c.Caller.Name
				return isOwnStage || c.Caller.Reads(l.ImageContents(h.ID, c.Caller.Name))
			})
		}
	})
	return hidden
}

// matchHiddenImages returns a regular expression for BuildKit's identifiers of the images that the caller may not read, in every
// spelling. Containerd's store keeps images without a name as moby-dangling.
func (a *Images) matchHiddenImages(c *fleet.Call) string {
	hidden := []string{`moby-dangling`}
	for _, name := range a.listHiddenNames(c) {
		if repo, isLatest := strings.CutSuffix(name, ":latest"); isLatest {
			hidden = append(hidden, regexp.QuoteMeta(repo)+"$")
		}
		hidden = append(hidden, regexp.QuoteMeta(name))
	}
	for _, h := range a.listHiddenHoldings(c, a.Cfg.Self) {
		hidden = append(hidden, `.*[@/]`+h.ID)
		for _, name := range h.Names {
			if _, digest, isDigest := strings.Cut(name, "@"); isDigest {
				hidden = append(hidden, `.*@`+regexp.QuoteMeta(digest))
			}
		}
	}
	return `^docker-image[^:]*://((index\.)?docker\.io/)?(library/)?(` + strings.Join(hidden, "|") + `)(@.*)?$`
}

// refuseUnchecked refuses a build whose images cannot be known, if the node has any that the caller may not read.
func (a *Images) refuseUnchecked(c *fleet.Call, node, why, remedy string) error {
	if len(a.listHiddenHoldings(c, node)) == 0 {
		return nil
	}
	return wire.Forbidden("host %s has private images, and cannot tell which images this build reads, because %s: %s", a.Hosts.Name(node), why, remedy)
}

// prepareBases checks the images that a Dockerfile names, and copies them to the node if the cluster has them. Otherwise the engine
// would ask a registry for them. It goes on after a refusal: "ddocker build" sends a Dockerfile only for the copies.
func (a *Images) prepareBases(c *fleet.Call, node string, refs []string) (refused error) {
	for _, ref := range refs {
		err := a.checkSource(c, ref)
		if err == nil {
			a.bringBase(c.Context(), node, ref)
			err = a.checkTriggers(c, node, ref)
		}
		refused = cmp.Or(refused, err)
	}
	return refused
}

// checkTriggers checks the images that the ONBUILD steps of a base name.
func (a *Images) checkTriggers(c *fleet.Call, node, base string) error {
	if _, err := named.ParseAnyReference(base); err != nil || c.Caller.Admin() {
		return nil
	}

	var facts struct{ Config struct{ OnBuild []string } }
	text, err := a.Hosts.GetOf(c.Context(), node, "/images/"+base+"/json", 0)
	if wire.IsEngineError(err) { // the builder gets the same error, or pulls the image
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, &facts)
	}
	for _, trigger := range facts.Config.OnBuild {
		refs, _ := BaseImages(trigger, nil, false)
		for _, ref := range refs {
			err = cmp.Or(err, a.checkSource(c, ref))
		}
	}
	return err
}

// bringBase copies an image to the node if the cluster has it and the node does not.
func (a *Images) bringBase(ctx context.Context, node, ref string) {
	name, ok := ledger.ImageName(ref)
	if !ok {
		return
	}
	var id string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		n, i := l.Node(node), l.Image(name)
		if i != nil && i.ID != "" && n != nil && !n.HasImage(i.ID) {
			id = i.ID
		}
	})
	if id == "" {
		return
	}
	if err := a.CopyImage(ctx, node, id, name); err != nil {
		a.Log.Warn("cannot fetch the base image of a build", "image", name, "err", err)
	}
}
