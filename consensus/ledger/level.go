package ledger

import "time"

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

// level36 is the first level at which spare containers are preempted in a cluster without limits.
const level36 = 36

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

// TellsFirewall reports whether a node is known to answer questions about its firewall.
func (l *Ledger) TellsFirewall(n *Node) bool { return max(l.level, n.Speaks) >= level12 }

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

// Since returns the version that all nodes must read before the command may be proposed.
func (c *Command) Since() int { return Version }

// At returns the command.
func (c Command) At(int) Command { return c }

// At returns o.
func (o Observe) At(int) Observe { return o }
