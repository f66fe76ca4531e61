package ledger

import (
	"maps"
	"slices"

	"ddocker/protocol"
)

// maxStillShared is how many things the notice after the rise names. Each comes with a command.
const maxStillShared = 20

// noteStillShared runs when the level has risen to 36 and all sharing is decided. It gives each owner one impact with the datasets
// and images that other users can still read.
func (l *Ledger) noteStillShared() {
	things := map[string][]ImpactedThing{} // by owner
	isListed := map[string]bool{}
	for _, d := range l.Datasets() {
		if d.Contents().Shared && !isListed[d.Key()] {
			isListed[d.Key()] = true
			things[d.Owner] = append(things[d.Owner], ImpactedThing{protocol.ItemDataset, d.Name})
		}
	}
	for _, i := range l.Images() {
		if i.ID != "" && i.Shared && !i.Borrowed && !l.IsImagePublic(i.ID) {
			things[i.Owner] = append(things[i.Owner], ImpactedThing{protocol.ItemImage, i.Name})
		}
	}
	delete(things, "")

	var impacts []Impact
	for _, owner := range slices.Sorted(maps.Keys(things)) {
		named := min(len(things[owner]), maxStillShared)
		impacts = append(impacts, Impact{To: owner, Change: protocol.ChangeStillShared, Things: things[owner][:named], More: len(things[owner]) - named})
	}
	l.addImpacts(impacts)
}
