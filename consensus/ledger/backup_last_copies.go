package ledger

import (
	"fmt"
	"slices"

	"ddocker/protocol/advice"
)

// The copy of a lost container may be all that is left of its files. So it outlives the container's removal, in a [LostEntry]
// record that is not listed, until its owner starts it or removes it.

// keepsCopy reports whether the record must stay because of its copy, whose backup host may be out of the cluster for now.
func (l *Ledger) keepsCopy(lost *LostEntry) bool {
	b := lost.Placement.Backup
	// In old logs, a copy went with its container.
	return !l.replaysBelow(16) && b != nil && b.Copy != nil
}

// LastCopies returns the lost and removed containers that have a copy, newest first. No host may have the copy now.
func (l *Ledger) LastCopies() (list []Record) {
	for lost := range l.newestLost() {
		if len(lost.Placement.Backup.Recorded()) > 0 {
			list = append(list, lost.Record())
		}
	}
	return list
}

// LastCopiesNamed returns those of [Ledger.LastCopies] that have the name or the ID.
func (l *Ledger) LastCopiesNamed(ref string) (list []Record) {
	for lost := range l.newestLost() {
		if l.means(ref, lost) && len(lost.Placement.Backup.Recorded()) > 0 {
			list = append(list, lost.Record())
		}
	}
	return list
}

// CopyRef returns what selects the copy of a placement, which may be lost, in a command: the name, or the ID if the name
// may mean another container.
func (l *Ledger) CopyRef(p *Placement) string {
	isNamesake := func(other Record) bool { return other.Placement.ID != p.ID }
	if holder := l.placementNamed(p.Name); holder != nil && holder.ID == p.ID || !l.NameHeld(p.Name) && !p.isUnusedCopy() && !slices.ContainsFunc(l.LastCopiesNamed(p.Name), isNamesake) {
		return p.Name
	}
	return Short(p.Container)
}

// IsDoneJob reports whether the placement is a job that has succeeded. The start of its copy would run it again, and could
// overwrite its results.
func (p *Placement) IsDoneJob() bool { return p.Job != nil && p.Succeeded() }

// AdviseRestore returns the words that name the way to a placement's copy, or "" if it has none. P may be lost or nil.
func (l *Ledger) AdviseRestore(p *Placement) string {
	c := l.CopyOf(p)
	if c == nil {
		return ""
	}
	way := advice.Restore(l.CopyRef(p)).String() + " starts"
	if p.IsDoneJob() {
		way = advice.ReadBackup(l.CopyRef(p)).String() + " reads"
	}
	return fmt.Sprintf("%s its backup of %s UTC on host %s", way, c.At.Format("2006-01-02 15:04"), l.NodeName(c.Node))
}

// AdviseVolumeRestore returns the words that name a backup with the files of a volume whose host does not answer, or "".
func (l *Ledger) AdviseVolumeRestore(name string) string {
	o := l.Object(Volume, name)
	if o == nil {
		return ""
	}
	if own := l.AdviseOwnBackup(o); own != "" && l.CopyOf(o).Node != o.Home {
		return "; if that host is dead, " + own
	}
	users := l.LiveUsersOf(o)
	for _, lost := range l.LastCopies() { // it may have been given up
		if p := lost.Placement; p.Node == o.Home && p.Backup.Copy.Index > o.Index {
			users = append(users, p)
		}
	}
	for _, p := range users {
		c := l.CopyOf(p)
		if c == nil || c.Node == o.Home || p.Owner != o.Owner {
			continue
		}
		if slices.ContainsFunc(c.Volumes, func(v MountedVolume) bool { return v.Name == name }) {
			return fmt.Sprintf("; the backup of container %s has the files of volume %s, and %s", p.Name, o.Name, l.AdviseRestore(p))
		}
	}
	return ""
}

// FindCopyInProject returns a lost placement with a copy that is listed, and in the same compose project as p, or nil.
func (l *Ledger) FindCopyInProject(p *Placement) *Placement {
	for _, lost := range l.LastCopies() {
		peer := lost.Placement
		isPeer := p.Project != "" && peer.Project == p.Project && peer.Owner == p.Owner
		if isPeer && lost.Is(Lost) && l.CopyOf(peer) != nil {
			return peer
		}
	}
	return nil
}

