package fleet

import (
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// maxNamesakes is how many datasets of one name a refusal offers.
const maxNamesakes = 5

// IdentifyDataset returns a version's dataset as the subject of a right.
func IdentifyDataset(d *ledger.Dataset) Thing {
	name := protocol.DatasetRef{Owner: d.Owner, Name: d.Name}
	return Thing{Name: "dataset " + name.String(), Owners: []string{d.Owner}, Shared: d.Contents().Shared, Share: "ddocker dataset share " + d.Name}
}

// RefuseDataset says why a reference means no version to the caller, or returns nil if the caller sees none that fits it. Missing is
// the status for a dataset that does not exist.
func (a *Fleet) RefuseDataset(c *Call, ref protocol.DatasetRef, missing int) error {
	var readable []string
	var private *ledger.Dataset
	ofLab, sees := 0, a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, d := range l.MatchVersions(ref) {
			full := protocol.DatasetRef{Owner: d.Owner, Name: d.Name, Version: ref.Version}.String()
			switch isRead := c.Caller.Reads(d.Contents()); {
			case isRead && !slices.Contains(readable, full):
				readable = append(readable, full)
				if l.IsOfLab(d) {
					ofLab++
				}
			case !isRead && sees(d.Owner):
				private = d
			}
		}
	})

	offers := strings.Join(readable[:min(len(readable), maxNamesakes)], " or ")
	switch {
	case ref.Owner == "" && ofLab > 1:
		return wire.Invalid("several administrators share a dataset %s: write %s", ref, offers)
	case ref.Owner == "" && len(readable) > 0:
		return wire.Refusef(missing, "No such dataset: %s: it is not yours, and another user's dataset needs OWNER/NAME: write %s if you mean that", ref, offers)
	case private == nil:
		return nil
	}

	thing := IdentifyDataset(private)
	refusal := thing.checkReader(c.Caller)
	if ref.Owner != "" {
		return refusal
	}
	return wire.Refusef(missing, "No such dataset: %s: it is not yours, and another user's dataset needs OWNER/NAME; %s", ref, refusal)
}
