package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/sched"
)

func (l *Ledger) reserve(c *Reserve) Result {
	if c.Placement == "" || c.Name == "" || l.HasPlacement(c.Placement) {
		return refuse(Invalid, "a reservation needs an ID that is not in use, and a name")
	}
	p, refusal := l.decide(c, l.at)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	n, job, entry, replaces := l.nodes[p.Node], p.Job, p.QueueEntry, p.Replaces
	// In old logs, the recreated container was not recorded.
	if !l.replaysBelow(20) && replaces == "" && l.HasPlacement(c.Replaces) {
		p.Recreates = c.Replaces
	}
	if job != nil && entry == nil {
		p.QueueEntry, p.Woke = &QueueEntry{Since: l.at.UTC(), Rank: l.at.UTC()}, l.at.UTC()
		l.beginRun(p)
	} else if job != nil {
		entry.Rank = l.rankMember(job, entry.Rank)
	}
	if p.HasQueueEntry() {
		p.Start, p.QueueEntry.Follows = c.Start, len(c.Follow) > 0 && !c.InUse
	}
	for _, o := range l.listFilled(c, slices.Concat(c.Follow, c.Filled)) {
		l.putVolume(o.withTransfer(o.Transfer)) // it is Filled
	}
	for _, key := range p.objectKeys() {
		owner := c.Owner
		if slices.Contains(c.LabVolumes, key.name) {
			owner = LabOwner
		}
		l.addUse(key, n.Node, owner, c.caches(key))
	}
	l.noteAccount(p)
	l.settleMountedBackups(c)
	l.giveBlocks(p)
	if p.Job != nil {
		l.noteNewJob(p)
	}
	l.addPlacement(n, p)
	l.backUpVolumesOf(p)
	if !p.Rests() {
		l.bringVolumes(p)
	}
	return Result{Placement: p}
}

// CheckReserve returns the refusal that a reservation would get now, or nil.
func (l *Ledger) CheckReserve(c *Reserve, now time.Time) *Refusal {
	_, refusal := l.decide(c, now)
	return refusal
}