// CopiesByVolume returns the placements, also lost ones, whose copies have the files of volumes that are lost or given up.
func (l *Ledger) CopiesByVolume() map[*Object]*Placement {
	all := l.BackedUp()
	for _, lost := range slices.Backward(l.LastCopies()) { // the newest one counts
		all = append(all, lost.Placement)
	}
	copies := map[*Object]*Placement{}
	for _, p := range all {
		for _, o := range l.listLostVolumesIn(p) {
			copies[o] = p
		}
	}
	return copies
}

// listLostVolumesIn returns the volumes in a placement's copy that are lost or given up.
func (l *Ledger) listLostVolumesIn(p *Placement) (list []*Object) {
	c := l.CopyOf(p)
	if c == nil {
		return nil
	}
	for _, v := range c.Volumes {
		if o := l.copiedVolume(p, c, v.Name); o != nil && o != l.Object(Volume, v.Name) {
			list = append(list, o)
		}
	}
	return list
}

// HasLastCopyOfVolume reports whether a placement's copy has a volume that is lost, although the container may not be.
func (l *Ledger) HasLastCopyOfVolume(p *Placement) bool { return len(l.listLostVolumesIn(p)) > 0 }

// NeedsVolumeRestore reports whether a placement, which may be nil, mounts a lost volume that any backup has.
func (l *Ledger) NeedsVolumeRestore(p *Placement) bool {
	isRestorable := func(name string) bool {
		lost := l.LostVolume(name)
		return lost != nil && lost.hasCopy()
	}
	return l.HasLastCopyOfVolume(p) || p != nil && slices.ContainsFunc(p.Volumes, isRestorable)
}

// StrayCopies returns the stages of the copies whose backup hosts are not in the cluster. A host that joins again is another
// node, so it must [Adopt] them.
func (l *Ledger) StrayCopies() (stages []string) {
	for s := range l.SubjectsOrLost() {
		for _, c := range s.BackupRecord().Points() {
			if l.nodes[c.Node] == nil {
				stages = append(stages, c.Stage)
			}
		}
	}
	slices.Sort(stages)
	return stages
}

// adoptCopies makes the node the backup host of the stray copies in these stages.
func (l *Ledger) adoptCopies(node string, stages []string) {
	adopt := func(p *Placement) *Placement {
		for _, c := range p.Backup.Points() {
			if l.nodes[c.Node] == nil && slices.Contains(stages, c.Stage) {
				p = p.withCopy(c.Stage, func(_ *Backup, c *Copy) { c.Node = node })
			}
		}
		return p
	}
	for _, old := range l.BackedUp() {
		if p := adopt(old); p != old {
			l.replace(p)
		}
	}
	l.lost = slices.Clone(l.lost)
	for i := range l.lost {
		l.lost[i].Placement = *adopt(&l.lost[i].Placement)
	}
	for _, s := range slices.Collect(l.SubjectsOrLost()) { // the order does not matter
		for _, c := range s.BackupRecord().Points() {
			if _, volume := s.Keys(); volume != "" && l.nodes[c.Node] == nil && slices.Contains(stages, c.Stage) {
				l.changeVolumeCopy(volume, c.Stage, func(_ *Backup, c *Copy) { c.Node = node })
			}
		}
	}
}

// OwnVolumesIn returns the volumes in a placement's copy that the placement's owner may read. A volume or the container
// may have gone to another user since the copy was made.
func (l *Ledger) OwnVolumesIn(p *Placement, c *Copy) []MountedVolume {
	if p.Owner == "" || l.RoleOf(p.Owner) == Admin {
		return c.Volumes
	}
	return except(c.Volumes, func(v *MountedVolume) bool {
		o := l.copiedVolume(p, c, v.Name)
		return o != nil && o.Owner != "" && o.Owner != p.Owner
	})
}

// copiedVolume returns the volume whose files a placement's copy has under a name. It may be lost or given up, and a newer
// volume may have the name. The result is nil if the ledger does not know it, like most anonymous volumes.
func (l *Ledger) copiedVolume(p *Placement, c *Copy, name string) (found *Object) {
	present := l.Object(Volume, name)
	if present != nil && present.Index < c.Index {
		return present
	}
	for i := range l.lostObjects {
		o := &l.lostObjects[i].Object
		existed := o.Kind == Volume && o.Name == name && o.Index < c.Index
		if existed && (found == nil || o.Index >= found.Index) {
			found = o
		}
	}
	if found == nil && l.HasPlacement(p.ID) && slices.Contains(p.Volumes, name) { // the ledger has learnt of it since
		return present
	}
	return found
}
