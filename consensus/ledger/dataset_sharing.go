package ledger

import (
	"slices"

	"ddocker/protocol"
)

// MayReadDataset reports whether a user may list, read and mount a version, which may be nil. A version has no owner only
// after the restore of an older snapshot, and may then be any user's.
func (l *Ledger) MayReadDataset(user string, role Role, d *Dataset) bool {
	if d == nil {
		return false
	}
	isOwner := user != "" && user == d.Owner
	return isOwner || role == Admin || l.IsReadByAll(d)
}

// IsReadByAll reports whether every user may read a version.
func (l *Ledger) IsReadByAll(d *Dataset) bool {
	if sharing := l.SharingOf(d); sharing != protocol.DatasetDefault {
		return sharing == protocol.DatasetShared
	}
	return l.Settings().Visibility != "own"
}

// SharingOf returns the sharing of a version. Below level 32, that follows from its owner's role.
func (l *Ledger) SharingOf(d *Dataset) protocol.DatasetSharing {
	// In old logs, everybody read what an administrator owned.
	if l.replaysBelow(32) && l.RoleOf(d.Owner) == Admin {
		return protocol.DatasetShared
	}
	return d.Sharing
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
	Private bool `json:"private,omitempty"`
	// Foreign says that the files are another user's, so that an administrator does not share them unasked.
	Foreign bool `json:"foreign,omitempty"`
}

// chooseSharing returns the sharing of a new dataset.
func (l *Ledger) chooseSharing(owner string, privacy Privacy) protocol.DatasetSharing {
	switch {
	case privacy.Private:
		return protocol.DatasetPrivate
	// In old logs, sharing was not stored, but followed from the owner's role.
	case !l.replaysBelow(32) && l.RoleOf(owner) == Admin && !privacy.Foreign:
		return protocol.DatasetShared
	}
	return protocol.DatasetDefault
}

// checkPrivacy refuses a version that would have more readers in the existing dataset than in a new one.
func (l *Ledger) checkPrivacy(name, owner string, privacy Privacy) *Refusal {
	const advice = `choose another name, or first make all its versions private with "ddocker dataset unshare %[1]s"`
	switch d := NewestVersion(l.VersionsOf(owner, name)); {
	case d == nil:
	case privacy.Private && d.Sharing != protocol.DatasetPrivate:
		return refuse(Conflict, "dataset %s exists and is not private: "+advice, name).Refusal
	case privacy.Foreign && d.Sharing == protocol.DatasetShared && l.Settings().Visibility == "own":
		return refuse(Conflict, "dataset %s is shared, so all users could read these files of another user: "+advice, name).Refusal
	}
	return nil
}

// keepOutputPrivate makes the job of a removed version remember that the version was private, because a retry creates it again.
func (l *Ledger) keepOutputPrivate(d *Dataset) {
	if d.Output == nil || d.Sharing != protocol.DatasetPrivate {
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