// decide returns the placement for a reservation, and changes nothing.
func (l *Ledger) decide(c *Reserve, at time.Time) (*Placement, *Refusal) {
	if err := c.Request.Check(); err != nil {
		return nil, refuse(Invalid, "invalid request for container %s: %v", c.Name, err).Refusal
	}
	if r := cmp.Or(l.nameTaken(c.Name, ""), l.refuseStaleNames(c)); r != nil {
		return nil, r
	}
	job, refusal := l.admitJob(c)
	if refusal != nil {
		return nil, refusal
	}
	if at := slices.IndexFunc(c.Networks, func(name string) bool { return l.isOfJob(Network, name) }); at >= 0 {
		return nil, refuseJobNetwork(c.Networks[at]).Refusal
	}
	if r := l.imageChanged(c); r != nil {
		return nil, r
	}
	if r := l.checkData(c.Data); r != nil {
		return nil, r
	}
	if r := l.volumesMissing(c); r != nil {
		return nil, r
	}
	eligible, refusal := l.EligibilityOfNew(c)
	if refusal != nil {
		return nil, refusal
	}
	fitting, open, excluded := l.siftCandidates(c, eligible)
	noFit := sched.NoFit{Request: new(eligible.Crowd().Restrict(c.Request))}
	for _, x := range excluded {
		noFit.Shortages = append(noFit.Shortages, x.Shortage())
	}
	if job != nil && job.Gang != nil {
		fitting, open = nil, l.withoutPeersFirst(job, open)
	} else if l.Gate().Blocker(&Placement{Owner: c.Owner, Job: job, Data: c.Data}) != QueueBlockerNone || l.hasQueueForSlots(job) || c.InUse {
		fitting = nil
	}
	n, replaces, grant, overLimit := l.allocate(c, fitting, &noFit, at)
	var last *sched.Grant
	var entry *QueueEntry
	prospect := Later // the proposer has found capacity on the candidates
	if grant == nil && c.Wait {
		if n, last, entry, overLimit = l.stand(c, open, at.UTC()); last != nil {
			grant = &sched.Grant{Ports: chosenPorts(&c.Request, last, false)}
		} else if len(open) > 0 || !slices.ContainsFunc(excluded, func(x Exclusion) bool { return x.Severity == Temporary }) {
			noFit, prospect = *l.tooSmall(c, open, excluded), Unfit
		}
	}
	if grant == nil && overLimit != nil {
		return nil, overLimit
	}
	if grant == nil {
		return nil, NoCapacity(&noFit, prospect)
	}
	endpoints, refusal := l.grantEndpoints(c, n.Node, replaces)
	if refusal != nil {
		return nil, refusal
	}
	return &Placement{
		ID: c.Placement, Node: n.Node, Name: c.Name, Image: c.Image, ImageID: c.ImageID, Type: c.Type, Owner: c.Owner, Account: c.Account,
		Request: c.Request, Grant: *grant, Created: at.UTC(), Networks: c.Networks, Volumes: c.Volumes, Project: c.Project, Apart: c.Apart,
		Asked: c.Asked, Replaces: replaces, Mounted: c.Mounted, ImageMounts: c.ImageMounts, Labels: c.Labels, Endpoints: endpoints,
		Last: last, QueueEntry: entry, Time: c.Time, Spare: c.Spare, AutoRemove: c.AutoRemove, Patient: c.Wait, Job: job, Backup: newBackup(c.Backup, c.Pause, c.Keep),
		Failover: c.Failover, UsualDelay: c.UsualDelay, Avoids: c.Avoids, Privileges: c.Privileges, Data: c.Data, Defaults: l.settings.Defaults,
	}, nil
}

// siftCandidates returns the candidates on which a new container may start now, and those on which it may be queued, best first.
func (l *Ledger) siftCandidates(c *Reserve, eligible *Eligibility) (startable, queueable []*Node, excluded []Exclusion) {
	var nodes []*Node
	for _, id := range c.Candidates {
		if n := l.nodes[id]; n != nil {
			nodes = append(nodes, n)
		}
	}
	slices.SortStableFunc(nodes, func(a, b *Node) int { return l.compareFor(c, eligible.Crowd(), a, b) })
	for _, n := range nodes {
		x, isOut := eligible.RulesOut(n)
		if !isOut {
			startable, queueable = append(startable, n), append(queueable, n)
			continue
		}
		excluded = append(excluded, x)
		if x.Severity == Queueable {
			queueable = append(queueable, n)
		}
	}
	return startable, queueable, excluded
}

