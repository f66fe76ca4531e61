package ledger

import (
	"cmp"
	"maps"
	"slices"
)

// Travels reports whether a volume goes along in the placement's migration. Any other stays, and follows at the container's start.
func (l *Ledger) Travels(p *Placement, volume string) bool {
	o := l.Object(Volume, volume)
	// In old logs, every volume moved with its container.
	if l.replaysBelow(21) || o == nil || !slices.Contains(p.Volumes, volume) {
		return true
	}
	hasOwnInstance := o.Home != p.Node && !o.Filled
	return hasOwnInstance || l.uses.count(o.key()) == 1 && !o.IsAwayFrom(p.Node)
}

// SplitVolumes divides the volumes of a placement by [Ledger.Travels] and [MountedVolume.Stays].
func (l *Ledger) SplitVolumes(p *Placement, volumes []MountedVolume) (travelling, staying []MountedVolume) {
	stays := func(v *MountedVolume) bool { return v.Stays || !l.Travels(p, v.Name) }
	return except(volumes, stays), except(volumes, func(v *MountedVolume) bool { return !stays(v) })
}

// mayLeaveVolume reports whether a placement may move away from the other users of a volume. Those that have a place tie it.
// Only the engine knows whether one without limits runs.
func (l *Ledger) mayLeaveVolume(p *Placement, o *Object) bool {
	isTravelling := p.IsMigrating() && hasVolume(p.Migration.Volumes, o.Name)
	// In old logs, a volume tied its containers to its host.
	if l.replaysBelow(21) || l.NeverMoves(o) || isTravelling {
		return false
	}
	if o.IsAwayFrom(p.Node) {
		return true
	}
	for _, q := range l.nodes[p.Node].held {
		if q.ID != p.ID && (q.Dispatched() || l.MayRest(q)) && slices.Contains(q.Volumes, o.Name) {
			return false
		}
	}
	return true
}

// meeting says where the volumes are that a moving placement leaves behind, and the services of its project that mount them.
type meeting struct {
	homes []string     // the nodes that have or get the volumes
	gone  []string     // the other schedulable nodes that have or get such a service
	peers []*Placement // the services that are still beside the placement
}

func (l *Ledger) findMeeting(p *Placement, volumes []MountedVolume) (m meeting) {
	_, staying := l.SplitVolumes(p, volumes)
	for _, v := range staying {
		o := l.Object(Volume, v.Name)
		m.homes = append(m.homes, o.Destination())
		for _, q := range l.LiveUsersOf(o) {
			at := q.Node
			if q.IsMigrating() {
				at = q.Target()
			}
			switch h := l.Host(at); {
			case q.ID == p.ID, !p.SharesProjectWith(q):
			case at == p.Node:
				m.peers = append(m.peers, q)
			case h != nil && h.Unschedulable == "":
				m.gone = append(m.gone, at)
			}
		}
	}
	slices.Sort(m.gone)
	return m
}

// rankForMeeting returns the order of nodes that keeps a moving placement with its volumes. First come the nodes that have or get
// one of them, or a service that mounts it. Then come those that could hold all such services.
func (l *Ledger) rankForMeeting(m meeting) func(a, b string) int {
	rank := func(node string) int {
		switch {
		case slices.Contains(m.homes, node), slices.Contains(m.gone, node):
			return 0
		case slices.ContainsFunc(m.peers, func(q *Placement) bool { return !l.CouldHold(node, &Reserve{Request: q.Request}) }):
			return 2
		}
		return 1
	}
	return func(a, b string) int { return rank(a) - rank(b) }
}

// A displaced container keeps the volumes that it mounts on its host, also those that its service has taken back. When such a
// volume moves from or to that host, the original is left there as after a restore, and the one that travels gets a private name.

// planRenames returns [Migration.Renamed] for a migration that begins.
func (l *Ledger) planRenames(p *Placement, m *Migration) (renamed map[string]string) {
	for _, v := range m.Volumes {
		o := l.Object(Volume, v.Name)
		// In old logs, a volume was not renamed for a displaced container that mounted it.
		if l.replaysBelow(20) || o == nil || !slices.Contains(p.Volumes, v.Name) || l.findKeepingHost(o, p.Node, m.Other.Node) == "" {
			continue
		}
		if renamed == nil {
			renamed = map[string]string{}
		}
		renamed[o.Name] = l.findPrivateName(l.callVolume(o), cmp.Or(o.Owner, p.Owner))
	}
	return renamed
}

