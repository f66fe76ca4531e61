package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
)

// maxDisplaced is how many displaced containers are remembered. Those that are retired are forgotten first.
const maxDisplaced = 1024

const labelNumber = "com.docker.compose.container-number"

// Displaced is a container whose placement has gone to its copy, or was given up. Whichever node has it stops it, and gives it
// another name. A lost container that finds its place taken when it comes back is recorded without Placement and Copied, and as
// retired.
type Displaced struct {
	Container string `json:"container"`
	Placement string `json:"placement"`
	Name      string `json:"name"`
	Host      string `json:"host"` // name of the node
	// Volumes are those that it mounts, without placeholders once it has a placement. Their names may mean those of the copy
	// now. Copied is when that was made.
	Volumes []string  `json:"volumes,omitempty"`
	Copied  time.Time `json:"copied"`
	// Retired is the leader's time when its node had done so.
	Retired time.Time `json:"shelved,omitzero"`
	// Holds is what it may still be using on Node, until it is retired.
	Node  string       `json:"node,omitempty"`
	Holds *sched.Grant `json:"holds,omitempty"`
	// Former is its placement before a failover without a backup, as long as [Retire.Resume] may bring that back.
	Former *Placement `json:"former,omitempty"`
	// End is as in Retire.
	End *End `json:"end,omitempty"`
	// GivenUp says that it has no successor: see [Displace]. Service is then [ServiceOf] its labels, as long as the next
	// container of that service needs its anonymous volumes.
	GivenUp bool   `json:"givenUp,omitempty"`
	Service string `json:"service,omitempty"`
}

// IsOwn reports whether a placement, which may be nil, is the displaced container's own. Until the container is retired, its ID
// leads to its successor, which may be displaced in turn.
func (d *Displaced) IsOwn(p *Placement) bool { return p != nil && p.Displaced && p.ID != d.Placement }

// Retire records that a displaced container is stopped and renamed. Only its node sends it.
type Retire struct {
	Node      string `json:"node"`
	Container string `json:"container"`
	// Absent says that the engine lacks the container. That only drops [Displaced.Holds] and Former: the container may still come back.
	Absent bool `json:"absent,omitempty"`
	// Resume asks instead to take the failover back, which works if the successor has never started.
	Resume bool `json:"resume,omitempty"`
	// End is set if the old container of a failover had ended before its node heard of that failover.
	End *End `json:"end,omitempty"`
}

// Displaced returns the displaced containers, oldest first.
func (l *Ledger) Displaced() []Displaced { return l.displaced }

// DisplacedAs returns the record of a container, or nil if it is not displaced.
func (l *Ledger) DisplacedAs(container string) *Displaced {
	if at := slices.IndexFunc(l.displaced, func(d Displaced) bool { return d.Container == container }); at >= 0 {
		return &l.displaced[at]
	}
	return nil
}

// IsDisplaced reports whether the container with this full ID was replaced or given up, with or without a placement of its own.
func (l *Ledger) IsDisplaced(container string) bool {
	return l.Record(Target{Container: container, Placement: l.PlacementOf(container)}).Is(Old)
}

// DisplacedIDs returns the containers for which IsDisplaced is true. Some may have been removed.
func (l *Ledger) DisplacedIDs() map[string]bool {
	ids := map[string]bool{}
	for _, d := range l.displaced {
		ids[d.Container] = true
	}
	for _, p := range l.placements {
		if p.Displaced {
			ids[p.Container] = true
		}
	}
	return ids
}

// DisplacedEntry returns the record of a displaced container, also if that was recreated since, or nil.
func (l *Ledger) DisplacedEntry(t Target) *Displaced {
	d, p := l.DisplacedAs(t.Container), t.Placement
	if d != nil || p == nil || len(p.Was) == 0 {
		return d
	}
	if first := l.DisplacedAs(p.Was[0].ID); first != nil && first.IsOwn(p) {
		return first
	}
	return nil
}

