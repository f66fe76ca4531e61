package ledger

import (
	"maps"
	"slices"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// firstLevel is the version of everything that was written before there were levels.
const firstLevel = 4

// level5 is the first level at which a volume that a container creates by naming it belongs
// to the container's owner.
const level5 = 5

// level6 is the first level at which unconfirmed reservations on a removed node are
// remembered as lost, and at which a moving container keeps its old place until its old host
// reports without it.
const level6 = 6

// level7 is the first level at which:
//   - ports are counted per IP address, and a request can name a range of ports
//   - placements record their labels, the images that they mount, and whether files were
//     copied into their containers
//   - images record whether a registry has their name, and removals whether the name went to
//     another image
//   - objects that the cluster made are not taken for objects that a node found
//   - caches have an instance on each host
const level7 = 7

// level8 is the first level at which placements can rest and wait in the queue, and nodes tell their
// network file systems.
const level8 = 8

// level9 is the first level at which a container that has moved does not expire when its host is removed,
// and at which a resting placement gets its GPUs again even if its cores are taken.
const level9 = 9

// level10 is the first level at which a node can report only what has changed on its machine.
const level10 = 10

// level11 is the first level at which one entry can confirm several containers, and at which nodes
// describe their engines. See also GaveUp.
const level11 = 11

// level12 is the first level at which owners outlive faults and can be changed, and at which there are jobs.
const level12 = 12

// level13 is the first level at which networks and jobs can spread over several hosts.
const level13 = 13

// level14 is the first level at which containers are preempted for others, and at which there are webhooks.
const level14 = 14

// level15 is the first level at which containers move with their files, and have backups.
const level15 = 15

// level16 is the first level at which quotas have a hard limit, at which a copy says whether it is consistent and
// outlives a lost container, and at which the container that a restore leaves behind has a placement.
const level16 = 16

// level17 is the first level at which a stop is a command, runs have numbers, a restart policy is owed until the holder has
// given it back, and a move can be aborted after its container has arrived.
const level17 = 17

// level18 is the first level at which the stop of a job can be taken back while the job has its place.
const level18 = 18

// level19 is the first level at which the settings say whether "ddocker run" gets the additional options.
const level19 = 19

// level20 is the first level at which containers are given up and fail over, and at which the log keeps replicas apart.
const level20 = 20

// level21 is the first level at which volumes move by themselves and have backups, and at which a backup may pause its writers.
const level21 = 21

// level22 is the first level at which a job can go on without its dependencies, get new code and have a time limit, and at
// which a host is reserved at once against containers that are over their quota.
const level22 = 22

// level23 is the first level at which containers have shares of GPUs and count for accounts, and at which quotas have fractions.
// The members of a gang yield to each other from this level on: see [completeMatch].
const level23 = 23

// level24 is the first level at which a restored volume always gets the name of the volume that it replaces, a failover
// starts no stale copy, and the ledger records privileges, mounted images and removals by other users.
const level24 = 24

// level25 is the first level at which the queue and a [Move] avoid the hosts that a create refuses, and at which a
// volume that has moved can become a cache.
const level25 = 25

// level26 is the first level at which GPUs have a nominal size and a measured overhead, and a named volume from outside the
// cluster moves once it has an owner.
const level26 = 26

// level27 is the first level at which a host with a full disk takes no new work.
const level27 = 27

// level28 is the first level with datasets, and at which a queued container waits for its data without a grant.
const level28 = 28

// level29 is the first level at which backups have restore points, and a named volume is in no backup but its own.
const level29 = 29

// level30 is the first level at which a reservation binds all that is behind it in the queue, any container of a user over quota
// can be preempted, a hard limit counts the GPUs that shares occupy, and a job can be updated.
const level30 = 30

// KeepsQueuePromises reports whether the ledger is at level 30.
func (l *Ledger) KeepsQueuePromises() bool { return l.level >= level30 }

// level31 is the first level at which a restore point goes only when it expires, or when a person removes its backup.
const level31 = 31

// ProtectsPoints reports whether the ledger is at level 31.
func (l *Ledger) ProtectsPoints() bool { return l.level >= level31 }

// level32 is the first level that stores who may read a dataset or image, whose dataset a name means, and what an
// administrator has approved for a container's owner.
const level32 = 32

// StoresRights reports whether the ledger is at level 32.
func (l *Ledger) StoresRights() bool { return l.level >= level32 }

// level33 is the first level at which hosts archive the ended members of jobs.
const level33 = 33

// Archives reports whether the ledger is at level 33.
func (l *Ledger) Archives() bool { return l.level >= level33 }

// level34 is the first level at which datasets keep times and records, a container can get another version of a dataset, an ended
// job can be renamed, and a user's jobs take turns in the queue.
const level34 = 34

// KeepsResults reports whether the ledger is at level 34.
func (l *Ledger) KeepsResults() bool { return l.level >= level34 }

// level35 is the first level at which a volume without a period can be backed up once.
const level35 = 35

// KeepsDisks reports whether the ledger is at level 27.
func (l *Ledger) KeepsDisks() bool { return l.level >= level27 }

// KeepsShares reports whether the ledger is at level 23.
func (l *Ledger) KeepsShares() bool { return l.level >= level23 }

// KeepsJobRepairs reports whether the ledger is at level 22.
func (l *Ledger) KeepsJobRepairs() bool { return l.level >= level22 }

// KeepsAbout reports whether all nodes read Register.About.
func (l *Ledger) KeepsAbout() bool { return l.level >= level11 }

// ConfirmsTogether reports whether all nodes read Confirms.
func (l *Ledger) ConfirmsTogether() bool { return l.level >= level11 }

// KeepsUsage reports whether the node keeps copies of other nodes' usage, and reads it in a backup.
func (n *Node) KeepsUsage() bool { return n.Speaks >= level12 }

// KeepsTraits reports whether all nodes read the traits of GPUs, and the requirements of requests.
func (l *Ledger) KeepsTraits() bool { return l.level >= level12 }

// ReportsTraits reports whether the node knows all traits of its GPUs, even if the ledger cannot keep them.
func (n *Node) ReportsTraits() bool { return n.Speaks >= level12 }

// hasTraits reports whether the command has traits of GPUs, or requirements for them.
func (c *Command) hasTraits() bool {
	r := c.Reserve
	if c.Move != nil {
		r = c.Move.Beside
	}
	return r != nil && len(r.Request.Requires) > 0 ||
		c.Register != nil && slices.ContainsFunc(c.Register.Capacity.GPUs, func(gpu sched.GPU) bool { return gpu.Traits != sched.Traits{} })
}

// ofJobs reports whether the command has something of a job, of a container's end or of a client's start.
func (c *Command) ofJobs() bool {
	return c.Reserve != nil && (c.Reserve.Job != nil || c.Reserve.Start != "") ||
		c.Rest != nil && (c.Rest.End != nil || c.Rest.Stop) || c.Wake != nil && c.Wake.Start != ""
}

// ofRuns reports whether the command has the number of a run.
func (c *Command) ofRuns() bool {
	hasRun := func(v Victim) bool { return v.Run != 0 }
	switch {
	case c.Rest != nil:
		return c.Rest.Run != 0
	case c.Begin != nil:
		return c.Begin.Run != 0
	case c.Ready != nil:
		return c.Ready.Run != 0
	case c.Halt != nil:
		return c.Halt.Run != 0
	case c.Preempt != nil:
		return slices.ContainsFunc(c.Preempt.Victims, hasRun)
	case c.Yield != nil:
		return slices.ContainsFunc(c.Yield.Victims, hasRun)
	}
	return false
}

// ofSpans reports whether the command has something of networks that spread.
func (c *Command) ofSpans() bool {
	return c.Configure != nil && c.Configure.SetsNetworks() ||
		c.Define != nil && (len(c.Define.Subnets) > 0 || c.Define.Confined != "") || c.Made != nil && c.Made.Block != 0 ||
		c.Reserve != nil && (c.Reserve.Spread || len(c.Reserve.Endpoints) > 0) || c.Attach != nil && c.Attach.Endpoint != nil
}

// ofGangs reports whether the command has something of jobs over several hosts.
func (c *Command) ofGangs() bool {
	return c.Reserve != nil && c.Reserve.Job != nil && c.Reserve.Job.Gang != nil ||
		c.Arrange != nil && len(c.Arrange.More) > 0 || c.Configure != nil && c.Configure.Allows(settings.AllowRDMA)
}

// TellsFirewall reports whether a node is known to answer questions about its firewall.
func (l *Ledger) TellsFirewall(n *Node) bool { return max(l.level, n.Speaks) >= level12 }

// ofLevel22 reports whether the command has something that only level 22 can store. Whatever else concerns a time limit
// needs a job that has one.
func (c *Command) ofLevel22() bool {
	switch {
	case c.Inherit != nil:
		return slices.ContainsFunc(c.Inherit.Containers, func(lost LostEntry) bool { return lost.Placement.Job.ofLevel22() || lost.Placement.End.hasFigures() })
	case c.Reserve != nil:
		return c.Reserve.Job.ofLevel22()
	case c.Rest != nil:
		return c.Rest.End.hasFigures()
	case c.Arrange != nil:
		return c.Arrange.Soft
	}
	return false
}

// ofLevel22 is the same for a job, which may be nil.
func (j *Job) ofLevel22() bool {
	if j == nil {
		return false
	}
	ofDependencies := len(j.Needs) > 0 || !j.Blocked.IsZero() || slices.ContainsFunc(j.After, func(d Dependency) bool { return d.Any })
	ofRuns := j.Ran || j.Starts > 0 || j.Code != nil || !j.Settles.IsZero()
	return ofDependencies || ofRuns || j.TimeLimit > 0 || j.Gang.terms().EndsWithRank0
}

// Since returns the version that all nodes must read before the command may be proposed.
func (c *Command) Since() int {
	level := sinceOfFields(c)
	if len(c.Impacts) > 0 {
		level = max(level, level32)
	}
	for _, a := range c.actions() {
		level = max(level, a.since)
	}
	return level
}

// sinceOfFields returns the lowest version that supports those fields of the command that are newer than its verb.
func sinceOfFields(c *Command) int {
	switch {
	case c.Raise != nil:
		return c.Raise.To
	case c.Inherit != nil && c.Inherit.hasSingleBackups():
		return level35
	case c.ofResults(), c.ofScratch(), c.UpdateJob != nil && len(c.UpdateJob.Data) > 0:
		return level34
	case c.Drain != nil && c.Drain.Archived:
		return level33
	case c.ofDatasetRights():
		return level32
	case c.reportsOveruse():
		return level32
	case c.hasApprovals():
		return level32
	case c.Inherit != nil && c.Inherit.hasProtectedPoints(), c.RestoreContainer != nil && c.RestoreContainer.To != "",
		c.ExtractPoints != nil && len(c.ExtractPoints.Taken) > 0:
		return level31
	case c.ofPoints():
		return level29
	case c.ofDataMounts(), c.ofOutputs():
		return level28
	case c.Chown != nil && c.Chown.Kind == KindDataset:
		return level28
	case c.ofDisks():
		return level27
	case c.hasGPUSizes(), c.Chown != nil && len(c.Chown.Specs) > 0:
		return level26
	case c.ofLags(), c.hasPrivileges(), c.ofImageMounts():
		return level24
	case c.Configure != nil && c.Configure.AdminPrune != "":
		return level24
	case c.Reserve != nil && len(c.Reserve.LabVolumes) > 0, c.Undefine != nil && c.Undefine.Index != 0:
		return level24
	case c.ofLevel23():
		return level23
	case c.ofLevel22():
		return level22
	case c.ofTransfers(), c.ofVolumeBackups(), c.ofPauses(), c.Configure != nil && c.Configure.SetsVolumes():
		return level21
	case c.ofLevel20():
		return level20
	case c.Configure != nil && c.Configure.OptionsForRun != nil:
		return level19
	case c.ofRuns():
		return level17
	case c.Configure != nil && c.Configure.SetsHardLimits(), c.ofLastCopies(), c.ofCheckedCopies():
		return level16
	case c.Drain != nil && (c.Drain.Move != nil || c.Drain.Stay):
		return level15
	case c.Wake != nil && c.Wake.Relocation != nil, c.ofBackups():
		return level15
	case c.Configure != nil && c.Configure.SetsPreemption():
		return level14
	case c.ofSpans(), c.ofGangs(), c.Inherit != nil && c.Inherit.hasSpans():
		return level13
	case c.AddUser != nil && needsLevel12(c.AddUser.Name):
		return level12
	case c.Release != nil && c.Release.Unseen:
		return level12
	case c.hasTraits(), c.ofJobs():
		return level12
	case c.Configure != nil && c.Configure.Relays != nil:
		return level12
	case c.Register != nil && c.Register.About != "":
		return level11
	case c.Reserve != nil && c.Reserve.Wait, c.Configure != nil && c.Configure.Stopped != "",
		c.Observe != nil && len(c.Observe.Mounts) > 0:
		return level8
	case c.choosesPorts(), c.Observe != nil && c.Observe.tellsAddresses(),
		c.Configure != nil && c.Configure.Caches != nil,
		c.Reserve != nil && len(c.Reserve.Mounted) > 0, c.Confirm != nil && c.Confirm.Written:
		return level7
	case c.Configure != nil && c.Configure.NeedsLevel5():
		return level5
	}
	return firstLevel
}

// choosesPorts reports whether the command asks for any port of a range.
func (c *Command) choosesPorts() bool {
	r := c.Reserve
	if c.Move != nil {
		r = c.Move.Beside
	}
	return r != nil && slices.ContainsFunc(r.Request.Ports, func(w sched.PortRequest) bool { return w.End != 0 })
}

// tellsAddresses reports whether o contains IP addresses, of the host or of listening sockets.
func (o *Observe) tellsAddresses() bool {
	return len(o.Addresses) > 0 || slices.ContainsFunc(o.Ports, func(s sched.Socket) bool { return s.IP != "" })
}

// At returns the command without the parts that entries of the level cannot contain, as far as the
// command works without them or they can be sent later. Nodes that read only older versions would
// drop these parts, and their ledgers would then differ from the others.
func (c Command) At(level int) Command {
	if c.Register != nil && c.Register.Key != "" && level < 5 {
		r := *c.Register
		r.Key = ""
		c.Register = &r
	}
	if c.Reserve != nil && level < level7 {
		r := *c.Reserve
		r.Mounted, r.Asked, r.Labels, r.Caches = nil, "", nil, nil
		c.Reserve = &r
	}
	if c.Reserve != nil && level < level8 {
		r := *c.Reserve
		r.Time, r.Spare = 0, false
		c.Reserve = &r
	}
	if c.Reserve != nil && level < level12 {
		r := *c.Reserve
		r.Start = ""
		c.Reserve = &r
	}
	if c.Reserve != nil && level < level14 {
		r := *c.Reserve
		r.AutoRemove = false
		c.Reserve = &r
	}
	if c.Reserve != nil && level < level21 {
		r := *c.Reserve
		r.VolumeBackups = maps.Clone(r.VolumeBackups)
		maps.DeleteFunc(r.VolumeBackups, func(_ string, every time.Duration) bool { return every == 0 })
		c.Reserve = &r
	}
	if c.Reserve != nil && level < level24 {
		r := *c.Reserve
		r.LabVolumes = nil
		c.Reserve = &r
	}
	if c.Reserve != nil && level < level27 {
		r := *c.Reserve
		r.Maintenance = false
		c.Reserve = &r
	}
	if c.Chown != nil && level < level26 {
		chown := *c.Chown
		chown.Specs = nil
		c.Chown = &chown
	}
	if level < level32 {
		c.Impacts = nil
	}
	if c.Undefine != nil && level < level24 {
		u := *c.Undefine
		u.Index = 0
		c.Undefine = &u
	}
	if c.Define != nil && level < level13 {
		d := *c.Define
		d.Subnets, d.Confined = nil, ""
		c.Define = &d
	}
	if c.Rest != nil && c.Rest.End.hasFigures() && level < level22 {
		r, end := *c.Rest, *c.Rest.End
		end.Starved, end.Peak, r.End = false, Peak{}, &end
		c.Rest = &r
	}
	if c.Rest != nil && level < level12 {
		r := *c.Rest
		r.End, r.Woke, r.Stop = nil, time.Time{}, false
		c.Rest = &r
	}
	if c.Wake != nil && level < level12 {
		w := *c.Wake
		w.Start = ""
		c.Wake = &w
	}
	if c.Release != nil && c.Release.Unseen && level < level12 {
		r := *c.Release
		r.Unseen = false
		c.Release = &r
	}
	if c.NameImage != nil && c.NameImage.Image.Registry && level < level7 {
		n := *c.NameImage
		n.Image.Registry = false
		c.NameImage = &n
	}
	return c
}

// At returns o reduced to what entries of the level can contain. Below level 7, a socket on one IP
// address is reported as a socket on all addresses.
func (o Observe) At(level int) Observe {
	if level < level8 {
		o.Mounts = nil
	}
	if level >= level7 || !o.tellsAddresses() {
		return o
	}
	o.Addresses, o.Ports = nil, slices.Clone(o.Ports)
	for i := range o.Ports {
		o.Ports[i].IP = ""
	}
	o.Ports = slices.Compact(o.Ports)
	return o
}

// CarriesLoopbacks reports whether all nodes forward connections to ports that containers on other
// nodes publish on their loopback address.
func (l *Ledger) CarriesLoopbacks() bool { return l.level >= level7 }

// Level returns the highest version that entries of the log may have. It never falls.
func (l *Ledger) Level() int { return l.level }

// Behind returns the nodes that are not known to read the version, sorted by name. Some of them
// may read it: a replica that ran an older ddocker has forgotten what the nodes said about it.
func (l *Ledger) Behind(version int) (nodes []*Node) {
	for _, h := range l.hosts {
		if n := l.nodes[h.ID]; max(n.Speaks, firstLevel) < version {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// RaiseInMemory brings a ledger that was read from a file to [Version], as a [Raise] at the time now would. Queries answer by
// the present rules, and misread a ledger of a lower level. It must not be called on a replica, which rises only by its log.
func (l *Ledger) RaiseInMemory(now time.Time) {
	l.at = now
	l.raise(&Raise{To: Version})
}

// raise does not check which versions the nodes read. The proposer does that, because replicas may
// disagree about it: see Behind.
func (l *Ledger) raise(c *Raise) Result {
	if c.To > Version {
		return refuse(Invalid, "cannot raise the log version to %d: this ddocker reads only versions up to %d", c.To, Version)
	}
	before := l.level
	l.level = max(before, c.To)
	crosses := func(level int) bool { return before < level && l.level >= level }
	if crosses(level7) { // the hosts depend on it
		for _, n := range l.nodes {
			l.putNode(n)
		}
	}
	if crosses(level21) || crosses(level29) { // for the labels of older volumes, and for the backups of their containers
		l.settleBackups()
	}
	if crosses(level32) {
		l.upgradeDatasets()
		l.shareAdminImages()
	}
	return Result{}
}

// ofLevel20 reports whether the command has something of failovers, of giving up or of anti-affinities.
func (c *Command) ofLevel20() bool {
	switch {
	case c.Reserve != nil:
		return c.Reserve.Failover != 0 || c.Reserve.UsualDelay || len(c.Reserve.Avoids) > 0
	case c.RestoreContainer != nil:
		return c.RestoreContainer.Standby != ""
	case c.Deposit != nil:
		return c.Deposit.Copy != nil && c.Deposit.Copy.Setup != ""
	case c.Inherit != nil:
		return c.Inherit.ofLevel20()
	case c.Stop != nil:
		return c.Stop.Owed || c.Stop.Done
	case c.Retire != nil:
		return c.Retire.Absent || c.Retire.Resume || c.Retire.End != nil
	case c.ForgetVolume != nil:
		return c.ForgetVolume.Present
	}
	return false
}
