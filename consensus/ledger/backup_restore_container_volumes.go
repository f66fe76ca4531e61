package ledger

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
)

// These rules hold below level 29.
// By the time of a restore, the name of a volume in the copy may be in use: compose has created an empty volume, another
// user has taken the name, or other containers mount the original. An engine cannot rename a volume. So the restored one
// gets a private name on the engines, and aliases decide which of the two the owner's name means. No files are touched.

// mayMountLive reports whether a restored container can go on with a volume itself, because that has left the old host in time.
// The copy that an earlier restore has not taken is chosen for its files, so it gets them all.
func (l *Ledger) mayMountLive(p *Placement, c *Copy, name string) bool {
	o := l.Object(Volume, name)
	if !o.IsAwayFrom(p.Node) || o.Transfer.Involves(p.Node) || o.IsLeft() || p.isUnusedCopy() {
		return false
	}
	isOwn := o.Owner == p.Owner && slices.Contains(p.Volumes, name) && l.copiedVolume(p, c, name) == o
	return isOwn && (o.Home == c.Node || !l.hasOtherVolume(l.nodes[c.Node], o))
}

// planVolume decides under which names a named volume of the copy is restored.
func (l *Ledger) planVolume(plan *ContainerRestorePlan, v MountedVolume) {
	p := &plan.Before.Placement
	was := cmp.Or(l.copiedVolume(p, plan.Copy, v.Name), &Object{Kind: Volume, Name: v.Name, ID: v.Name, Owner: p.Owner, Index: l.index})
	owner := cmp.Or(was.Owner, p.Owner)
	names := l.volumeNamesFor(owner)
	called := names.Of(was.Name)
	if l.VolumeNamed(was.Name) != was && (was.Restored || was.Public || l.RoleOf(owner) != Admin) { // it was given up
		called = was.wantedName(volumeSuffix(owner))
	}
	if was.IsLeft() && plan.Before.Quiet { // the copy is from before that
		called = was.Formerly
	}
	o, isLeft := *was, l.staysBehind(plan, was)
	o.Home, o.On, o.Users, o.Formerly = plan.Copy.Node, nil, max(1, o.Users), ""
	o.Backup, o.NoBackup = o.Backup.withoutCopies(l.at), was.NoBackup && !was.IsLeft() // its own restore has turned it off
	if isLeft || was.IsLeft() || l.isNameInUse(plan, was) {
		o.rename(l.findPrivateName(called, owner), owner)
		o.Index = l.index
		plan.Renamed[v.Name] = o.Name
		if isLeft { // users see no change
			o.Alias, o.Public, plan.Left[was.Name] = called, was.isPublic(called), called
		} else {
			o.Public, plan.Aliases[o.Name] = was.IsLeft() && was.Public, called
		}
	}
	switch rival := l.findVolumeCalled(called, owner, names); {
	case rival == nil:
		o.Public = o.Public && !l.isAdminsNameTaken(called)
	case rival.Name == o.Name, isLeft && rival.Name == was.Name:
	case rival.Index > plan.Copy.Index, p.isUnusedCopy():
		plan.Aliases[o.Name], plan.Aliases[rival.Name] = called, l.findAlias(called+"-replaced", names)
		plan.Replaced[string(called)] = string(plan.Aliases[rival.Name])
		// In old logs, the restored volume did not inherit the name by which administrators knew its rival.
		if !l.replaysBelow(24) {
			o.Public = rival.isPublic(called)
		}
	case o.Name == v.Name:
	// In old logs, the restored volume did not get the name of an original that was in use.
	case !l.replaysBelow(24): // or the next container of a compose service would go back to the original
		o.Public, plan.Left[rival.Name] = rival.isPublic(called), called
		plan.Replaced[string(called)] = string(l.NameOnceLeft(rival, called))
	default:
		plan.Aliases[o.Name] = l.findAlias(called+"-restored", names)
		plan.Beside[string(called)] = string(plan.Aliases[o.Name])
	}
	holder := l.VolumeNamed(string(called))
	isOthers := holder != nil && holder.Owner != owner
	hasPrivateName := o.Name != v.Name && !o.Public
	if isOthers && hasPrivateName && l.RoleOf(owner) == Admin {
		plan.Beside[string(called)] = o.Name // to an admin, the name means the other user's volume
	}
	plan.Moved, plan.volumes = append(plan.Moved, MountedVolume{Name: o.Name, At: v.At}), append(plan.volumes, o)
}

// staysBehind reports whether the original of a copied volume is the container's alone, and on a host that may come back with it.
func (l *Ledger) staysBehind(plan *ContainerRestorePlan, was *Object) bool {
	p, users := &plan.Before.Placement, len(l.LastingUsers(was))
	switch {
	// In old logs, a volume did not give up its name on a host that was away.
	case l.replaysBelow(20), was.Home != p.Node, plan.Before.Missing, p.isUnusedCopy():
		return false
	case plan.Lost:
		return users == 0 && (l.VolumeNamed(was.Name) == was || was.IsLeft())
	}
	return users == 1 && l.objects[was.key()] == was && slices.Contains(p.Volumes, was.Name)
}

