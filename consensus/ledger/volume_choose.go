package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// From level 29 on, an owner chooses which volume a name means. The backup and the owner's containers follow the name, and the
// volume that had the name is kept.

// ChooseVolumes passes names to volumes: all of them, or none. Any node may propose it.
type ChooseVolumes struct {
	Choices []Choice `json:"choices"`
	// Dead are the hosts of replaced volumes that do not answer.
	Dead []string `json:"dead,omitempty"`
}

// Choice makes an owner's name mean a volume.
type Choice struct {
	Owner  string     `json:"owner,omitempty"`
	Name   VolumeName `json:"name"`
	Volume string     `json:"volume"`
	// Replaces is the [Object.Identity] of the volume that had the name when the user agreed.
	Replaces string `json:"replaces,omitempty"`
	// Along says that the user has named only another volume of its group.
	Along bool `json:"along,omitempty"`
}

// Naming is the log entry in which a volume has last got its name or given it up. It is zero below level 29.
type Naming struct {
	Index uint64    `json:"index"`
	At    time.Time `json:"at"`
	// Along is the restore point that the volume has got with [Choice.Along], if any.
	Along uint64 `json:"along,omitempty"`
	// ByChoice says that the volume has given its name up in a [ChooseVolumes].
	ByChoice bool `json:"byChoice,omitempty"`
	// Group tells the unrelated volumes of one ChooseVolumes apart, such as all those of a dead host.
	Group string `json:"group,omitempty"`
}

// LastName returns what its owner calls a volume, or has called it before it was left or removed.
func (l *Ledger) LastName(o *Object) VolumeName {
	if o.IsLeft() || l.VolumeNamed(o.Name).Identity() != o.Identity() {
		return cmp.Or(o.Formerly, o.Called())
	}
	return l.VolumeNames(o.Owner).Of(o.Name)
}

// LeftWith returns the owner's volumes that have given their names up in the entry and group of a volume's [Naming].
func (l *Ledger) LeftWith(named *Object) []*Object {
	return slices.DeleteFunc(slices.SortedFunc(slices.Values(l.volumesOf(named.Owner)), compareAge), func(o *Object) bool {
		return !o.IsLeft() || o.Naming.Index == 0 || o.Naming.Index != named.Naming.Index || o.Naming.Group != named.Naming.Group
	})
}

// Followers returns the containers, also lost ones, that follow the name of a volume, which may be nil.
func (l *Ledger) Followers(o *Object) []*Placement {
	if o == nil || l.VolumeNamed(o.Name).Identity() != o.Identity() {
		return nil
	}
	return slices.DeleteFunc(l.listUsersOrLost([]*Object{o}), func(p *Placement) bool { return p.Owner != o.Owner || p.Displaced })
}

// GivesUp reports whether a container is given up instead of following a name, because its own files are out of reach.
func (c *ChooseVolumes) GivesUp(l *Ledger, p *Placement) bool {
	hasNoFiles := p.Waits() && !p.WaitsWithFiles() && p.Project == "" && p.IsMade() // the queue can take it elsewhere
	return !l.HasPlacement(p.ID) || slices.Contains(c.Dead, p.Node) && !hasNoFiles
}

// CheckFollowers returns why the names cannot leave their present volumes now, or nil.
func (l *Ledger) CheckFollowers(c *ChooseVolumes) (refusal *Refusal) {
	for _, choice := range c.Choices {
		old := l.OwnVolume(choice.Owner, choice.Name)
		if old.Identity() != choice.Replaces {
			return refuse(Conflict, `volume %s was replaced or removed meanwhile, so nothing was restored: see "ddocker volume ls"`, choice.Name).Refusal
		}
		for _, p := range l.Followers(old) {
			if p.IsRestoring() || !c.GivesUp(l, p) {
				refusal = cmp.Or(refusal, l.refuseRemount(p))
			}
		}
	}
	return refusal
}

// CheckChosen returns why an existing volume cannot get a name now, or nil.
func (l *Ledger) CheckChosen(c Choice) *Refusal {
	o := l.Object(Volume, c.Volume)
	mayWrite := func(d Displaced) bool {
		return d.Holds != nil && d.Node == o.Home && slices.Contains(d.Volumes, o.Name)
	}
	switch {
	case o == nil, o.Owner != c.Owner, o.Identity() == c.Replaces:
		return refuse(Conflict, `only another volume of the same owner can take that name: see "ddocker volume ls"`).Refusal
	case o.Extraction() == ExtractionReady:
		return nil
	case o.WhyNoBackup() != "", anonymous.MatchString(o.Name) && !o.IsLeft():
		return refuse(Invalid, `volume %s cannot take another name, because %s: copy its files through a container`, o.Name, cmp.Or(o.WhyNoBackup(), "it is anonymous")).Refusal
	case o.Transfer != nil:
		return l.RefuseTransferring(o)
	case slices.ContainsFunc(l.displaced, mayWrite):
		return refuse(Conflict, "host %s is still stopping an old container that mounts volume %s: try again in a moment", l.NodeName(o.Home), o.Name).Refusal
	}
	return l.refuseMigratingVolumes(o.Name)
}

