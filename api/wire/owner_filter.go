package wire

import (
	"maps"
	"slices"
	"strings"

	"ddocker/protocol"
)

// OwnerFilter has the filters for the label [protocol.LabelOwner], or those for [protocol.LabelAccount]. Engines cannot
// judge them: a label never changes there, networks and volumes do not have the first, and nothing has the second.
type OwnerFilter []string

func namesOwner(filter string) bool {
	key, _, _ := strings.Cut(filter, "=")
	return key == protocol.LabelOwner || key == protocol.LabelAccount
}

// NamesOwner reports whether the filters depend on owners or accounts.
func (f Filters) NamesOwner() bool {
	return slices.ContainsFunc(f["label"], namesOwner) || slices.ContainsFunc(f["label!"], namesOwner)
}

// TakeOwner removes the filters for the owner's label, and returns them.
func (f Filters) TakeOwner() OwnerFilter { return f.take(protocol.LabelOwner) }

// TakeAccount removes the filters for the account's label, and returns them.
func (f Filters) TakeAccount() OwnerFilter { return f.take(protocol.LabelAccount) }

func (f Filters) take(label string) (taken OwnerFilter) {
	for _, filter := range f["label"] {
		if key, _, _ := strings.Cut(filter, "="); key == label {
			taken = append(taken, filter)
		}
	}
	f.TakeLabel(label)
	return taken
}

// Matches reports whether the things of the owner or account pass all filters. The name may be "".
func (o OwnerFilter) Matches(name string) bool {
	return len(o) == 0 || Filters{"label": o}.Prunes(WithAccount(WithOwner(nil, name), name))
}

// WithOwner returns a copy of the labels that names the owner, or none if owner is "".
func WithOwner(labels map[string]string, owner string) map[string]string {
	return withLabel(labels, protocol.LabelOwner, owner)
}

// WithAccount returns a copy of a container's labels that names the account, or none if account is "".
func WithAccount(labels map[string]string, account string) map[string]string {
	return withLabel(labels, protocol.LabelAccount, account)
}

// WithData is [WithAccount] for [protocol.LabelData].
func WithData(labels map[string]string, data string) map[string]string {
	return withLabel(labels, protocol.LabelData, data)
}

func withLabel(labels map[string]string, key, value string) map[string]string {
	with := map[string]string{}
	maps.Copy(with, labels)
	if with[key] = value; value == "" {
		delete(with, key)
	}
	return with
}
