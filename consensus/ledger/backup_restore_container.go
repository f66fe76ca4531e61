package ledger

import (
	"cmp"
	"net/netip"
	"slices"

	"ddocker/protocol/advice"
	"ddocker/sched"
)

// The copy of a container whose host is dead is restored by a migration that begins at the switch, with the backup host as its
// target. The new container rests until it is started. The old one is displaced: it stays, as another container.

// RestoreContainer makes the copy of a placement, which may be lost, its container. The proposer has checked that the old host does
// not show the container, and that the backup host has no volume with a name of those in the copy.
type RestoreContainer struct {
	Placement string `json:"placement"`
	// Copy is the Index of the copy that the user has agreed to.
	Copy uint64 `json:"copy"`
	By   string `json:"by,omitempty"`
	// Exact says that the volumes get their files of the copy's moment. AllowEmpty accepts empty ones for those without a backup.
	Exact      bool `json:"exact,omitempty"`
	AllowEmpty bool `json:"allowEmpty,omitempty"`
	// Discard gives up the restore points on the container's new host, and below level 29 the placement's other copy.
	Discard bool `json:"discard,omitempty"`
	// To gets the new container if the usual host lacks the disk space: see [Ledger.ListRestoreHosts].
	To string `json:"to,omitempty"`
	// Live are volumes whose files the proposer has found: see isLive and mayMountLive.
	Live []string `json:"live,omitempty"`
	// Standby is set for a failover of the placement's Run. Only that node sends it.
	Standby string `json:"standby,omitempty"`
	Run     uint64 `json:"run,omitempty"`
}

// ContainerRestore is what a Migration needs that restores a copy.
type ContainerRestore struct {
	// Before is the placement as an abort leaves it. Lost says that it is among the lost ones then.
	Before LostEntry `json:"before"`
	Lost   bool      `json:"lost,omitempty"`
	// Failover says that no user has asked for it, and that the cluster starts the new container.
	Failover bool `json:"failover,omitempty"`
	// Objects are the lost networks and volumes that it has brought back.
	Objects []ObjectRef `json:"objects,omitempty"`
	// Renamed has the engines' new names of the volumes whose names are in use, by their names in the copy. Aliases has what
	// owners call volumes once the restore is done, by the engines' names.
	Renamed map[string]string `json:"renamed,omitempty"`
	Aliases VolumeNames       `json:"aliases,omitempty"`
	// Left has the originals that stay on the old host: what their owners call them, by the engines' names.
	Left VolumeNames `json:"left,omitempty"`
	// Live are the volumes that the new container mounts as they are. It does not get the copy's older files of them.
	Live []MountedVolume `json:"live,omitempty"`
	// Point is the container's restore point, unless the restore uses a copy up: a bare one, or any below level 29. Volumes then
	// take the place of Renamed, Aliases and Left. Discard is as in [RestoreContainer].
	Point   *Copy            `json:"point,omitempty"`
	Volumes []RestoredVolume `json:"volumes,omitempty"`
	Discard bool             `json:"discard,omitempty"`
	// SkipsNewer says that there are newer restore points. Nothing reads it, but old logs replay to a state that has it.
	SkipsNewer bool `json:"skipsNewer,omitempty"`
}

// IsRestoring reports whether the placement, which may be nil, has a Migration that restores its copy.
func (p *Placement) IsRestoring() bool { return p.IsMigrating() && p.Migration.Restore != nil }

// RestoredCopy returns the copy from which a placement is being restored.
func (p *Placement) RestoredCopy() *Copy { return cmp.Or(p.Migration.Restore.Point, p.Copying().Copy) }

// ContainerRestorePlan is what a RestoreContainer would do.
type ContainerRestorePlan struct {
	ContainerRestore
	Copy *Copy
	// Node gets the new container.
	Node string
	// Name is that of the new container. It is not the old one if another user's container has that.
	Name string
	// Newer is a container of the same owner that has the name by now. It must be renamed before the RestoreContainer.
	Newer *Placement
	// Moved are the named volumes of the new container. It gets anonymous ones in place of those in Empty, and below level 16
	// of those in Unnamed, which have their files.
	Moved, Unnamed, Empty []MountedVolume
	// Replaced has the new names of the volumes that give their names to restored ones. Beside has the names of restored
	// volumes that cannot get their old ones. Both are by the owner's old names.
	Replaced, Beside map[string]string
	volumes          []Object // those of Moved from level 16 on, and those of Live with a Point
	dropped          []string // the placement's volumes that it keeps only if they are in volumes
	place            sched.Grant
}

