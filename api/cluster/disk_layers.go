package cluster

import (
	"cmp"
	"maps"
	"slices"

	"ddocker/consensus/ledger"
)

// provenance says for which image each layer counts, on whichever host it is. That is the image that has brought the layer: of those
// that have it, the one with the fewest layers, and then the oldest. So a layer of an environment counts for the environment,
// also on a host that has it only below some code.
type provenance struct {
	images map[string]*tracedImage // the named ones, by ID
	// makers has the IDs of images, by the chain IDs of layers. It has "" for a layer that unrelated images of several owners have.
	makers     map[string]string
	archivists map[string]string // see [ledger.Ledger.ArchiveOwners]
}

// tracedImage is an image under its oldest name, with the owner for whom it counts.
type tracedImage struct {
	ledger.Image

	// isDerived says that the cluster has made the image of another one, for code or for the archive.
	isDerived bool
}

func traceLayers(l *ledger.Ledger) *provenance {
	p := &provenance{images: map[string]*tracedImage{}, makers: map[string]string{}, archivists: l.ArchiveOwners()}
	isUsersName := func(name string) bool { return !ledger.IsCodeName(name) && !ledger.IsBaseName(name) }
	for named := range l.AllImages() {
		if named.ID != "" && p.images[named.ID] == nil {
			i := &tracedImage{Image: l.OldestName(named.ID), isDerived: !slices.ContainsFunc(l.ImageNames(named.ID), isUsersName)}
			i.Owner = p.findOwner(l, i.ID)
			p.images[i.ID] = i
		}
	}

	ordered := slices.SortedFunc(maps.Values(p.images), func(x, y *tracedImage) int {
		return cmp.Or(cmp.Compare(len(x.Layers), len(y.Layers)), cmp.Compare(x.Index, y.Index), cmp.Compare(x.ID, y.ID))
	})
	// Derived images get only the layers that no other image has.
	isTop := map[string]bool{}
	for _, isDerived := range []bool{false, true} {
		for _, i := range ordered {
			if i.isDerived == isDerived && len(i.Layers) > 0 {
				p.claimLayers(i, isTop)
				isTop[i.top()] = true
			}
		}
	}
	return p
}

func (i *tracedImage) top() string { return i.Layers[len(i.Layers)-1].Chain }

// claimLayers gives an image its layers, down to the top layer of an image that has come before.
func (p *provenance) claimLayers(i *tracedImage, isTop map[string]bool) {
	for _, layer := range slices.Backward(i.Layers) {
		id, isTaken := p.makers[layer.Chain]
		switch maker := p.images[id]; {
		case isTop[layer.Chain]:
			return
		case !isTaken:
			p.makers[layer.Chain] = i.ID
		case maker != nil && maker.isDerived == i.isDerived && maker.Owner != i.Owner:
			p.makers[layer.Chain] = ""
		}
	}
}

// findOwner returns the user for whom an image counts, or "". That is the owner of its oldest name, if it has a user's name.
func (p *provenance) findOwner(l *ledger.Ledger, id string) string {
	if oldest := l.OldestName(id); oldest.Name != "" && !ledger.IsBaseName(oldest.Name) {
		return oldest.Owner
	}
	if owners := l.ImageOwners(id); len(owners) > 0 {
		return owners[0]
	}
	return p.archivists[id]
}

func (p *provenance) layersOf(id string) []ledger.Layer {
	if i := p.images[id]; i != nil {
		return i.Layers
	}
	return nil
}

// layerUse is a layer of a host's images.
type layerUse struct {
	size   int64
	images int
}

// divideImages gives each byte of the host's images to one image, by ID. The ID "" has those that count for none.
func (d *hostDisk) divideImages(l *ledger.Ledger, p *provenance) map[string]int64 {
	layers := map[string]*layerUse{}
	for _, image := range d.Images {
		for _, layer := range p.layersOf(image.ID) {
			layers[layer.Chain] = cmp.Or(layers[layer.Chain], &layerUse{size: layer.Size})
			layers[layer.Chain].images++
		}
	}

	sizes, rest, largest := map[string]int64{}, d.LayersSize, int64(0)
	bases, measured := make([][]ledger.Layer, len(d.Images)), map[string]int64{}
	for i, image := range d.Images {
		all := p.layersOf(image.ID)
		bases[i] = slices.DeleteFunc(slices.Clone(all), func(layer ledger.Layer) bool { return layers[layer.Chain].images == 1 })
		shared := image.SharedSize
		if shared < 0 {
			shared = (&ledger.Image{Layers: bases[i]}).Size()
		}
		if len(bases[i]) > 0 {
			top := all[len(bases[i])-1].Chain
			if known, ok := measured[top]; !ok || shared < known { // an image without a name may share more
				measured[top] = shared
			}
		}

		alone := max(0, image.Size-shared)
		p.divide(sizes, alone, image.ID, all[len(bases[i]):])
		rest, largest = rest-alone, max(largest, shared)
	}
	for _, base := range bases {
		scaleLayers(base, measured, layers)
	}

	rest = max(rest, largest) // some engines leave packed layers out of their sum
	give := func(id string, size int64) {
		size = min(max(0, size), rest)
		sizes[id] += size
		rest -= size
	}
	for _, chain := range slices.Sorted(maps.Keys(layers)) {
		if use := layers[chain]; use.images > 1 {
			give(p.makers[chain], use.size)
		}
	}

	// The ledger knows no layers of an image that has lost its name, as by a new build. What it shares with a named image is
	// more than the layers explain.
	for i, image := range d.Images {
		all, base := p.layersOf(image.ID), bases[i]
		if len(all) == len(base) || !d.sharesWithUnnamed(l, p, image) {
			continue
		}
		explained := int64(0)
		if len(base) > 0 {
			explained = measured[base[len(base)-1].Chain]
		}
		give(p.makers[all[len(base)].Chain], image.SharedSize-explained)
	}
	sizes[""] += rest
	return sizes
}

// divide adds the bytes that only one image of a host has to the makers of these layers, in proportion. The image gets the remainder.
func (p *provenance) divide(sizes map[string]int64, bytes int64, id string, layers []ledger.Layer) {
	sizes[id] += bytes
	whole := (&ledger.Image{Layers: layers}).Size()
	for _, layer := range layers {
		part := min(proportion(bytes, layer.Size, whole), sizes[id])
		sizes[id] -= part
		sizes[p.makers[layer.Chain]] += part
	}
}

// sharesWithUnnamed reports whether an image without a name shares just as many bytes as a named image, and has its owner.
func (d *hostDisk) sharesWithUnnamed(l *ledger.Ledger, p *provenance, named hostImage) bool {
	return slices.ContainsFunc(d.Images, func(other hostImage) bool {
		return other.SharedSize == named.SharedSize && p.images[other.ID] == nil && p.findOwner(l, other.ID) == p.images[named.ID].Owner
	})
}

// scaleLayers sets the sizes of an image's shared layers to the engine's, because the ledger may have those of
// compressed files. An engine reports only sums: measured has the bytes up to and including some layers.
// The layers between two of these divide the difference in proportion.
func scaleLayers(base []ledger.Layer, measured map[string]int64, layers map[string]*layerUse) {
	from, below := 0, int64(0)
	for i, layer := range base {
		upTo, known := measured[layer.Chain]
		if !known {
			continue
		}
		between := &ledger.Image{Layers: base[from : i+1]}
		factor := float64(max(0, upTo-below)) / float64(max(1, between.Size()))
		for _, one := range between.Layers {
			layers[one.Chain].size = int64(float64(one.Size) * factor)
		}
		from, below = i+1, upTo
	}
}