// OldVolumes returns those of a displaced container's mounted volumes whose names do not lead to them any more: their owners,
// by name.
func (l *Ledger) OldVolumes(t Target, mounted []string) map[string]string {
	if !l.IsDisplaced(t.Container) {
		return nil
	}
	owners, d := map[string]string{}, l.DisplacedEntry(t)
	for _, name := range mounted {
		o := l.Object(Volume, name)
		wasRemoved := o == nil && d != nil && slices.Contains(d.Volumes, name)
		isElsewhere := o != nil && o.Home != t.Node && !o.Cache
		hadPlaceholder := o != nil && o.Filled && d != nil && !slices.Contains(d.Volumes, name)
		if !hadPlaceholder && (wasRemoved || isElsewhere || o.IsLeft()) {
			owners[name] = l.VolumeOwner(t.Node, name, t.Owner())
		}
	}
	return owners
}

// wentToSuccessor reports whether the name of a volume on the node has gone to the successor of a displaced container, which
// still has it. The ledger forgets the old instance when the node loses its data or leaves.
func (l *Ledger) wentToSuccessor(node, volume string) bool {
	return slices.ContainsFunc(l.displaced, func(d Displaced) bool {
		p := l.Placement(d.Placement)
		return p != nil && d.Host == l.NodeName(node) && slices.Contains(d.Volumes, volume) && slices.Contains(p.Volumes, volume)
	})
}

// IsLeftBehind reports whether a displaced container has had the volume's instance on the node, which is not its home.
func (l *Ledger) IsLeftBehind(o *Object, node string) bool {
	if o.Kind != Volume || o.Cache || o.Home == node {
		return false
	}
	if i, there := o.Instance(node); !there || !i.Found {
		return false
	}
	return slices.ContainsFunc(l.displaced, func(d Displaced) bool { return d.Host == l.NodeName(node) && slices.Contains(d.Volumes, o.Name) })
}

// NameOldUser returns the name of the displaced container on the node that has the namesake of its owner's volume, or "".
func (l *Ledger) NameOldUser(node, volume string) string {
	o := l.Object(Volume, volume)
	for t := range l.targets(node) {
		if d := l.DisplacedEntry(t); d != nil && slices.Contains(d.Volumes, volume) && o != nil && o.Owner == t.Owner() {
			return t.Name
		}
	}
	return ""
}

// takeFromDisplaced makes the displaced containers on a volume's home ordinary users of that volume, which has just been sealed.
// From then on their start fetches it, and their removal leaves it alone. One without a placement gets that at its [Enlist].
func (l *Ledger) takeFromDisplaced(o *Object) {
	for _, old := range l.Live(o.Home) {
		d := l.DisplacedEntry(Target{Container: old.Container, Placement: old})
		if d != nil && d.IsOwn(old) && slices.Contains(d.Volumes, o.Name) && !old.uses(o) {
			p := *old
			p.Volumes = append(slices.Clone(old.Volumes), o.Name)
			l.uses.add(old, -1)
			l.uses.add(&p, 1)
			l.replace(&p)
		}
	}
	for _, d := range l.displaced {
		if d.Host == l.NodeName(o.Home) && slices.Contains(d.Volumes, o.Name) {
			l.changeDisplaced(d.Container, func(d *Displaced) { d.dropVolume(o.Name) })
		}
	}
}

func (d *Displaced) dropVolume(name string) {
	d.Volumes = except(d.Volumes, func(other *string) bool { return *other == name })
}

// UsersInService returns the users of an object, except the displaced containers that a volume has left or may leave. These do
// not keep the volume's name taken, nor the volume out of another container's backup.
func (l *Ledger) UsersInService(o *Object) []*Placement {
	return slices.DeleteFunc(l.UsersOf(o), func(p *Placement) bool { return p.Displaced && o.Filled })
}

// LastingUsers is [Ledger.UsersInService] without the containers of "compose run". Those are often left behind, and must not
// take a service's volume out of its backup or failover.
func (l *Ledger) LastingUsers(o *Object) []*Placement {
	return slices.DeleteFunc(l.UsersInService(o), func(p *Placement) bool {
		// In old logs, a container of "compose run" made a volume a shared one.
		return !l.replaysBelow(24) && p.Labels[protocol.LabelOneOff] == "True" && p.Backup == nil
	})
}