// PlanContainerRestore returns what a RestoreContainer of the placement would do now, or its refusal. An unknown Copy
// means the newest.
func (l *Ledger) PlanContainerRestore(c *RestoreContainer) (*ContainerRestorePlan, *Refusal) {
	plan, refusal := l.planContainerRestore(c, l.PointsOf, false)
	if refusal != nil {
		return nil, refusal
	}
	p := &plan.Before.Placement
	if plan.Point != nil && len(plan.Empty) > 0 && !c.AllowEmpty {
		return nil, refuse(Conflict, `container %s was not restored, because no reachable host has its volume at %s, and its owner has no backup of that volume: `+
			`wait for the volume's host (see "ddocker volume ls"), or go on with an empty volume with %s`, p.Name, plan.Empty[0].At, advice.Restore(l.CopyRef(p))+" --empty-volumes").Refusal
	}
	if refusal := cmp.Or(l.checkCopyOwner(p, plan.Copy), l.checkRestoreHost(p, l.nodes[plan.Node])); refusal != nil {
		return nil, refusal
	}
	return plan, nil
}

// checkRestoreHost refuses to restore a placement, which may be lost, on a host that a rule excludes.
func (l *Ledger) checkRestoreHost(p *Placement, n *Node) *Refusal {
	restored := *p
	if twin := l.FindComposeTwin(p); twin != nil { // the restore displaces it
		restored.Replaces = twin.ID
	}
	x, isOut := l.Eligibility(&restored, ForRestore).RulesOut(n)
	if !isOut {
		return nil
	}
	next := "read the files with " + advice.ReadBackup(l.CopyRef(p)).String()
	if x.Rule == RuleAntiAffinity {
		next = `move the container that matches away with "ddocker move NAME", or ` + next
	}
	return refuse(Conflict, "host %s has the backup of container %s, but %s: %s", n.Name, p.Name, x.Shortage().Predicate(), next).Refusal
}

// checkCopyOwner refuses to restore a copy that has another user's volume. Leaving that out could destroy its last copy.
func (l *Ledger) checkCopyOwner(p *Placement, c *Copy) *Refusal {
	own := l.OwnVolumesIn(p, c)
	if at := slices.IndexFunc(c.Volumes, func(v MountedVolume) bool { return !slices.Contains(own, v) }); at >= 0 {
		return refuse(Conflict, `the copy of container %s has volume %s, which belongs to another user by now: "ddocker cp --from-backup" reads the other files, `+
			`and an admin can give both to one user with "ddocker chown". The copy stays`, p.Name, c.Volumes[at].Name).Refusal
	}
	return nil
}

func (l *Ledger) planContainerRestore(c *RestoreContainer, copiesOf func(Subject) []*Copy, isEstimate bool) (*ContainerRestorePlan, *Refusal) {
	plan := ContainerRestorePlan{Replaced: map[string]string{}, Beside: map[string]string{}}
	plan.Renamed, plan.Aliases, plan.Left = map[string]string{}, VolumeNames{}, VolumeNames{}
	if p := l.Placement(c.Placement); p != nil {
		plan.Before = LostEntry{Placement: *p, Host: l.NodeName(p.Node)}
	} else if lost := l.findLost(c.Placement); lost != nil {
		plan.Before, plan.Lost = *lost, true
	} else {
		return nil, refuse(Unknown, releasedWords, c.Placement).Refusal
	}
	p := &plan.Before.Placement
	if plan.Lost {
		p.Migration = nil
	}
	plan.Copy, plan.Name = l.CopyOf(p), p.Name
	for _, has := range copiesOf(p) {
		if has.Index == c.Copy {
			plan.Copy = has
		}
	}
	// In old logs, a lost container was not restored beside a namesake.
	if plan.Lost && !l.replaysBelow(16) && l.NameTaken(p.Name) != nil {
		if newer := l.placementNamed(p.Name); newer != nil && newer.Owner == p.Owner {
			plan.Newer = newer
		} else {
			plan.Name += "-" + Short(p.Container)
		}
	}
	switch {
	case p.IsMigrating():
		return nil, l.RefuseMigrating(p)
	case plan.Copy == nil:
		return nil, refuse(Conflict, noBackupWords, p.Name).Refusal
	// In old logs, a restore used the container's copy up, which had its named volumes.
	case l.replaysBelow(29) || p.Backup == nil:
		plan.Node = plan.Copy.Node
		l.planCopiedVolumes(&plan, c.Live, isEstimate)
	default:
		if refusal := l.planPoints(&plan, c, isEstimate); refusal != nil {
			return nil, refusal
		}
		plan.Node = l.chooseRestoreHost(&plan)
		if l.nodes[c.To] != nil {
			plan.Node = c.To
		}
	}
	if refusal := l.checkContainerRestore(p, &plan); refusal != nil {
		return nil, refusal
	}
	backupHost := l.nodes[plan.Node]
	place, shortage, ok := l.findRestorePlace(p, backupHost, plan.Lost)
	if !ok {
		return nil, refuse(Conflict, "host %s has the backup of container %s, but cannot run it: %s", backupHost.Name, p.Name, shortage.Nameless()).Refusal
	}
	plan.place = *place
	return &plan, nil
}

