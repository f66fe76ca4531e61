package ledger

import "slices"

// UsedImages returns the IDs of the images that were made or run through the cluster, as opposed to those that an engine merely has.
func (l *Ledger) UsedImages() map[string]bool {
	used := map[string]bool{}
	for _, i := range l.images {
		if i.Owner != "" || i.Used {
			used[i.ID] = true
		}
	}

	for use := range l.dormantImages() {
		used[use.image] = true
	}
	for _, p := range l.placements {
		if p.IsDormant() {
			continue
		}
		used[p.ImageID] = true
		for _, id := range p.Mounted {
			used[id] = true
		}
	}
	return used
}

func (l *Ledger) isMarkedUsed(id string) bool {
	return slices.ContainsFunc(l.named[id], func(name string) bool { return l.images[name].Used })
}

// markUsed sets [Image.Used] for all names of these images.
func (l *Ledger) markUsed(ids ...string) {
	// In old logs, only an image with an owner or a container counted as used.
	if l.replaysBelow(31) {
		return
	}

	for _, id := range ids {
		for _, name := range l.named[id] {
			marked := *l.images[name]
			marked.Used = true
			l.images[name] = &marked
		}
	}
}

// markBaseUsed marks the images to which a submitted directory has added its layer. No placement names them.
func (l *Ledger) markBaseUsed(code *Image) {
	below := len(code.Layers) - len(code.CodeLayers())
	if !IsCodeName(code.Name) || below == 0 {
		return
	}

	top := code.Layers[below-1].Chain
	for _, i := range l.images {
		if len(i.Layers) > 0 && i.Layers[len(i.Layers)-1].Chain == top {
			l.markUsed(i.ID)
		}
	}
}

// RefuseLastImages returns the refusal to let a host leave with the last copies of these images, or nil if there are none.
func RefuseLastImages(host string, names []string) *Refusal {
	if len(names) == 0 {
		return nil
	}
	return refuse(Conflict, `host %s has the last reachable copy of the images %s: "ddocker node drain %[1]s --move" copies them to other hosts; `+
		`with --force they stay in its Docker Engine, and return if it joins again`, host, joinNames(names)).Refusal
}