func (l *Ledger) chooseVolumes(c *ChooseVolumes) Result {
	refusal := l.CheckFollowers(c)
	for _, choice := range c.Choices {
		refusal = cmp.Or(refusal, l.CheckChosen(choice))
	}
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	for _, choice := range c.Choices {
		chosen, from := l.Object(Volume, choice.Volume), Point{}
		group := cmp.Or(l.OwnVolume(choice.Owner, choice.Name).BackupRecord().groupName(), chosen.Naming.Group)
		if chosen.IsRestoring() {
			from = l.endExtraction(chosen)
		}
		old := l.OwnVolume(choice.Owner, choice.Name)
		l.giveName(choice.Name, from.Of, chosen, func(p *Placement) bool { return c.GivesUp(l, p) })
		l.changeVolume(old, func(o *Object) { o.Naming.ByChoice, o.Naming.Group = true, group })
		l.changeVolume(chosen, func(o *Object) {
			if o.Naming.Group = group; choice.Along && from.Copy != nil {
				o.Naming.Along = from.Copy.Index
			}
		})
	}
	return Result{}
}

// groupName is the same for the backups whose newest points belong together. It is empty without a point.
func (b *Backup) groupName() string {
	switch {
	case b == nil, b.Copy == nil:
		return ""
	case b.Copy.Group == 0:
		return b.Copy.Stage
	}
	return fmt.Sprint(b.Copy.Index, "/", b.Copy.Group)
}

// giveName makes an owner's name mean the volume chosen, and keeps the volume that had it as NAME-on-HOST. The backup and the
// containers follow, but those for which giveUp is true. Origin, which may be nil, is the volume that chosen is a copy of.
func (l *Ledger) giveName(name VolumeName, origin, chosen *Object, giveUp func(*Placement) bool) {
	old, isPublic := l.OwnVolume(chosen.Owner, name), cmp.Or(origin, chosen).isPublic(name)
	if old.Identity() == chosen.Identity() {
		old, isPublic = nil, chosen.Public
	} else if holder := l.VolumeNamed(string(name)); holder != nil && !holder.IsLeft() || l.isAdminsNameTaken(name) {
		isPublic = false // to admins, the name means another volume
	}
	l.passBackup(chosen, old, origin)
	for _, p := range l.Followers(old) {
		for p != nil && giveUp(p) { // once more if that has only called off a move
			p = l.giveUp(&Displace{Placement: p.ID, Node: p.Node, Run: p.Run}).Placement
		}
		if p != nil {
			l.remount(p.ID, old.Name, chosen.Name)
		}
	}
	if old != nil {
		if o := l.Object(Volume, old.Name); o != nil && o.Transfer != nil && o.Transfer.Stage != TransferSwitched {
			l.endTransfer(o, AbortCancelled, "another volume has got its name")
		}
		isPublic = old.isPublic(name)
		l.leaveVolume(old.Name, name)
	}
	l.changeVolume(chosen, func(o *Object) {
		o.Alias, o.Formerly, o.Public, o.Naming = name, "", isPublic, Naming{Index: l.index, At: l.at.UTC()}
		o.Restored = o.Name != string(name)
	})
	l.settleBackup(chosen.Name)
}

// passBackup gives chosen the backup of the volume that it replaces, or that of its origin if only that one has restore points.
// Both may be nil. Two histories are never mixed: the other one stays until its owner deletes it.
func (l *Ledger) passBackup(chosen, old, origin *Object) {
	hasPoints := func(o *Object) bool { return len(o.BackupRecord().Points()) > 0 }
	from := old
	if old == nil || !hasPoints(old) && hasPoints(origin) {
		from = origin
	}
	var backup *Backup
	l.changeVolume(from, func(o *Object) { backup, o.Backup = o.Backup.moved(), nil })
	l.changeVolume(old, func(o *Object) { o.Backup, o.NoBackup = nil, true })
	if backup != nil {
		l.keepLastCopy(chosen)
		backup.Asked, backup.BackupHost, backup.Failure, backup.Unfit = l.index, BackupHost{}, nil, nil
		backup.Removed, backup.FoundOf = false, ""
		l.holdPoints(backup) // the points that a restore causes must not push out those that its owner may try next
	}
	l.changeVolume(chosen, func(o *Object) {
		o.Backup = cmp.Or(backup, o.Backup)
		o.NoBackup = o.Backup == nil && old != nil && old.NoBackup
	})
}

// changeVolume changes the ledger's present record of a volume, which may be nil, lost or removed.
func (l *Ledger) changeVolume(was *Object, change func(*Object)) {
	if was == nil {
		return
	}
	isIt := func(lost LostObject) bool { return lost.Object.key() == was.key() && lost.Object.Index == was.Index }
	if now := l.Object(Volume, was.Name); now.Identity() == was.Identity() {
		o := *now
		change(&o)
		l.putVolume(&o)
	} else if at := slices.IndexFunc(l.lostObjects, isIt); at >= 0 {
		all := slices.Clone(l.lostObjects)
		change(&all[at].Object)
		l.setLostObjects(except(all, func(o *LostObject) bool { return o.Host == "" && !o.hasCopy() }))
	}
}