// planCopiedVolumes is planPoints for a restore that uses its copy up.
func (l *Ledger) planCopiedVolumes(plan *ContainerRestorePlan, live []string, isEstimate bool) {
	p := &plan.Before.Placement
	for _, v := range slices.Concat(plan.Copy.Volumes, plan.Copy.Shared) {
		if slices.Contains(live, v.Name) && l.mayMountLive(p, plan.Copy, v.Name) {
			plan.Live = append(plan.Live, v)
		}
	}
	isLive := func(v *MountedVolume) bool { return hasVolume(plan.Live, v.Name) }
	plan.Empty = except(plan.Copy.Shared, isLive)
	for _, v := range except(plan.Copy.Volumes, isLive) {
		switch {
		case isEstimate && !plan.Lost && l.isStillOwn(plan, v.Name): // it keeps the name by which its owner knows it
		// In old logs, a restore did not rename volumes whose names were in use.
		case !l.replaysBelow(16) && (slices.Contains(p.Volumes, v.Name) || !anonymous.MatchString(v.Name)):
			l.planVolume(plan, v)
		case !slices.Contains(p.Volumes, v.Name):
		case l.isStillOwn(plan, v.Name):
			plan.Moved = append(plan.Moved, v)
		default:
			plan.Unnamed = append(plan.Unnamed, v)
		}
	}
}

func (l *Ledger) checkContainerRestore(p *Placement, plan *ContainerRestorePlan) *Refusal {
	switch {
	case !plan.Lost && plan.Node == p.Node:
		return refuse(Conflict, noBackupWords, p.Name).Refusal
	case !p.IsMade() || l.HasRemnant(p.ID, plan.Node):
		return refuse(Conflict, "host %s is still busy with container %s: try again in a moment", l.NodeName(plan.Node), p.Name).Refusal
	case plan.Lost && l.NameHeld(plan.Name) && plan.Newer == nil:
		return RefuseNewer(plan.Name)
	}
	for _, name := range p.Networks {
		if o := l.Object(Network, name); o != nil && plan.Lost && o.Index > plan.Copy.Index && o.Owner != p.Owner {
			return refuse(Conflict, "the name of network %s, which container %s uses, belongs to another user's network by now: repeat the restore when that network is gone, or read the files with %s", name, p.Name, advice.ReadBackup(l.CopyRef(p))).Refusal
		}
	}
	return nil
}

// RefuseNewer returns the refusal of a restore whose name another container has.
func RefuseNewer(name string) *Refusal {
	return refuse(Conflict, `another container has the name %s by now: rename that one with "ddocker rename"`, name).Refusal
}

// findRestorePlace returns what a restored placement had, as far as a resting one knows. If a port that the cluster has chosen
// for it is taken, it gets others.
func (l *Ledger) findRestorePlace(old *Placement, n *Node, lost bool) (*sched.Grant, sched.Shortage, bool) {
	p, h := old.resized(anywhere(old.Request)), inService(n)
	r := p.next("")
	taken := func(b sched.Binding) bool { return l.ports.count(b.Port()) > 0 }
	if l.findTakenPort(n, p, p.Grant.Ports) != "" || lost && slices.ContainsFunc(p.Grant.Ports, taken) {
		r.Ports = p.Request.Ports
	}
	return sched.Allocate(h, &r, l.settings.StartPort, l.ports.next)
}

