package images

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Pruned is the result of a prune on all hosts.
type Pruned struct {
	ImagesDeleted  fleet.Steps
	SpaceReclaimed uint64
	Ddocker        protocol.PruneExtra `json:",omitzero"`
}

// prunable selects the images that a prune removes.
type prunable struct {
	*fleet.PruneScope
	labels  wire.Filters
	until   int64           // in seconds since 1970: only images made before
	without map[string]bool // IDs of images that a "label!" filter keeps
	named   bool            // also images with names
	// references are patterns, one of which a name must match. With them, images without names stay.
	references []string
	// builders has the users whose builds have left images without names, by ID.
	builders map[string]string
}

// pruneImages removes images without names from all hosts that answer. If the client asks for all
// unused images, it also removes the names of images that no container uses.
func (a *Images) pruneImages(c *fleet.Call, s *fleet.PruneScope) (fleet.CarryOut, error) {
	which, err := a.prunable(c, s)
	if err != nil {
		return nil, err
	}
	var named []namedImage
	if which.named {
		if named, err = a.chooseNames(c, which); err != nil {
			return nil, err
		}
	}
	if s.DryRun && which.takesUnnamed() {
		a.planDangling(c, which)
	}

	return func(http.ResponseWriter) (any, error) {
		done := &Pruned{ImagesDeleted: fleet.Steps{}}
		sizes, users := a.layerSizes(), ledger.See(a.Cfg.Log, findLayerUsers)
		for _, i := range named {
			a.pruneImage(c, i.id, i.names, sizes, users, done)
		}
		if !which.takesUnnamed() {
			return done, nil
		}
		return done, a.pruneDangling(c.Context(), which, done)
	}, nil
}

// prunable reads the request's filters.
func (a *Images) prunable(c *fleet.Call, s *fleet.PruneScope) (which prunable, err error) {
	which.PruneScope = s
	f := which.Filters
	for key := range f {
		if !slices.Contains([]string{"dangling", "label", "label!", "reference", "until"}, key) {
			return which, wire.Invalid("invalid filter '%s'", key)
		}
	}
	which.named = slices.ContainsFunc(f["dangling"], func(v string) bool { return v == "0" || v == "false" })
	for _, pattern := range f["reference"] {
		which.references = append(which.references, familiar(pattern))
	}
	if len(which.references) > 0 && !which.named {
		return which, wire.Invalid("the filter reference selects images with names: add --all")
	}
	if which.takesUnnamed() {
		which.builders = a.findBuilders(c.Context())
	}

	which.labels = wire.Filters{}
	if len(f["label"]) > 0 {
		which.labels["label"] = f["label"]
	}
	if which.until, err = fleet.PruneUntil(f["until"]); err == nil {
		which.without, err = a.labelled(c, f["label!"])
	}
	return which, err
}

// has reports whether the prune includes the image.
func (p *prunable) has(id string, created int64) bool { return created < p.until && !p.without[id] }

// takesUnnamed reports whether the prune may include any image without a name.
func (p *prunable) takesUnnamed() bool { return len(p.references) == 0 }

// chooseUnnamed reports whether the prune takes a host's copy of an image without a name.
func (a *Images) chooseUnnamed(which prunable, on fleet.Host, i danglingImage) bool {
	owners := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return l.ImageOwners(i.ID) })
	owner := which.builders[i.ID]
	for _, user := range owners { // an image that a colleague has, too, is not the caller's alone
		if owner == "" || which.Reaches(owner) {
			owner = user
		}
	}

	return which.has(i.ID, i.Created) && which.Choose(protocol.Effect{
		Change: protocol.ChangeRemoved, Kind: protocol.ItemImage, ID: i.ID, Name: ledger.Short(strings.TrimPrefix(i.ID, "sha256:")),
		Owner: owner, Hosts: []string{on.Name}, State: on.ID + " " + i.ID,
	})
}

// namedImage is an image, with those of its names that a prune takes.
type namedImage struct {
	id    string
	names []string
}

// chooseNames returns the names of images that no container uses.
func (a *Images) chooseNames(c *fleet.Call, which prunable) (chosen []namedImage, err error) {
	if err := a.Cfg.Log.Read(c.Context()); err != nil { // without a quorum nothing is proposed: see unname
		return nil, err
	}
	images, err := a.ListAll(c, url.Values{"filters": {which.labels.String()}})
	if err != nil {
		return nil, err
	}

	kept := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) map[string]bool { return findKept(l, which.Without, listChosenBases(images)) })
	for _, i := range images {
		var names, hosts []string
		for _, node := range a.Holders(i.ID) { // a name goes from all hosts at once
			hosts = append(hosts, a.Hosts.Name(node))
		}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if !which.has(i.ID, i.created) || kept[i.ID] {
				return
			}
			for _, name := range l.ImageNames(i.ID) {
				isMeant := len(which.references) == 0 || matches(name, which.references)
				if !isMeant {
					continue
				}
				image := l.Image(name)
				state := fmt.Sprint(i.ID, " ", image.Index)
				if which.Choose(protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemImage, ID: name, Name: name, Owner: image.Owner, Hosts: hosts, State: state}) {
					names = append(names, name)
				}
			}
		})
		if len(names) > 0 {
			chosen = append(chosen, namedImage{i.ID, names})
		}
	}
	return chosen, nil
}

// pruneImage removes all names of an image. If a container has started to use the image in the
// meantime, it keeps its last name.
func (a *Images) pruneImage(c *fleet.Call, id string, names []string, sizes map[string]int64, users layerUsers, done *Pruned) {
	on := a.Holders(id)
	before := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) footprint { return measureImage(l, id, on) })
	var index uint64
	for _, name := range names {
		at, err := a.removeName(c, ledger.Unname{Name: name, ID: id})
		if err != nil {
			a.Log.Debug("image name not pruned", "name", name, "err", err)
			continue
		}
		index = at
		done.ImagesDeleted.Add(engine.RemovedImage{Untagged: name})
	}
	for node, removed := range a.Settle(c.Context(), on, index) {
		var space int64
		for _, one := range removed {
			space += sizes[one.Deleted]
		}
		if slices.Contains(removed, engine.RemovedImage{Deleted: id}) {
			space = cmp.Or(space, users.release(before, node)) // containerd's store names no layers
		}
		done.SpaceReclaimed += uint64(space)
		done.ImagesDeleted.Add(removed...)
	}
}

// layerSizes returns the sizes in bytes of all layers of named images. An engine reports which layers
// it removed, but not their sizes.
func (a *Images) layerSizes() map[string]int64 {
	sizes := map[string]int64{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, i := range l.Images() {
			for _, layer := range i.Layers {
				sizes[layer.Chain] = layer.Size
			}
		}
	})
	return sizes
}

// labelled returns the IDs of the images that have any of the labels.
func (a *Images) labelled(c *fleet.Call, labels []string) (map[string]bool, error) {
	ids := map[string]bool{}
	for _, label := range labels {
		images, err := a.ListAll(c, url.Values{"filters": {wire.Filters{"label": {label}}.String()}})
		if err != nil {
			return nil, err
		}
		for _, i := range images {
			ids[i.ID] = true
		}
	}
	return ids, nil
}
