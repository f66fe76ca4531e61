package ledger

import "strings"

// What was given up while it was lost may come back after a newer container or volume has taken its place. The newer one keeps
// the name. The old container is displaced, and the old volume becomes NAME-on-HOST: by an alias if the engines' name is free,
// and otherwise when its node has moved the files, which it can only do while no container mounts them.

// NameWithHost returns the name of a host's container or volume whose own name has gone to its successor.
func NameWithHost[Name ~string](name Name, host string) Name {
	return name + "-on-" + Name(unfitName.ReplaceAllString(host, "-"))
}

// IsNameWithHost reports whether a name is a result of [NameWithHost] for the host, which may have got a number.
func IsNameWithHost(name, host string) bool {
	suffix := NameWithHost("", host)
	return strings.HasSuffix(name, suffix) || strings.HasSuffix(strings.TrimRight(name, "0123456789"), suffix+"-")
}

// Called returns what the volume's owner calls it, unless another of the owner's has that name.
func (o *Object) Called() VolumeName { return o.wantedName(volumeSuffix(o.Owner)) }

// aliasReturned returns the alias of a lost volume that comes back on the node, and whose engines' name is free.
func (l *Ledger) aliasReturned(lost *LostObject, node string) VolumeName {
	o := &lost.Object
	// In old logs, a volume that returned took its name back.
	if l.replaysBelow(16) || o.Kind != Volume || !lost.Quiet {
		return o.Alias
	}
	names := l.VolumeNames(o.Owner)
	if l.findVolumeCalled(o.Called(), o.Owner, names) == nil {
		return o.Alias
	}
	// In old logs, the name of a newer volume that was left behind was not kept free.
	if newer := l.LeftVolume(o.Name); newer != nil && !l.replaysBelow(29) {
		names[o.Name] = newer.Alias // its owner was told this name, and may still remove it
	}
	return l.findAlias(NameWithHost(o.Called(), l.NodeName(node)), names)
}

// SupersededVolumes returns the volumes that were given up on the node's present data directory, and whose engines' names
// belong to volumes elsewhere. If the engine has a volume of such a name, that is the old one.
func (l *Ledger) SupersededVolumes(node string) (list []*LostObject) {
	n := l.nodes[node]
	for i := 0; n != nil && i < len(l.lostObjects); i++ {
		lost := &l.lostObjects[i]
		if !lost.Quiet || lost.Object.Kind != Volume || lost.Object.Cache || !lost.Storage.SameRoot(n.Storage) {
			continue
		}
		if lost.Host != n.Name && l.NodeNamed(lost.Host) != nil { // a clone of that machine
			continue
		}
		name := lost.Object.Name
		if o := l.Object(Volume, name); o != nil {
			if _, here := o.Instance(node); !here && o.Home != node && !l.UsedOn(o, node) && !l.Arriving(o) {
				list = append(list, lost)
			}
		} else if newer := l.LostVolume(name); newer != nil && !newer.Storage.SameRoot(n.Storage) {
			list = append(list, lost)
		}
	}
	return list
}

// findReplacement is [Ledger.FindComposeTwin] without the other container of an unfinished recreate, which compose settles itself.
func (l *Ledger) findReplacement(p *Placement) *Placement {
	recreates := func(next, old *Placement) bool { return strings.HasPrefix(next.Name, Short(old.Container)+"_") }
	twin := l.FindComposeTwin(p)
	// In old logs, the other container of a recreate counted as a replacement.
	if twin != nil && !l.replaysBelow(20) && (recreates(twin, p) || recreates(p, twin)) {
		return nil
	}
	return twin
}

// wouldRunTwice reports whether a lost container that is back runs, or would start by itself, although its owner has put
// another in its place. That counts as giving it up. Another user's namesake proves nothing.
func (l *Ledger) wouldRunTwice(lost *LostEntry, r Returned) bool {
	p := &lost.Placement
	mayStart := p.HasQueueEntry() || p.Job != nil && !p.Rests() // a job that has failed meanwhile may be retried
	mayRun := r.Running || mayStart && p.Gang() == nil          // a member that was replaced has left its gang
	// In old logs, a lost container that returned was not given up for its replacement.
	if l.replaysBelow(20) || !mayRun || p.Displaced {
		return false
	}
	namesake := l.placementNamed(p.Name)
	return namesake != nil && namesake.Owner == p.Owner || l.findReplacement(p) != nil
}

// displaceReturned returns the placement with which a lost container comes back on the node. It is displaced if it was removed
// and has lost its name, or if compose has created its service again: compose would remove either of the two.
func (l *Ledger) displaceReturned(lost *LostEntry, node string, r Returned) *Placement {
	p := lost.Placement
	// In old logs, a container that returned was an ordinary one, even if its place was taken.
	if l.replaysBelow(16) || p.Displaced || !p.IsMade() {
		return &p
	}
	if lostName := lost.Quiet && r.Name != p.Name; !lostName && l.findReplacement(&p) == nil {
		return &p
	}
	l.setBackupAside(lost)
	p.Displaced, p.Backup = true, nil
	l.addDisplaced(Displaced{Container: p.Container, Name: p.Name, Host: l.NodeName(node), Volumes: p.mountedVolumes(), Retired: l.at.UTC()})
	return &p
}

// setBackupAside keeps the copies of a container that is back. A displaced container has no backup.
func (l *Ledger) setBackupAside(lost *LostEntry) {
	if b := lost.Placement.Backup; b != nil && b.Copy != nil {
		l.setCopiesAside(*lost, lost.Placement.Owner, Backup{Every: b.Every, Copy: b.Copy, LastConsistent: b.LastConsistent, Older: b.Older, Keep: b.Keep, KeepsWeek: b.KeepsWeek})
	}
}