// allocate computes the grant of a reservation on the first of the nodes that has capacity. If one has
// capacity without the places that resting placements had, those stay free for them. The grant is nil
// if there is no free capacity; noFit then gets what the nodes lack, and overLimit is set if a node was passed over for the hard limit.
func (l *Ledger) allocate(c *Reserve, nodes []*Node, noFit *sched.NoFit, now time.Time) (on *Node, replaces string, grant *sched.Grant, overLimit *Refusal) {
	// Those ahead only take capacity away. So the members of a sweep, which will wait anyway, need not each have the queue ordered.
	hasCapacity := func(n *Node) bool {
		host, _ := l.vacated(n, c)
		_, fits := sched.Fit(host, &c.Request)
		return fits
	}
	if c.Wait && !slices.ContainsFunc(nodes, hasCapacity) {
		return nil, "", nil, nil
	}

	before := l.aheadOf("", now)
	draft, reserved := c.Draft(), l.ReservedHosts()
	for _, sparing := range []bool{true, false} {
		for _, n := range nodes {
			host, replaces := l.vacated(n, c)
			if replaces == "" {
				if reserved.For(n.Node, draft, &c.Request, now) != nil {
					if !sparing {
						noFit.Shortages = append(noFit.Shortages, sched.Shortage{Host: n.Name, Kind: sched.Unschedulable, What: keptWords})
					}
					continue
				}
				if at := before[n.Node]; at != nil {
					host = at.host
				} else if spared := n.sparing(); sparing && spared != nil && host.Slack(&c.Request) == sched.NoSlack {
					host = spared
				}
			}
			grant, shortage, ok := l.allocateAsBefore(l.Steer(host, draft, &c.Request), c)
			if ok && replaces != "" && l.hasHardLimit(draft) { // on other GPUs, the two would count twice
				if over, fits := l.allocateOver(host, c, l.Placement(replaces)); fits {
					grant = over
				}
			}
			if ok {
				refusal := l.CheckHardLimit(draft, n.Node, grant)
				if refusal == nil {
					return n, replaces, grant, nil
				}
				overLimit = preferCurable(overLimit, refusal)
				continue
			}
			if why := l.inQueue(n, &c.Request, before[n.Node]); why != nil && replaces == "" {
				shortage = *why
			}
			if !sparing {
				noFit.Shortages = append(noFit.Shortages, shortage)
			}
		}
	}
	return nil, "", nil, overLimit
}

// allocateAsBefore computes the grant of a reservation on a host. From a range of ports it gets the one that the
// replaced container has, if that is free there.
func (l *Ledger) allocateAsBefore(h *sched.Host, c *Reserve) (*sched.Grant, sched.Shortage, bool) {
	// In old logs, a recreated container could get other ports of its ranges.
	if old := l.Placement(c.Replaces); old != nil && !l.replaysBelow(20) {
		r := c.Request
		r.Ports = slices.Clone(r.Ports)
		for i, w := range r.Ports {
			if at := slices.Index(old.Request.Ports, w); at >= 0 && w.End != 0 {
				r.Ports[i].Host, r.Ports[i].End = old.Place().Ports[at].Host, 0
			}
		}
		if grant, shortage, ok := sched.Allocate(h, &r, l.settings.StartPort, l.ports.next); ok {
			return grant, shortage, true
		}
	}
	return sched.Allocate(h, &c.Request, l.settings.StartPort, l.ports.next)
}

// vacated returns the node's host as it looks to the reservation: without the placement that the
// reservation replaces there. If other placements on the node are being replaced too, the CPU, memory
// and shares of each pair count only once: compose creates all new containers of a service before it
// removes the first old one.
func (l *Ledger) vacated(n *Node, c *Reserve) (h *sched.Host, replaces string) {
	old := l.Placement(c.Replaces)
	if old == nil || old.Node != n.Node {
		return n.host, ""
	}
	h = l.without(n, old.ID)
	h.Unschedulable = n.host.Unschedulable
	for _, p := range n.held {
		// In old logs, a container and its replacement both counted in full.
		if other := l.Placement(p.Replaces); !l.replaysBelow(7) && other != nil && other.ID != old.ID && other.Node == n.Node {
			h.Held.MilliCPU -= min(other.Grant.MilliCPU, p.Grant.MilliCPU)
			h.Held.Memory -= min(other.Grant.Memory, p.Grant.Memory)
			h.Held.CountOnce(&other.Grant, &p.Grant)
		}
	}
	return h, old.ID
}

// Vacated returns the node's host as it looks to the reservation, or nil if there is no such node.
func (l *Ledger) Vacated(node string, c *Reserve) *sched.Host {
	n := l.nodes[node]
	if n == nil {
		return nil
	}
	h, _ := l.vacated(n, c)
	return h
}

// imageChanged refuses a reservation if its image name was removed, or given to another image,
// since the proposer looked it up.
func (l *Ledger) imageChanged(c *Reserve) *Refusal {
	if c.ImageID == "" {
		return nil
	}
	found, refusal := l.FindImage(c.Image)
	if refusal == nil && found.ID != c.ImageID {
		return &Refusal{Code: Unknown, Message: "No such image: " + c.Image + " (the name now belongs to another image: try again)"}
	}
	return refusal
}

