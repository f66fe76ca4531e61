package wire

import (
	"maps"
	"slices"
	"strings"

	"ddocker/protocol"
)

// OwnerFilter has the filters for the label [protocol.LabelOwner]. Engines cannot judge them: a label never changes
// there, and networks and volumes do not have it.
type OwnerFilter []string

func namesOwner(filter string) bool {
	key, _, _ := strings.Cut(filter, "=")
	return key == protocol.LabelOwner
}

// NamesOwner reports whether the filters of a prune depend on owners.
func (f Filters) NamesOwner() bool {
	return slices.ContainsFunc(f["label"], namesOwner) || slices.ContainsFunc(f["label!"], namesOwner)
}

// TakeOwner removes the filters for the owner's label, and returns them.
func (f Filters) TakeOwner() (taken OwnerFilter) {
	for _, filter := range f["label"] {
		if namesOwner(filter) {
			taken = append(taken, filter)
		}
	}
	f.TakeLabel(protocol.LabelOwner)
	return taken
}

// Matches reports whether the things of the owner pass all filters. The owner may be "".
func (o OwnerFilter) Matches(owner string) bool {
	return len(o) == 0 || Filters{"label": o}.Prunes(WithOwner(nil, owner))
}

// WithOwner returns a copy of the labels that names the owner, or none if owner is "".
func WithOwner(labels map[string]string, owner string) map[string]string {
	with := map[string]string{}
	maps.Copy(with, labels)
	if with[protocol.LabelOwner] = owner; owner == "" {
		delete(with, protocol.LabelOwner)
	}
	return with
}
