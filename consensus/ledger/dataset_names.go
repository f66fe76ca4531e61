package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ddocker/protocol"
)

// Each user has their own names for datasets, but all datasets of a name draw their numbers from one sequence. So NAME@VERSION
// identifies a version, and keeps its meaning when datasets are created, removed or given away.

// Key identifies the version's dataset among those of all users. It is OWNER/NAME if the name alone could be mistaken.
func (d *Dataset) Key() string {
	if d.HadNamesake {
		return d.Owner + "/" + d.Name
	}
	return d.Name
}

// VersionsOf returns the versions of an owner's dataset, oldest first.
func (l *Ledger) VersionsOf(owner, name string) []*Dataset {
	return slices.DeleteFunc(l.Versions(name), func(d *Dataset) bool { return d.Owner != owner })
}

// FindVersions returns what a reference means to a user: one version, or all versions of one dataset, oldest first. Without an
// owner, it means the user's own dataset, or else the only one that [Ledger.IsOfLab].
func (l *Ledger) FindVersions(user string, role Role, ref protocol.DatasetRef) []*Dataset {
	versions := slices.DeleteFunc(l.MatchVersions(ref), func(d *Dataset) bool { return !l.MayReadDataset(user, role, d) })
	if ref.Owner != "" {
		return versions
	}

	if own := slices.DeleteFunc(slices.Clone(versions), func(d *Dataset) bool { return d.Owner != user }); len(own) > 0 {
		return own
	}
	versions = slices.DeleteFunc(versions, func(d *Dataset) bool { return !l.IsOfLab(d) })
	if slices.ContainsFunc(versions, func(d *Dataset) bool { return d.Owner != versions[0].Owner }) {
		return nil // a guess would let a job succeed on the wrong files
	}
	return versions
}

// MatchVersions returns the versions of all users that fit a reference, whoever may read them, oldest first.
func (l *Ledger) MatchVersions(ref protocol.DatasetRef) []*Dataset {
	return slices.DeleteFunc(l.Versions(ref.Name), func(d *Dataset) bool { return !ref.Allows(d.Owner, d.Number) })
}

// IsOfLab reports whether other users can name a version without its owner: it has none, or is an administrator's and shared.
func (l *Ledger) IsOfLab(d *Dataset) bool {
	return d.Owner == "" || l.RoleOf(d.Owner) == Admin && d.Contents().Shared
}

// CheckUnmistakable refuses a change to another user's version if the user may have meant a namesake. Otherwise an administrator
// who repeats a removal would remove a colleague's dataset.
func (l *Ledger) CheckUnmistakable(user string, ref protocol.DatasetRef, d *Dataset) *Refusal {
	isExact := ref.Version != 0 && len(l.VersionsOf(user, d.Name)) == 0
	if !d.HadNamesake || isExact || ref.Owner != "" || d.Owner == user || d.Owner == "" {
		return nil
	}
	return refuse(Conflict, `dataset %s is not yours, and several users have used that name: write OWNER/%[1]s, with an owner from "ddocker dataset ls"`, ref).Refusal
}

// RetiredNumber is the highest number of a name whose versions were all removed.
type RetiredNumber struct {
	Name   string `json:"name"`
	Number int    `json:"number"`
}

// RetiredNumbers returns those of the latest maxDatasets names, oldest first. The caller must not modify them.
func (l *Ledger) RetiredNumbers() []RetiredNumber { return l.retiredNumbers }

// HighestNumber returns the highest number that a version of this name has had, or 0.
func (l *Ledger) HighestNumber(name string) (highest int) {
	if at := slices.IndexFunc(l.retiredNumbers, func(r RetiredNumber) bool { return r.Name == name }); at >= 0 {
		highest = l.retiredNumbers[at].Number
	}
	for _, d := range l.versions.byName[name] {
		highest = max(highest, d.Number, d.Highest)
	}
	return highest
}

// HighestRemoved returns the highest number of a removed version of a name that still has versions, or 0.
func (l *Ledger) HighestRemoved(name string) (highest int) {
	for _, d := range l.versions.byName[name] {
		highest = max(highest, d.Highest)
	}
	return highest
}

// retireNumber keeps the numbers up to r from being used again. Below level 32, that ends with the name's last version.
func (l *Ledger) retireNumber(r RetiredNumber) {
	if others := l.versions.byName[r.Name]; len(others) > 0 {
		last := *others[len(others)-1]
		last.Highest = max(last.Highest, r.Number)
		l.putDataset(&last)
		return
	}

	// In old logs, numbers began again at 1.
	if !l.replaysBelow(32) && r.Number > l.HighestNumber(r.Name) {
		kept := slices.DeleteFunc(slices.Clone(l.retiredNumbers), func(old RetiredNumber) bool { return old.Name == r.Name })
		l.retiredNumbers = append(kept[max(0, len(kept)+1-maxDatasets):], r)
	}
}

// StoreName is the dataset's name on the hosts' disks, which never changes. An upload can list and reuse all files under that
// name, so no two datasets have the same.
func (d *Dataset) StoreName() string { return cmp.Or(d.Store, d.Name) }

// ChooseStore returns the [Dataset.Store] for an owner's next version.
func (l *Ledger) ChooseStore(name, owner string) string {
	if own := NewestVersion(l.VersionsOf(owner, name)); own != nil {
		return own.Store
	}
	// In old logs, a dataset was stored under its name.
	if l.replaysBelow(32) {
		return ""
	}

	store, taken := owner+"/"+name, map[string]bool{}
	for _, d := range l.datasets { // hosts may still have the files of removed versions
		isReusable := d.Owner == owner && d.Removed
		if !isReusable && strings.HasPrefix(d.Store, store) {
			taken[d.Store] = true
		}
	}
	for try := 2; taken[store]; try++ {
		store = fmt.Sprintf("%s/%s#%d", owner, name, try)
	}
	return store
}

// DatasetOfStore returns what a [Dataset.StoreName] tells about a dataset whose record is lost.
func DatasetOfStore(store string) Dataset {
	owner, rest, hasOwner := strings.Cut(store, "/")
	if !hasOwner {
		return Dataset{Name: store, Sharing: protocol.DatasetPrivate}
	}
	name, _, _ := strings.Cut(rest, "#")
	return Dataset{Name: name, Owner: owner, Store: store, Sharing: protocol.DatasetPrivate}
}

// DatasetsByStore returns the newest version for each [Dataset.StoreName].
func (l *Ledger) DatasetsByStore() map[string]*Dataset {
	newest := map[string]*Dataset{}
	for _, d := range l.Datasets() {
		newest[d.StoreName()] = d
	}
	return newest
}

// checkStore refuses a version that lies among the files of another user's dataset, as after a chown during its upload.
func (l *Ledger) checkStore(name, owner, store string) *Refusal {
	for _, d := range l.datasets {
		if !d.Removed && d.Owner != owner && d.StoreName() == cmp.Or(store, name) {
			return refuse(Conflict, "dataset %s has gone to another user in the meantime: run the same command again to create your own", name).Refusal
		}
	}
	return nil
}