// addPlacement adds a new placement to the ledger.
func (l *Ledger) addPlacement(n *Node, p *Placement) {
	if p.Backup != nil && p.Backup.Removed { // it is back, so its backup goes on
		p.Backup = new(*p.Backup)
		p.Backup.Removed = false
	}

	for _, b := range p.Grant.Ports {
		if !n.host.Held.HasPort(b.Port()) {
			l.ports.add(b.Port(), 1)
			n.host.Held.AddSocket(b.Socket())
		}
	}
	p.addTo(&n.host.Held)
	n.held[p.ID] = p
	n.spare(p)
	if len(p.Grant.GPUs) > 0 {
		l.updateClaims(n)
	}
	l.placements[p.ID] = p
	l.noteQueueEntry(p)
	l.names[p.Name] = p.ID
	l.containers[p.Container] = p.ID
	for _, old := range p.Was {
		l.containers[old.ID] = p.ID
	}
	l.uses.add(p, 1)
	l.publish(p)
}

// nameTaken refuses a container name that belongs to any container except that of the placement
// but.
func (l *Ledger) nameTaken(name, but string) *Refusal {
	if p := l.placementNamed(name); p != nil && p.ID != but {
		return conflict(name, p.Container, l.nodes[p.Node].Name, p.Owner)
	}
	for _, h := range l.hosts {
		for _, o := range l.nodes[h.ID].Observed.Containers {
			if o.Name == name {
				return conflict(name, o.ID, h.Name, l.given[o.ID])
			}
		}
	}
	return nil
}

// conflict returns Docker's refusal of a name that is in use, with the host added.
func conflict(name, container, host, owner string) *Refusal {
	by := "a container that is being created"
	if container != "" {
		by = `container "` + container + `"`
	}
	return Refuse(Conflict, Sentencef(`Conflict. The container name "/%s" is already in use by %s. You have to remove (or rename) that container to be able to reuse that name.`,
		name, NameContainer(by+" on host "+host, owner)))
}

// replace replaces a placement by a changed copy on the same node.
func (l *Ledger) replace(p *Placement) Result {
	l.unpack(p.ID)
	old := l.placements[p.ID]
	l.keepOlderRun(old, p)
	if p.Rests() {
		l.noteUseEnded(old)
	}
	delete(l.containers, old.Container)
	l.containers[p.Container] = p.ID
	l.placements[p.ID] = p
	l.noteQueueEntry(p)
	n := l.nodes[p.Node]
	n.held[p.ID] = p
	if len(p.Grant.GPUs) > 0 {
		l.updateClaims(n) // another host's GPU may be unavailable with this container's name as the reason
	}
	if (old.Archive == nil) != (p.Archive == nil) {
		l.putNode(n) // see spare
	}
	l.publish(p)
	return Result{Placement: p}
}

func (l *Ledger) confirmAll(all *Confirms) (result Result) {
	for _, c := range *all {
		result.Refusal = cmp.Or(result.Refusal, l.confirm(&c).Refusal)
	}
	return result
}

