package cluster

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// addImages adds an item for each image that a host has, or of which it has layers. The containers of all hosts must be known.
func (s *itemList) addImages(answers []fleet.Answer, disks []hostDisk, p *provenance) {
	sizes := make([]map[string]int64, len(disks))
	for i, one := range answers {
		sizes[i] = disks[i].divideImages(s.ledger, p)
		for _, image := range disks[i].Images {
			part := s.describeImage(image, one.Name, p)
			part.Shared = max(0, image.Size-sizes[i][image.ID])
			s.add(part, one.Name, 0)
		}
	}
	for i, one := range answers {
		delete(sizes[i], "")
		for id, size := range sizes[i] {
			part := s.items[itemKey{protocol.ItemImage, id}]
			if part == nil { // only hosts that do not answer have the image itself
				part = new(s.describeImage(hostImage{ID: id}, one.Name, p))
			}
			s.add(*part, one.Name, size)
		}
	}

	for key, item := range s.items {
		if key.kind == protocol.ItemImage {
			s.noteUsers(item, maps.Keys(s.imageUsers[key.id]))
		}
	}
	for _, image := range p.images {
		s.noteLayersOf(image, p)
	}
}

// describeImage returns the item of an image. A removal leaves the names that other users have given to it.
func (s *itemList) describeImage(image hostImage, host string, p *provenance) protocol.DiskItem {
	part := protocol.DiskItem{Kind: protocol.ItemImage, ID: image.ID, Owner: p.findOwner(s.ledger, image.ID), Created: fromUnix(image.Created)}
	var names []string
	for _, name := range s.ledger.ImageNames(image.ID) {
		if owner := s.ledger.Image(name).Owner; owner == part.Owner || ledger.IsBaseName(name) {
			names = append(names, name)
			part.Removals = append(part.Removals, formatRemoval("/images/"+name, owner, fleet.ImageIdentity(image.ID, name)))
		}
	}

	// Other images have these labels by inheritance.
	if slices.ContainsFunc(names, protocol.IsEnvironment) {
		part.Project = path.Join(image.Labels[protocol.LabelPackagesProject], image.Labels[protocol.LabelPackagesFile])
	}

	if names == nil {
		part.Removals = []string{formatRemoval("/images/"+image.ID, "", fleet.ImageIdentity(image.ID))}
		for _, tag := range image.RepoTags {
			if name, isName := ledger.ImageName(tag); isName { // in the cluster, it means another image
				names = append(names, name+"@"+host)
			}
		}
	}
	part.Name = cmp.Or(strings.Join(names, " "), ledger.Short(image.ID))
	return part
}

// noteLayersOf tells the items for which an image's layers count that their removal would not free those.
func (s *itemList) noteLayersOf(image *tracedImage, p *provenance) {
	users := s.imageUsers[image.ID]
	for n, layer := range image.Layers {
		id := p.makers[layer.Chain]
		item := s.items[itemKey{protocol.ItemImage, id}]
		isMakersLast := n == len(image.Layers)-1 || p.makers[image.Layers[n+1].Chain] != id
		switch {
		case item == nil, id == image.ID, !isMakersLast:
		case len(users) > 0 && layer.Chain == p.images[id].top():
			s.noteUsers(item, maps.Keys(users))
		case len(users) > 0:
			for user := range users {
				s.sharers.add(item, s.nameUser(user))
			}
		case image.isDerived: // it expires with the image below it
		case s.readsImage(image.ID, image.Owner) && s.sees(image.Owner):
			s.sharers.add(item, "image "+image.Name)
		default:
			s.sharers.add(item, "another user's image")
		}
	}
}

func (s *itemList) readsImage(id, owner string) bool {
	return s.who.Manages(owner) || s.who.Reads(s.ledger.ImageContents(id, s.who.Name))
}
