package images

import (
	"encoding/json"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// findKept returns the IDs of the named images that a prune leaves: those in use, the environment of each, and the base of code
// or an environment in use. Engines do not see the latter, because those are loaded without a parent.
//
// An update of an environment has all layers of the one before, which nothing needs unless it is among the chosen bases.
func findKept(l *ledger.Ledger, ignored, chosenBases map[string]bool) map[string]bool {
	named, byTop := map[string][]ledger.Layer{}, map[string][]string{}
	for i := range l.AllImages() {
		if i.ID != "" && len(named[i.ID]) == 0 {
			named[i.ID] = i.Layers
		}
	}
	for id, layers := range named {
		if len(layers) > 0 {
			top := layers[len(layers)-1].Chain
			byTop[top] = append(byTop[top], id)
		}
	}

	kept := map[string]bool{}
	for id, layers := range named {
		if !isUsed(l, id, ignored) {
			continue
		}
		kept[id] = true

		needsBase, hasEnvironment := slices.ContainsFunc(l.ImageNames(id), protocol.IsGeneratedImage), false
		for _, layer := range slices.Backward(layers) {
			isSuperseded := hasEnvironment
			for _, below := range byTop[layer.Chain] {
				isNeeded := needsBase
				if slices.ContainsFunc(l.ImageNames(below), protocol.IsEnvironment) {
					isNeeded, hasEnvironment = !isSuperseded || chosenBases[below], true
				}
				kept[below] = kept[below] || isNeeded
			}
		}
	}
	return kept
}

// isUsed also counts the members that were recreated from an image of their own files. New code for them builds on their code.
func isUsed(l *ledger.Ledger, id string, ignored map[string]bool) bool {
	hasMember := func(name string) bool {
		return slices.ContainsFunc(l.MembersWithCode(name), func(p *ledger.Placement) bool { return !ignored[p.Container] })
	}
	return l.IsImageUsed(id, ignored) || slices.ContainsFunc(l.ImageNames(id), hasMember)
}

// listChosenBases returns the IDs of the images that users have named as the base of an environment.
func listChosenBases(images []*ListedImage) map[string]bool {
	bases := map[string]bool{}
	for _, i := range images {
		var labels map[string]string
		if json.Unmarshal(i.Row["Labels"], &labels) == nil {
			bases[labels[protocol.LabelPackagesBaseID]] = true
		}
	}
	return bases
}
