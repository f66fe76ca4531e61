package ledger

import (
	"slices"

	"ddocker/protocol"
)

// Contents returns who may read a version. It has no owner only after the restore of an older snapshot.
func (d *Dataset) Contents() Contents {
	return Contents{Owner: d.Owner, Shared: d.Sharing == protocol.DatasetShared}
}

// MayReadDataset reports whether a user may list, read and mount a version, which may be nil.
func (l *Ledger) MayReadDataset(user string, role Role, d *Dataset) bool {
	if d == nil {
		return false
	}

	contents := d.Contents()
	// In old logs, everybody read what an administrator owned.
	if l.replaysBelow(32) && l.RoleOf(d.Owner) == Admin {
		contents.Shared = true
	}
	// In old logs, the setting "visibility" decided about a dataset without a stored sharing.
	if l.replaysBelow(36) && l.isOpenBySetting(d) {
		contents.Shared = true
	}
	return contents.IsReadBy(user, role)
}

// isOpenBySetting reports whether all users read a version from before level 36 although nobody has shared it.
func (l *Ledger) isOpenBySetting(d *Dataset) bool {
	return d.Sharing == "" && l.settings.Visibility != "own"
}

// closeDatasets runs when the level rises to 36, and stores the sharing of each dataset that has none. The dataset becomes
// private, unless that would take it from another user's container.
func (l *Ledger) closeDatasets() {
	isNeeded := map[protocol.DatasetRef]bool{}
	noteUse := func(p *Placement, id string) {
		// An administrator's container reads a private dataset too.
		if d := l.Dataset(id); d != nil && l.isOpenBySetting(d) && p.Owner != d.Owner && l.IsRestricted(p.Owner) {
			isNeeded[protocol.DatasetRef{Owner: d.Owner, Name: d.Name}] = true
		}
	}

	undecided := l.SelectDatasets(func(d *Dataset) bool { return d.Sharing == "" })
	for _, d := range undecided {
		for _, p := range l.Mounting(d.ID) {
			noteUse(p, d.ID)
		}
	}
	for _, gone := range slices.Concat(l.Records(Lost), l.LastCopies()) {
		for _, m := range gone.Placement.Data {
			noteUse(gone.Placement, m.ID)
		}
	}

	l.changeVersions(undecided, func(d *Dataset) {
		d.Sharing = protocol.DatasetPrivate
		if isNeeded[protocol.DatasetRef{Owner: d.Owner, Name: d.Name}] {
			d.Sharing = protocol.DatasetShared
		}
	})
}

// upgradeDatasets runs when the level rises to 32. What was readable stays so, and the numbers that are still known stay used.
func (l *Ledger) upgradeDatasets() {
	ofAdmins := slices.DeleteFunc(l.Datasets(), func(d *Dataset) bool { return l.RoleOf(d.Owner) != Admin })
	l.changeVersions(ofAdmins, func(d *Dataset) { d.Sharing = protocol.DatasetShared })

	for _, d := range l.allDatasets() {
		if d.Removed {
			l.retireNumber(RetiredNumber{d.Name, max(d.Number, d.Highest)})
		}
	}
}

// Privacy limits who may read a new version.
type Privacy struct {
	// Private refuses a version of a shared dataset.
	Private bool `json:"private,omitempty"`
	// Foreign counts only in logs from before level 36. It says that the files are another user's.
	Foreign bool `json:"foreign,omitempty"`
}

// chooseSharing returns the sharing of a new dataset.
func (l *Ledger) chooseSharing(owner string, privacy Privacy) protocol.DatasetSharing {
	switch {
	// In old logs, a dataset was private only on request.
	case privacy.Private, !l.replaysBelow(36):
		return protocol.DatasetPrivate
	// In old logs, an administrator's own files were shared. Before that, sharing followed from the owner's role.
	case !l.replaysBelow(32) && l.RoleOf(owner) == Admin && !privacy.Foreign:
		return protocol.DatasetShared
	}
	return ""
}

// checkPrivacy refuses a version that is to be private if its dataset is shared.
func (l *Ledger) checkPrivacy(name, owner string, privacy Privacy) *Refusal {
	const advice = `choose another name, or first make all its versions private with "ddocker dataset unshare %[1]s"`
	switch d := NewestVersion(l.VersionsOf(owner, name)); {
	case d == nil:
	case privacy.Private && d.Sharing != protocol.DatasetPrivate:
		return refuse(Conflict, "dataset %s exists and is not private: "+advice, name).Refusal
	// In old logs, a shared dataset did not take another user's files.
	case l.replaysBelow(36) && privacy.Foreign && d.Sharing == protocol.DatasetShared && l.Settings().Visibility == "own":
		return refuse(Conflict, "dataset %s is shared, so all users could read these files of another user: "+advice, name).Refusal
	}
	return nil
}

// keepOutputPrivate makes the job of a removed version remember that the version was private, because a retry creates it again.
func (l *Ledger) keepOutputPrivate(d *Dataset) {
	// In old logs, the dataset that a retry created was readable by default.
	if !l.replaysBelow(36) || d.Output == nil || d.Sharing != protocol.DatasetPrivate {
		return
	}
	for _, member := range l.listProducing(d) {
		p := *member
		p.changeJob(func(job *Job) {
			job.Output = new(*job.Output)
			job.Output.Private = true
		})
		l.replaceEvenLost(p)
	}
}

// ShareDataset shares all versions of a dataset, or makes them private. Any node may propose it.
type ShareDataset struct {
	Owner   string `json:"owner"`
	Name    string `json:"name"`
	Private bool   `json:"private,omitempty"`
}

// Sharing returns what the command sets.
func (c *ShareDataset) Sharing() protocol.DatasetSharing {
	if c.Private {
		return protocol.DatasetPrivate
	}
	return protocol.DatasetShared
}

func (l *Ledger) shareDataset(c *ShareDataset) Result {
	versions := l.VersionsOf(c.Owner, c.Name)
	if len(versions) == 0 {
		return refuse(Unknown, `dataset %s has been removed or given away in the meantime: see "ddocker dataset ls"`, c.Name)
	}

	l.changeVersions(versions, func(d *Dataset) { d.Sharing = c.Sharing() })
	return Result{}
}
