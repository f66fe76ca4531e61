package ledger

import "slices"

// An engine can neither rename a volume nor remove one that a container mounts. So a volume that is left on a host keeps its
// name on the engines, and its owner calls it NAME-on-HOST. The next volume called NAME gets a private name on the engines.
// Both are ordinary volumes then, and may be on one host.

// IsLeft reports whether the object, which may be nil, is a volume that has given its owner's name to another one.
func (o *Object) IsLeft() bool { return o != nil && o.Formerly != "" }

// LeftVolume returns the volume with this name on the engines if [Object.IsLeft], also if it is lost. Otherwise it returns nil.
func (l *Ledger) LeftVolume(name string) *Object {
	if o := l.VolumeNamed(name); o != nil {
		if !o.IsLeft() {
			return nil
		}
		return o
	}
	if at := slices.IndexFunc(l.lostObjects, func(lost LostObject) bool { return lost.Object.Name == name && lost.Object.IsLeft() }); at >= 0 {
		return &l.lostObjects[at].Object
	}
	return nil
}

// hasGivenUpName reports whether the name is that of a volume on the engines, but no longer means that volume.
func (l *Ledger) hasGivenUpName(name VolumeName) bool {
	o := l.LeftVolume(string(name))
	return o != nil && o.Formerly == name
}

// callVolume returns what its owner calls a volume.
func (l *Ledger) callVolume(o *Object) VolumeName {
	return l.volumeNamesFor(o.Owner).Of(o.Name)
}

// isPublic reports whether admins call a volume what its owner calls it.
func (o *Object) isPublic(called VolumeName) bool { return o.Public || o.Name == string(called) }

// NameOnceLeft returns what a volume, which may be lost, will be called when it has given up the name by which it is called.
func (l *Ledger) NameOnceLeft(o *Object, called VolumeName) VolumeName {
	host := l.NodeName(o.Home)
	if lost := l.LostVolume(o.Name); lost != nil {
		host = lost.Host
	}

	names := l.volumeNamesFor(o.Owner)
	for i := range l.lostObjects {
		// A kept volume of a removed host is on no list, but returns with its name.
		// In old logs, the names of kept volumes on removed hosts were not avoided.
		if kept := &l.lostObjects[i]; !l.replaysBelow(31) && kept.Host != "" && kept.Object.IsLeft() && kept.Object.Owner == o.Owner {
			names[kept.Object.Identity()] = kept.Object.Alias
		}
	}
	return l.findAlias(NameWithHost(called, host), names)
}

// leaveVolume takes from a volume the name that its owner calls it. A lost one goes off the lists until it is back.
func (l *Ledger) leaveVolume(name string, called VolumeName) {
	leave := func(o *Object) {
		if o.Formerly != called {
			o.Public, o.Formerly, o.Alias = o.isPublic(called), called, l.NameOnceLeft(o, called)
			// In old logs, the entry in which a volume gave up its name was not recorded.
			if !l.replaysBelow(29) {
				o.Naming = Naming{Index: l.index, At: l.at.UTC()}
			}
		}
	}
	if old := l.Object(Volume, name); old != nil {
		o := *old
		leave(&o)
		l.objects[o.key()] = &o
	} else if at, held := l.lostVolumes[name]; held {
		all := slices.Clone(l.lostObjects)
		leave(&all[at].Object)
		all[at].Quiet = true
		l.setLostObjects(all)
	}
}

// giveUpVolume is what a ForgetVolume does to a volume that a host may still have. It leaves the others alone.
func (l *Ledger) giveUpVolume(c *ForgetVolume) *Refusal {
	o := l.VolumeNamed(c.Name)
	isOwn := o != nil && o.Owner == c.Owner
	// In old logs, a volume could not be given up while its host was away.
	if l.replaysBelow(20) || !isOwn || o.Cache || o.IsLeft() {
		return nil
	}
	isMounted := slices.ContainsFunc(l.displaced, func(d Displaced) bool { return d.Retired.IsZero() && slices.Contains(d.Volumes, c.Name) })
	isMounted = isMounted || slices.ContainsFunc(l.lost, func(p LostEntry) bool { return !p.Quiet && !p.Missing && slices.Contains(p.Placement.Volumes, c.Name) })
	isMounted = isMounted || o.Filled && l.uses.count(o.key()) > 0 // a new volume of the name would not know their placeholders
	switch isLost := l.LostVolume(c.Name) != nil; {
	case isLost && !isMounted, !isLost && !c.Present:
	case len(l.UsersInService(o)) > 0 || l.isVolumeInTransit(c.Name):
		return refuse(Conflict, `volume %s is in use: see "ddocker ps -a --filter volume=%s"`, c.Name, c.Name).Refusal
	default:
		l.leaveVolume(c.Name, l.callVolume(o))
	}
	return nil
}

// inheritName lets admins, too, call a new volume by the name that an older one has given up.
func (l *Ledger) inheritName(o *Object) {
	called := o.Called()
	if o.Kind == Volume && string(called) != o.Name && l.hasGivenUpName(called) && !l.isAdminAlias(called) {
		o.Alias, o.Public = called, true
	}
}

// refuseStaleNames refuses a reservation if a volume has given its name up since the proposer looked. The container would miss
// the restore, and run on the replaced files.
func (l *Ledger) refuseStaleNames(c *Reserve) *Refusal {
	for _, name := range c.Volumes {
		if o := l.Object(Volume, name); o.IsLeft() && c.Resolved != 0 && o.Naming.Index > c.Resolved {
			return refuse(Conflict, "a volume of container %s has just been replaced: create the container again", c.Name).Refusal
		}
	}
	return nil
}
