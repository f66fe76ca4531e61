package ledger

import (
	"cmp"
	"slices"
)

// isBackedUpApart reports whether the copies of containers leave a volume's files to that volume's own backup.
func (l *Ledger) isBackedUpApart(volume string) bool {
	// In old logs, named volumes were a part of their container's copy.
	return !l.replaysBelow(29) && !anonymous.MatchString(volume)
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
	return slices.DeleteFunc(l.LiveUsersOf(o), func(p *Placement) bool { return p.Displaced || !l.AsksForBackup(p, o) })
}

// backUpVolumesOf is backUpForContainers for the volumes of a placement, which may be nil.
func (l *Ledger) backUpVolumesOf(p *Placement) {
	for i := 0; p.BackupRecord() != nil && i < len(p.Volumes); i++ {
		l.backUpForContainers(p.Volumes[i])
	}
}

// changeVolumeBackups is backUpVolumesOf after a change of a placement's backup, which may also shorten those of its volumes.
func (l *Ledger) changeVolumeBackups(p *Placement, was *Backup, c *SetBackup) {
	for _, name := range p.Volumes {
		o := l.Object(Volume, name)
		if l.AsksForBackup(p, o) && !p.Displaced && o.Backup.isCopiedFrom(was) {
			l.changeBackup(o, func(b *Backup) {
				l.adjustHolds(b, c)
				b.Every = 0
			})
		}
	}
	l.backUpVolumesOf(p)
}

// isCopiedFrom reports whether a volume's backup has its period from that of a container. Both may be nil.
func (b *Backup) isCopiedFrom(c *Backup) bool {
	return b != nil && c != nil && b.ForContainers && b.Every == c.Every && b.Keep == c.Keep
}

// backUpForContainers gives a volume the period of the container whose points reach back furthest, unless it has another
// backup. It never shortens that time: the service that has asked for it may only be down.
func (l *Ledger) backUpForContainers(name string) {
	old := l.Object(Volume, name)
	askers := l.ListAskers(old)
	if len(askers) == 0 || old.Backup != nil && !old.Backup.ForContainers && !old.Backup.IsTurnedOff() {
		return
	}
	o, b := *old, *cmp.Or(old.Backup, &Backup{Began: l.at.UTC()})
	reach := func(b *Backup) float64 { return b.Every.Hours() * float64(l.KeepOf(b)) }
	b.Pause, b.Usual, b.ForContainers = false, false, true
	for _, p := range askers {
		if b.Pause = b.Pause || p.Backup.Pause && p.Owner == o.Owner; reach(p.Backup) > reach(&b) {
			b.Every, b.Keep = p.Backup.Every, p.Backup.Keep
		}
	}
	o.Backup = &b
	l.putVolume(&o)
}

// endVolumeBackups turns off the backups that only a container has asked for, whose own has just ended. Their points expire: see
// [Backup.IsOver]. Below level 31, those of the volumes on the container's host go at once.
func (l *Ledger) endVolumeBackups(was *Placement) {
	for _, name := range was.Volumes {
		o := l.Object(Volume, name)
		if !l.AsksForBackup(was, o) || !o.Backup.isCopiedFrom(was.Backup) {
			l.backUpForContainers(name)
			continue
		}
		l.changeBackup(o, func(b *Backup) {
			l.holdPoints(b)
			b.Every, b.Keep, b.Pause, b.Usual, b.ForContainers, b.Began = 0, 0, false, true, false, l.at.UTC()
		})
		l.settleBackup(name)

		now := *l.Object(Volume, name)
		// In old logs, the points of a backup that had ended were not held.
		isHeld := !l.replaysBelow(31) && len(now.Backup.Points()) > 0
		if now.Backup != nil && now.Backup.IsTurnedOff() && now.Home == was.Node && !isHeld {
			now.Backup = nil
			l.putVolume(&now)
		}
	}
}

// BackedUpOnlyFor returns the volumes whose backups end with that of a container.
func (l *Ledger) BackedUpOnlyFor(p *Placement) (volumes []*Object) {
	for _, name := range p.Volumes {
		o := l.Object(Volume, name)
		if !l.AsksForBackup(p, o) || !o.Backup.isCopiedFrom(p.Backup) || len(l.ListAskers(o)) > 1 {
			continue
		}
		if followsSetting := l.settings.VolumeBackup > 0 && !o.NoBackup; !followsSetting {
			volumes = append(volumes, o)
		}
	}
	return volumes
}