// findKeepingHost returns the one of a migration's nodes on which a displaced container has the volume, or "". On the target,
// another user's container has another volume.
func (l *Ledger) findKeepingHost(o *Object, source, target string) string {
	for t := range l.targets(source) {
		if d := l.DisplacedEntry(t); d != nil && slices.Contains(d.Volumes, o.Name) {
			return source
		}
	}
	if l.NameOldUser(target, o.Name) != "" {
		return target
	}
	return ""
}

// ArrivingVolumes returns Volumes by their names on the target.
func (m *Migration) ArrivingVolumes() []MountedVolume { return renameMounted(m.Volumes, m.Renamed) }

// findTakenName says that a new volume has got a name that the migration needs, or returns "".
func (l *Ledger) findTakenName(m *Migration) string {
	for _, name := range m.Renamed {
		if l.VolumeNamed(name) != nil {
			return "the new name of one of its volumes is in use"
		}
	}
	return ""
}

// switchVolumes adds the renamed volumes at the switch. P is a copy from withMigration.
func (l *Ledger) switchVolumes(p *Placement) {
	m := p.Migration
	for _, name := range slices.Sorted(maps.Keys(m.Renamed)) {
		if was := l.VolumeNamed(name); was != nil {
			o, called := *was, l.callVolume(was)
			o.rename(m.Renamed[name], cmp.Or(was.Owner, p.Owner))
			o.Home, o.On, o.Formerly, o.Alias, o.Public = m.Other.Node, nil, "", called, was.isPublic(called)
			o.Backup = o.Backup.withoutCopies(l.at)
			l.objects[o.key()] = &o
		}
	}
	p.Volumes = renameAll(p.Volumes, m.Renamed)
}

// revertVolumes gives the copy of a placement its volumes from before the switch, and returns those that the switch has added.
func (m *Migration) revertVolumes(p *Placement) (added []ObjectRef) {
	former := map[string]string{}
	for _, old := range slices.Sorted(maps.Keys(m.Renamed)) {
		former[m.Renamed[old]], added = old, append(added, ObjectRef{Kind: Volume, Name: m.Renamed[old]})
	}
	p.Volumes = renameAll(p.Volumes, former)
	return added
}

// leaveOriginals gives the renamed volumes the place of their originals, also in the backup. P is a copy from withMigration.
func (l *Ledger) leaveOriginals(p *Placement) {
	renamed := p.Migration.Renamed
	for _, name := range slices.Sorted(maps.Keys(renamed)) {
		if was := l.Object(Volume, name); was != nil {
			o := *was
			o.Home = cmp.Or(l.findKeepingHost(was, p.Source(), p.Target()), o.Home)
			// In old logs, the backup stayed with the original.
			if successor := l.Object(Volume, renamed[name]); successor != nil && !l.replaysBelow(29) {
				heir := *successor
				heir.Backup, o.Backup = o.Backup.moved(), nil
				l.putVolume(&heir)
			}
			l.objects[o.key()] = &o
		}
		if successor := l.VolumeNamed(renamed[name]); successor != nil {
			l.leaveVolume(name, successor.Called())
		}
	}
	for _, c := range p.Backup.Points() {
		p.Backup = p.withCopy(c.Stage, func(_ *Backup, c *Copy) {
			c.Volumes, c.Shared, c.Added = renameMounted(c.Volumes, renamed), renameMounted(c.Shared, renamed), renameAll(c.Added, renamed)
			c.Named = renameMounted(c.Named, renamed)
		}).Backup
	}
}

func renameAll(names []string, renamed map[string]string) []string {
	names = slices.Clone(names)
	for i, name := range names {
		names[i] = cmp.Or(renamed[name], name)
	}
	return names
}

func renameMounted(volumes []MountedVolume, renamed map[string]string) []MountedVolume {
	volumes = slices.Clone(volumes)
	for i, v := range volumes {
		volumes[i].Name = cmp.Or(renamed[v.Name], v.Name)
	}
	return volumes
}