// displace records the old container of a restore that is done. P is a copy from withMigration.
func (l *Ledger) displace(p *Placement) {
	m, before := p.Migration, &p.Migration.Restore.Before
	d := Displaced{Container: m.Other.Container, Placement: p.ID, Name: p.Name, Host: before.Host, Copied: p.RestoredCopy().At}
	wasRunning := m.Other.Holds && !before.Placement.HasQueueEntry()
	isFromImage := p.Backup == nil && len(m.Volumes) == 0
	if m.Restore.Failover && wasRunning && isFromImage {
		d.Former = &before.Placement
	}
	oldNames, moved := map[string]string{}, m.Volumes
	if m.Restore.Point != nil { // see passRestoredNames
		moved = nil
	}
	for old, name := range m.Restore.Renamed {
		oldNames[name] = old
	}
	for _, v := range moved {
		d.Volumes = append(d.Volumes, cmp.Or(oldNames[v.Name], v.Name))
		o := l.Object(Volume, v.Name)
		if o == nil {
			continue
		}
		if i, there := o.Instance(m.Other.Node); there && m.Other.Node != p.Node {
			i.Found = true // so it is only removed on request
			l.objects[o.key()] = o.with(i)
		}
		l.forgetVolume(&ForgetVolume{Name: o.Name, Owner: o.Owner})
	}
	for _, name := range slices.Sorted(maps.Keys(m.Restore.Left)) {
		l.leaveVolume(name, m.Restore.Left[name])
	}
	for _, v := range moved {
		l.settleBackup(v.Name)
	}
	// In old logs, only the volumes of the copy were recorded.
	if !l.replaysBelow(20) { // it also mounts those that the copy lacks
		d.Volumes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.Volumes, before.Placement.mountedVolumes()))))
	}
	l.addDisplaced(d)
	// In old logs, a displaced container's resources were free at once.
	if m.Other.Holds && !l.replaysBelow(20) {
		l.holdPlace(d.Container, m.Other.Node, m.Other.Place)
	}
	l.give(d.Container, p.Owner)
	if m.Restore.Point != nil {
		b := *p.Backup
		b.BackupHost, b.Failure, b.Unfit, b.Asked, b.Unused = BackupHost{}, nil, nil, 0, false
		b.FoundOf = ""
		l.holdPoints(&b) // as in passBackup
		p.Backup = &b
	} else if p.Backup != nil {
		p.Backup = &Backup{Every: p.Backup.Every, Pause: p.Backup.Pause, Began: p.Backup.Began}
	}
	// In old logs, the twin was not displaced.
	if twin := l.FindComposeTwin(p); twin != nil && m.Restore.Lost && !l.replaysBelow(16) { // compose would remove either of the two
		aside := *twin
		aside.Displaced = true
		l.replace(&aside)
	}
	if twin := l.findJobTwin(p); twin != nil { // it leaves the job
		aside := *twin
		aside.Job = nil
		l.unpack(aside.ID)
		l.members.set(aside.ID)
		l.replace(&aside)
	}
}

// mountedVolumes returns the volumes that a placement's container has before its remount, if one is due.
func (p *Placement) mountedVolumes() []string {
	replaced := cmp.Or(p.Remount, &Remount{}).Volumes
	isWanted := func(name *string) bool { return slices.Contains(slices.Collect(maps.Values(replaced)), *name) }
	return slices.Concat(except(p.Volumes, isWanted), slices.Sorted(maps.Keys(replaced)))
}

// addDisplaced records a container as the newest. One that was given up may have a record already.
func (l *Ledger) addDisplaced(d Displaced) {
	// In old logs, containers were not given up, so records were only added.
	if earlier := l.DisplacedAs(d.Container); earlier != nil && !l.replaysBelow(20) {
		d.Node, d.Holds = earlier.Node, earlier.Holds
		l.displaced = except(l.displaced, func(other *Displaced) bool { return other.Container == d.Container })
	}
	oldest := l.displaced[:min(1, len(l.displaced))]
	l.displaced = bounded(append(slices.Clone(l.displaced), d), maxDisplaced, func(d *Displaced) bool { return !d.Retired.IsZero() })
	for _, forgotten := range oldest { // only the oldest can be dropped while it holds something
		if forgotten.Holds != nil && l.DisplacedAs(forgotten.Container) == nil {
			l.recount(forgotten.Node)
		}
	}
}