// isNameInUse reports whether the engines' name of a copied volume belongs to another volume, or other containers mount it.
// A volume that has outlived its container keeps its name, too: its files are newer than the copy.
func (l *Ledger) isNameInUse(plan *ContainerRestorePlan, was *Object) bool {
	p := &plan.Before.Placement
	users := l.uses.count(was.key())
	if !plan.Lost && slices.Contains(p.Volumes, was.Name) {
		users--
	}
	if o := l.objects[was.key()]; o != nil && (o.Home != p.Node || plan.Lost) {
		return true
	}
	holder := l.VolumeNamed(was.Name)
	return users > 0 || holder != nil && holder != was
}

// findPrivateName returns an engines' name for an owner's volume that no volume has, not even one that may come back.
func (l *Ledger) findPrivateName(called VolumeName, owner string, taken ...string) string {
	for try := 1; ; try++ {
		key := objectKey{Volume, PrivateVolume(called, owner, try)}
		if l.objects[key] == nil && !slices.Contains(taken, key.name) && !slices.ContainsFunc(l.lostObjects, func(o LostObject) bool { return o.Object.key() == key }) {
			return key.name
		}
	}
}

// findAlias returns the wanted alias, with a number if a volume has that name or alias.
func (l *Ledger) findAlias(wanted VolumeName, names VolumeNames) VolumeName {
	alias := wanted
	for try := 2; names.find(alias) != "" || l.VolumeNamed(string(alias)) != nil || l.isAdminsNameTaken(alias); try++ {
		alias = wanted + "-" + VolumeName(strconv.Itoa(try))
	}
	return alias
}

// isAdminsNameTaken reports whether no further volume may become [Object.Public] under the name.
func (l *Ledger) isAdminsNameTaken(name VolumeName) bool {
	// In old logs, two volumes could have one name for administrators.
	return !l.replaysBelow(24) && l.isAdminAlias(name)
}

// findVolumeCalled returns the owner's volume, which may be lost, that the owner calls by a name, or nil.
func (l *Ledger) findVolumeCalled(called VolumeName, owner string, names VolumeNames) (found *Object) {
	for _, o := range l.volumesOf(owner) {
		if names.Of(o.Name) == called && (found == nil || o.Name < found.Name) {
			found = o
		}
	}
	return found
}

// rename makes the copy of a volume's record that of a new volume, which gets the original's files.
func (o *Object) rename(name, owner string) {
	o.Name, o.ID, o.Owner, o.Spec, o.Stays, o.Restored = name, name, owner, renameSpec(o.Spec, name), false, true
	o.Filled, o.Transfer, o.Transferred, o.Vacated, o.Stranded = false, nil, nil, nil, nil
	o.Namesakes = nil
}

// renameSpec returns the body of a volume's create with another name.
func renameSpec(spec json.RawMessage, name string) json.RawMessage {
	var top map[string]json.RawMessage
	if json.Unmarshal(spec, &top) != nil || top == nil {
		return spec
	}
	top["Name"], _ = json.Marshal(name) // these types always encode
	spec, _ = json.Marshal(top)
	return spec
}

// addRestoredVolumes adds the volumes of a restore that the ledger does not have. An abort deletes them again.
func (l *Ledger) addRestoredVolumes(plan *ContainerRestorePlan) {
	for _, o := range plan.volumes {
		if l.objects[o.key()] == nil {
			o.Home = plan.Node
			l.objects[o.key()] = &o
			plan.Objects = append(plan.Objects, ObjectRef{o.Kind, o.Name, o.ID})
		} else if hasVolume(plan.Live, o.Name) {
			l.markFilled([]string{o.Name})
		}
	}
}

// setAliases changes what owners call volumes, also lost ones. Aliases has the new names by the engines' names.
func (l *Ledger) setAliases(aliases VolumeNames) {
	set := func(o *Object, alias VolumeName) {
		// In old logs, a new alias did not change whether a name was public.
		if !l.replaysBelow(24) {
			o.Public = o.isPublic(o.Called())
		}
		o.Alias = alias
	}
	for name, alias := range aliases {
		if old := l.Object(Volume, name); old != nil {
			o := *old
			set(&o, alias)
			l.objects[o.key()] = &o
		} else if at, held := l.lostVolumes[name]; held {
			l.lostObjects = slices.Clone(l.lostObjects)
			set(&l.lostObjects[at].Object, alias)
		}
	}
}

// volumeNamesFor returns what an owner, who may be an admin, calls volumes.
func (l *Ledger) volumeNamesFor(owner string) VolumeNames {
	if l.RoleOf(owner) == Admin {
		return l.adminAliases()
	}
	return l.VolumeNames(owner)
}

// adminAliases returns the names that volumes want to have for admins. Admins call volumes as the engines do, except for an admin's volume that
// was restored under a private name, the one that it has replaced, and those that are [Object.Public].
func (l *Ledger) adminAliases() VolumeNames {
	names := VolumeNames{}
	add := func(o *Object) {
		if o.Public && o.Alias != "" {
			names[o.Name] = o.Alias
			return
		}
		if !o.Restored || o.Alias == "" || l.RoleOf(o.Owner) != Admin {
			return
		}
		switch holder := l.VolumeNamed(string(o.Alias)); {
		case holder == nil:
			names[o.Name] = o.Alias
		case holder.Owner == o.Owner && holder.hasAlias():
			names[o.Name], names[holder.Name] = o.Alias, holder.Alias
		}
	}
	for _, o := range l.objects {
		add(o)
	}
	for _, lost := range l.LostVolumes() {
		add(lost.Object)
	}
	return names
}
