package ledger

import (
	"cmp"
	"slices"
)

// isBackedUpApart reports whether the copies of containers leave a volume's files to that volume's own backup.
func (l *Ledger) isBackedUpApart(volume string) bool {
	return l.KeepsPoints() && !anonymous.MatchString(volume)
}

// MayBackUp reports whether the backups of a user's containers may include a volume. Its points stay its owner's.
func (l *Ledger) MayBackUp(user string, o *Object) bool {
	return o.Owner == user || o.Owner == "" || user == "" || l.RoleOf(user) == Admin
}

// AsksForBackup reports whether a container's backup includes a backup of the volume, which may be nil.
func (l *Ledger) AsksForBackup(p *Placement, o *Object) bool {
	if o == nil || p.Backup == nil || !p.uses(o) {
		return false
	}
	return l.MayBackUp(p.Owner, o) && l.isBackedUpApart(o.Name) && o.WhyNoBackup() == ""
}

// ListAskers returns the containers in service that ask for a volume's backup.
func (l *Ledger) ListAskers(o *Object) []*Placement {
	if o == nil || len(l.backedUp) == 0 {
		return nil
	}
	return slices.DeleteFunc(l.UsersOf(o), func(p *Placement) bool { return p.Displaced || !l.AsksForBackup(p, o) })
}

// backUpVolumesOf is backUpForContainers for the volumes of a placement, which may be nil.
func (l *Ledger) backUpVolumesOf(p *Placement) {
	for i := 0; p.BackupRecord() != nil && i < len(p.Volumes); i++ {
		l.backUpForContainers(p.Volumes[i])
	}
}

// backUpForContainers gives a volume the most that any of its containers asks for, unless it has another backup.
func (l *Ledger) backUpForContainers(name string) {
	old := l.Object(Volume, name)
	askers := l.ListAskers(old)
	if len(askers) == 0 || old.Backup != nil && !old.Backup.ForContainers && !old.Backup.IsTurnedOff() {
		return
	}
	o, b := *old, *cmp.Or(old.Backup, &Backup{Began: l.at.UTC()})
	b.Every, b.Keep, b.Pause, b.Usual, b.ForContainers = askers[0].Backup.Every, askers[0].Backup.Keep, false, false, true
	for _, p := range askers {
		b.Every, b.Pause = min(b.Every, p.Backup.Every), b.Pause || p.Backup.Pause && p.Owner == o.Owner
		if l.KeepOf(p.Backup) > l.KeepOf(&b) {
			b.Keep = p.Backup.Keep
		}
	}
	o.Backup = &b
	l.putVolume(&o)
}

// endVolumeBackups ends the backups that only a container has asked for, whose own has just ended. A volume on another host
// may have died with that host, so its backup is only turned off: see [Backup.IsOver].
func (l *Ledger) endVolumeBackups(was *Placement) {
	for _, name := range was.Volumes {
		o := l.Object(Volume, name)
		if !l.AsksForBackup(was, o) || o.Backup == nil || !o.Backup.ForContainers {
			continue
		}
		l.changeBackup(o, func(b *Backup) {
			b.Every, b.Keep, b.Pause, b.Usual, b.ForContainers, b.Began = 0, 0, false, true, false, l.at.UTC()
		})
		l.settleBackup(name)
		if now := *l.Object(Volume, name); now.Backup != nil && now.Backup.IsTurnedOff() && now.Home == was.Node {
			now.Backup = nil
			l.putVolume(&now)
		}
	}
}