// changeDisplaced changes the record of a container, if there is one.
func (l *Ledger) changeDisplaced(container string, change func(*Displaced)) {
	if at := slices.IndexFunc(l.displaced, func(d Displaced) bool { return d.Container == container }); at >= 0 {
		l.displaced = slices.Clone(l.displaced)
		change(&l.displaced[at])
	}
}

// holdPlace keeps others off the cores, memory and GPUs on which a displaced container may run. Its ports are free.
func (l *Ledger) holdPlace(container, node string, place sched.Grant) {
	place.Ports = nil
	l.changeDisplaced(container, func(d *Displaced) { d.Node, d.Holds = node, &place })
	l.recount(node)
}

// FindComposeTwin returns the placement that compose has created in place of p while that was lost, or nil.
func (l *Ledger) FindComposeTwin(p *Placement) (twin *Placement) {
	if p.Displaced || ServiceOf(p.Labels) == "" {
		return nil
	}
	for _, q := range l.placements {
		differs := func(label string) bool { return q.Labels[label] != p.Labels[label] }
		isSameService := q.ID != p.ID && q.Owner == p.Owner && !slices.ContainsFunc([]string{labelProject, labelService, labelNumber, protocol.LabelOneOff}, differs)
		if !isSameService || q.Displaced || q.AutoRemove || !q.IsMade() {
			continue
		}
		if twin == nil || q.ID < twin.ID {
			twin = q
		}
	}
	return twin
}

// give makes a container without a placement a user's.
func (l *Ledger) give(container, owner string) {
	given := map[string]string{}
	if maps.Copy(given, l.given); len(given) >= maxGiven {
		given = l.presentGiven()
	}
	if owner != "" {
		given[container], l.given = owner, given
	}
}

// takeGiven undoes give.
func (l *Ledger) takeGiven(container string) {
	l.given = maps.Clone(l.given)
	if delete(l.given, container); len(l.given) == 0 {
		l.given = nil // as after a snapshot
	}
}

// disown makes the ID of a container mean that container again, and not the successor that has had it.
func (l *Ledger) disown(container, successor string) {
	l.expired = except(l.expired, func(id *string) bool { return *id == container })
	isOld := func(was *Instance) bool { return was.ID == container }
	l.changeLost(successor, func(p *LostEntry) { p.Placement.Was = except(p.Placement.Was, isOld) })
	if old := l.Placement(successor); old != nil {
		p := *old
		p.Was = except(p.Was, isOld)
		l.unpack(p.ID)
		delete(l.containers, container)
		l.replace(&p)
	}
}

func (l *Ledger) retire(c *Retire) Result {
	at := slices.IndexFunc(l.displaced, func(d Displaced) bool { return d.Container == c.Container && d.Retired.IsZero() })
	if at < 0 {
		return Result{}
	}
	if c.Resume {
		l.resume(l.displaced[at], c.Node)
		return Result{}
	}
	l.displaced = slices.Clone(l.displaced)
	d := &l.displaced[at]
	defer l.recount(d.Node)
	if d.Node, d.Holds, d.Former = "", nil, nil; c.Absent {
		return Result{}
	}
	d.Retired, d.Host, d.End = l.at.UTC(), l.NodeName(c.Node), c.End
	l.disown(d.Container, d.Placement)
	if p := l.Placement(d.Placement); p != nil {
		l.give(d.Container, p.Owner)
	}
	if at := slices.IndexFunc(l.lost, func(lost LostEntry) bool { return lost.Placement.Container == d.Container }); at >= 0 && d.GivenUp {
		lost := l.lost[at]
		l.dropLost(func(other *LostEntry) bool { return other.Placement.ID == lost.Placement.ID })
		l.setBackupAside(&lost)
	}
	return Result{}
}