// isStillOwn reports whether the name of a volume in a copy still means that volume, and no other container has it.
func (l *Ledger) isStillOwn(plan *ContainerRestorePlan, name string) bool {
	p, key, users := &plan.Before.Placement, objectKey{Volume, name}, 1
	if plan.Lost {
		users = 0
	}
	shares := func(other LostEntry) bool {
		return !other.Quiet && other.Placement.ID != p.ID && other.Host == plan.Before.Host && slices.Contains(other.Placement.Volumes, name)
	}
	if l.uses.count(key) != users || slices.ContainsFunc(l.lost, shares) {
		return false
	}
	if o := l.objects[key]; o != nil {
		return o.Home == p.Node && o.Index < plan.Copy.Index
	}
	lost := l.findLostObject(key, plan.Before.Host)
	return lost != nil && (l.LostVolume(name) == nil || l.LostVolume(name) == lost)
}

// findLostObject returns the newest record of a network or volume that was lost on a host, or nil.
func (l *Ledger) findLostObject(key objectKey, host string) *LostObject {
	for i := len(l.lostObjects) - 1; i >= 0; i-- {
		if o := &l.lostObjects[i]; o.Object.key() == key && o.Host == host {
			return o
		}
	}
	return nil
}

func (l *Ledger) restoreContainer(c *RestoreContainer) Result {
	if c.Standby != "" {
		return l.failOver(c)
	}
	plan, refusal := l.PlanContainerRestore(c)
	// In old logs, the further checks were the proposer's, so the log has restores that they would refuse.
	if l.replaysBelow(16) {
		plan, refusal = l.planContainerRestore(c, l.CopiesOf, false)
	}
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	old := &plan.Before.Placement
	if plan.Newer != nil {
		return Result{Refusal: RefuseNewer(old.Name)}
	}
	if plan.Copy.Index != c.Copy {
		return refuse(Conflict, "container %s has a newer backup by now: try again", old.Name)
	}
	return l.beginContainerRestore(plan, c)
}

func (l *Ledger) beginContainerRestore(plan *ContainerRestorePlan, c *RestoreContainer) Result {
	old := &plan.Before.Placement
	if plan.Lost {
		l.dropLost(func(p *LostEntry) bool { return p.Placement.ID == old.ID })
	} else {
		l.lift(old)
	}
	p := plan.newPlacement()
	l.keepOlderRun(old, p)
	if plan.Failover {
		p.loseAttempt(l.at.UTC())
		l.orderStart(p, plan)
	} else {
		// A user may restore it weeks after its host has died.
		p.loseAttempt(plan.Copy.At)
		l.beginRun(p)
	}
	if p.Backup != nil && plan.Point == nil {
		p.Backup = p.Backup.restoring(plan.Copy, c.Discard)
	}
	l.addRestoredVolumes(plan)
	for _, key := range p.objectKeys() {
		if l.objects[key] == nil {
			l.bringBack(key, p, plan)
		}
		if o := l.objects[key]; key.kind == Network && o != nil && o.Span == nil && l.uses.count(key) > l.uses[key][p.Node] {
			p.Apart = true // it gets an instance of its own
		}
	}
	// In old logs, the addresses were not renewed.
	if !l.replaysBelow(16) {
		p.Endpoints = l.renewEndpoints(p)
	}
	p.Migration = &Migration{
		ID: l.index, Stage: MigrationSwitched, By: c.By, Volumes: plan.Moved, Ran: plan.Failover, Restore: &plan.ContainerRestore,
		Other: Side{Node: old.Node, Container: old.Container, Type: old.Type, Request: old.Request, Place: *old.Place(), Holds: !plan.Lost && !old.Rests()},
	}
	if !plan.Lost && old.Rests() {
		p.Migration.Other.Kept = old.Grant.Ports
	}
	l.settleDown(p, old.Node)
	return Result{Placement: p}
}

// renewEndpoints returns the endpoints of a restored placement. It gets other addresses if its networks were recreated, or if
// other containers have got its own.
func (l *Ledger) renewEndpoints(p *Placement) (list []Endpoint) {
	for _, name := range p.Networks {
		request := *cmp.Or(p.Endpoint(name), &Endpoint{Network: name})
		request.Addresses = except(request.Addresses, func(a *netip.Addr) bool { return l.uses.count(addressKey(name, *a)) > 0 })
		granted, _ := l.grantEndpoint(request, p.Node, nil) // after a refusal its engine chooses, and its files matter more
		list = append(list, granted...)
	}
	return list
}