func (l *Ledger) confirm(c *Confirm) Result {
	old := l.Placement(c.Placement)
	if old == nil {
		return refuse(Unknown, releasedWords, c.Placement)
	}
	if c.Node != "" && c.Node != old.Node {
		return refuse(Unknown, "the container has moved to another host (record %s)", c.Placement)
	}
	if old.IsFrozen() {
		return Result{Refusal: l.RefuseMigrating(old)}
	}
	if c.Written && c.Container != old.Container {
		return refuse(Unknown, "container %s has moved to another host", old.Name)
	}
	if old.IsMigrating() && c.Container != old.Container {
		l.abort(old, "it was recreated with other GPUs in the meantime")
		old = l.Placement(c.Placement)
	}
	p := *old
	p.Container, p.ImageID, p.Written = c.Container, cmp.Or(c.ImageID, p.ImageID), p.Written || c.Written
	p.takeCode()
	if p.Job != nil && !old.wasMade() {
		l.noteMade(&p)
	}
	if c.Written && l.HasIdleBackup(old) {
		p.Backup = new(*old.Backup)
		p.Backup.Written = l.at.UTC()
	}
	if p.Container != old.Container {
		p.Archive = nil
	}
	// In old logs, a recreated container's former ID was forgotten.
	if !l.replaysBelow(8) && old.Container != "" && old.Container != c.Container { // it was recreated
		// In old logs, the first ID was forgotten like any other.
		if p.Was = append(slices.Clone(old.Was), Instance{Node: old.Node, ID: old.Container}); !l.replaysBelow(15) {
			l.forgetOldest(&p)
		}
		p.Was = p.Was[max(0, len(p.Was)-maxWas):]
	}
	done := l.replace(&p)
	for _, was := range p.Was {
		l.containers[was.ID] = p.ID
	}
	return done
}

func (l *Ledger) rename(c *Rename) Result {
	old := l.Placement(c.Placement)
	if old == nil {
		return refuse(Unknown, releasedWords, c.Placement)
	}
	if c.Name == "" {
		return refuse(Invalid, "a container needs a name")
	}
	if r := l.nameTaken(c.Name, c.Placement); r != nil {
		return Result{Refusal: r}
	}
	l.unpack(old.ID)
	p := *old
	p.Name = c.Name
	delete(l.names, old.Name)
	l.names[p.Name] = p.ID
	return l.replace(&p)
}

func (l *Ledger) release(c *Release) Result {
	moved, copies := false, false
	if p := l.Placement(c.Placement); p != nil {
		if c.Node != "" && c.Node != p.Node {
			return Result{} // the placement has moved to another node
		}
		if c.Expired && p.Container != "" {
			return refuse(Conflict, "placement %s has not expired: its container is %s", c.Placement, p.Container)
		}
		if l.fallBack(p) {
			return Result{}
		}
		if l.mayReturn(p) {
			return l.sendBack(p, &Rest{Again: true})
		}
		moved = len(p.Was) > 0 // its old container on another host is no late arrival
		// But if the new one was removed, an old one that still exists must go as well.
		// In old logs, the old container on the other host stayed.
		copies = moved && p.Container != "" && !l.replaysBelow(8)
		l.unpack(p.ID)
		l.noteRemoved(p)
		l.markUsed(p.ImageID)
		l.markUsed(p.Mounted...)
		l.noteUseEnded(p)
		delete(l.placements, p.ID)
		delete(l.waiting, p.ID)
		delete(l.migrating, p.ID)
		delete(l.backedUp, p.ID)
		l.copiedTo.set(p.ID)
		l.mounting.set(p.ID)
		l.noteMember(p)
		l.notePreemption(p.ID)
		l.noteReserved(p.ID)
		l.exempt.set(p.ID)
		l.noteSettled(p.ID)
		delete(l.names, p.Name)
		delete(l.containers, p.Container)
		for _, old := range p.Was {
			delete(l.containers, old.ID)
		}
		l.uses.add(p, -1)
		l.undoUse(p)
		l.endProject(p)
		n := l.nodes[p.Node]
		delete(n.held, p.ID)
		if p.IsMigrating() {
			l.recount(p.Migration.Other.Node)
		}
		l.putNode(n)
		l.publish(p)
	}
	if (c.Expired && !moved || copies) && !slices.Contains(l.expired, c.Placement) {
		l.expired = newest(append(l.expired, c.Placement))
	}
	return Result{}
}

// newest returns the newest maxExpired of the expired placements.
func newest(expired []string) []string { return expired[max(0, len(expired)-maxExpired):] }