// newPlacement returns the placement as it rests on its backup host, without a container.
func (plan *ContainerRestorePlan) newPlacement() *Placement {
	p, without := plan.Before.Placement, slices.Concat(plan.Unnamed, plan.Empty)
	p.Was = append(slices.Clone(p.Was), Instance{Node: p.Node, ID: p.Container})
	p.Node, p.Container, p.Request, p.Grant, p.Written = plan.Node, "", anywhere(p.Request), plan.place, true
	p.Archive = nil
	p.QueueEntry, p.Preemption, p.Replaces, p.Start, p.Why, p.Restart = nil, nil, "", "", "", cmp.Or(p.Restart, plan.Copy.Restart)
	p.Name, p.Seen, p.Clients, p.Remount = plan.Name, StateReport{}, 0, nil
	dropped := slices.Concat(plan.dropped, plan.Copy.Added)
	p.Volumes = except(p.Volumes, func(name *string) bool {
		return plan.Renamed[*name] != "" || slices.Contains(dropped, *name) || hasVolume(without, *name)
	})
	for _, o := range plan.volumes {
		if !slices.Contains(p.Volumes, o.Name) {
			p.Volumes = append(slices.Clip(p.Volumes), o.Name)
		}
	}
	return p.resting()
}

// bringBack makes a lost object of a restored placement the cluster's again. Its record stays, in case of an abort.
func (l *Ledger) bringBack(key objectKey, p *Placement, plan *ContainerRestorePlan) {
	lost := l.findLostObject(key, plan.Before.Host)
	if at := slices.IndexFunc(plan.Before.Networks, func(o Object) bool { return o.key() == key }); at >= 0 {
		lost = &LostObject{Object: plan.Before.Networks[at]}
	}
	if lost == nil {
		l.addUse(key, p.Node, p.Owner, false)
		return
	}
	o := lost.Object
	if o.Home, o.On = p.Node, nil; o.Span != nil {
		o.Span = &Span{VNI: l.findVNI(), Subnets: o.Span.Subnets}
	}
	l.objects[key] = &o
	plan.Objects = append(plan.Objects, ObjectRef{o.Kind, o.Name, o.ID})
}

// settleDown adds a placement that comes from another node, with the objects that it has left unused there.
func (l *Ledger) settleDown(p *Placement, from string) {
	p.Endpoints = l.keptEndpoints(p)
	l.giveBlocks(p)
	l.addPlacement(l.nodes[p.Node], p)
	l.recount(from, p.Node)
	l.moveHomes(p, from)
}

// abortContainerRestore leaves a placement as it was before, with its copy.
func (l *Ledger) abortContainerRestore(now *Placement, why string) {
	m, before := now.Migration, now.Migration.Restore.Before
	remnant := Remnant{Node: now.Node}
	if m.Restore.Point == nil {
		remnant.Stage = now.RestoredCopy().Stage
	}
	l.addRemnant(remnant, now)
	if !l.GaveUp(now.ID, now.Node) { // its engine may make the container late
		l.expired = newest(append(l.expired, now.ID+"@"+now.Node))
	}
	p := &before.Placement
	p.Owner, p.Account, p.Given, p.Preemption = now.Owner, now.Account, now.Given, nil
	p.Privileges = now.Privileges
	p.Migrated = &Migrated{ID: m.ID, From: before.Host, To: l.NodeName(now.Node), By: m.By, At: l.at.UTC(), Why: why}
	if m.Restore.Failover {
		p.changeLastFailover(func(f *Failover) { f.Why = why })
		p.StopOwed = now.Stopped && !p.Rests() // its signal has not reached the old container
	}
	if m.Halted {
		p.QueueEntry, p.Stopped = nil, now.Stopped
	} else if p.HasQueueEntry() {
		p.QueueEntry = &QueueEntry{Since: p.QueueEntry.Since, Rank: p.QueueEntry.Rank, Stays: true}
	}
	if !m.Restore.Lost {
		// In old logs, the objects of an aborted restore stayed.
		if l.lift(now); !l.replaysBelow(16) {
			l.dropUnused(m.Restore.Objects)
		}
		l.settleDown(p, now.Node)
		return
	}
	gone := *now
	gone.Migration, gone.Container, gone.Was = nil, p.Container, p.Was
	l.replace(&gone)
	l.releaseLost(&gone)
	l.addLost(before)
	l.dropUnused(m.Restore.Objects)
	if l.nodes[p.Node] != nil {
		l.moveHomes(p, now.Node)
	}
}

// dropUnused deletes those of the objects that no placement uses.
func (l *Ledger) dropUnused(refs []ObjectRef) {
	for _, ref := range refs {
		if o := l.Object(ref.Kind, ref.Name); o != nil && l.uses.count(o.key()) == 0 {
			l.addLeftovers(o, nil)
			delete(l.objects, o.key())
		}
	}
}
