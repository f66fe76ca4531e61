package backups

import (
	"cmp"
	"math"
	"slices"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// A holder chooses the backup hosts of its containers' and volumes' backups. A backup host makes one copy at a time: see copy.go.

// A container that fails over is unprotected while its backup host is silent. So its backup waits only for a reboot until another
// host gets the copy, and its bare copy only for a restart of the agent.
const (
	standbyPatience = 2 * time.Minute
	barePatience    = 5 * time.Second
)

func patienceOf(s ledger.Subject) time.Duration {
	switch p, _ := s.(*ledger.Placement); {
	case laneOf(s) == laneBare:
		return barePatience
	case p.FailsOver():
		return standbyPatience
	}
	return copyplan.Patience
}

// PlanBackupHosts returns the changes of backup hosts that the subjects of a holder need. All is [ledger.Ledger.Subjects],
// and load has a hint of each node's free disk space.
func PlanBackupHosts(hosts copyplan.Hosts, all []ledger.Subject, holder string, load func(node string) sched.Load) (list []ledger.Entrust) {
	l, now := hosts.Ledger, hosts.Now
	kept, near := map[string]int{}, map[string]string{} // near has, by volume, its backup host or that of a container
	for _, s := range all {
		node := s.Copying().BackupHost.Node
		if kept[node]++; s.Holder() == holder {
			for _, name := range volumesOf(l, s) {
				near[name] = cmp.Or(near[name], node)
			}
		}
	}
	crowding := func(node string) int { return rateCrowding(kept[node], load(node).FreeDisk) }

	for _, s := range all {
		if s.Holder() != holder || !l.CanCopy(s) {
			continue
		}
		b, change := s.Copying(), ledger.Entrust{Node: holder}
		change.Placement, change.Volume = s.Keys()
		if b.IsTurnedOff() {
			if b.IsOver(now) {
				list = append(list, change)
			}
			continue
		}
		away := !hosts.Alive(b.BackupHost.Node) || hosts.SilentFor(b.BackupHost.Node) >= copyplan.Patience
		isAwaited := hosts.SilentFor(b.BackupHost.Node) < patienceOf(s) && b.Asked == 0 && len(l.KeptCopies(s)) > 0
		usable := l.Node(b.BackupHost.Node) != nil && b.BackupHost.Node != holder && (!away || isAwaited)
		isPausing := b.BackupHost.Node == "" && len(b.Unfit) == 0 && !l.IsBackupDue(s, now)
		if isPausing || usable && mayRemainBackupHost(l, s, l.Node(b.BackupHost.Node)) {
			continue
		}
		best := chooseBackupHost(hosts, s, crowding, near)
		// A user who asks for a copy may just have cleaned up. So the full host measures again, and refuses by itself.
		hasOnlyFull := l.HasFullDisk(best) && b.Asked == 0
		if !hasOnlyFull {
			change.BackupHost = best
		}
		switch {
		case change.BackupHost != "" && change.BackupHost != b.BackupHost.Node:
			kept[change.BackupHost]++
			for _, name := range volumesOf(l, s) {
				near[name] = change.BackupHost
			}
		case usable:
			continue
		case len(b.Unfit) > 0:
			change.Why = b.Failure.Why
		case laneOf(s) == laneBare:
			continue // nothing has failed, and the next host that can run it gets the copy at once
		case hasOnlyFull:
			change.Why = `not enough disk space on the hosts that could keep the backup: see "ddocker system df"`
		case laneOf(s) == laneVolume:
			change.Why = ledger.NoVolumeBackupHost
		default:
			change.Why = `a backup needs another available host that could run the container, with the same GPU model and size: see "ddocker nodes"`
		}
		list = append(list, change)
	}
	return list
}

// volumesOf returns the volumes whose backups a subject's pass renews, as far as the ledger knows.
func volumesOf(l *ledger.Ledger, s ledger.Subject) []string {
	if p, ok := s.(*ledger.Placement); ok {
		return slices.DeleteFunc(slices.Clone(p.Volumes), func(name string) bool {
			return p.Backup == nil || !l.MayCopyWith(p, l.Object(ledger.Volume, name))
		})
	}
	_, name := s.Keys()
	return []string{name}
}

// mayRemainBackupHost reports whether a node could restore the copy of a subject, by a failover if that is asked for.
func mayRemainBackupHost(l *ledger.Ledger, s ledger.Subject, n *ledger.Node) bool {
	p, isContainer := s.(*ledger.Placement)
	switch {
	case p.FailsOver():
		return n.Unschedulable() == "" && n.FullDisk == nil && l.Eligibility(p, ledger.ForStandby).Allows(n.Node)
	case n.Unschedulable() != "":
		return n.Drained == "" && s.Copying().Failure == nil // its trouble may pass before the next copy is due
	case !isContainer:
		return true
	}
	return l.Eligibility(p, ledger.ForBackup).Allows(n.Node) && l.Eligibility(p, ledger.ForRestore).Allows(n.Node)
}

// rateCrowding returns a cost that spreads backups over the hosts in proportion to their free bytes. These are rounded to a power of
// two, so that hosts with similar disks take turns.
func rateCrowding(backups int, free int64) int {
	magnitude := math.Round(math.Log2(float64(max(free, 1))))
	return int(1e6 * (math.Log2(float64(backups+1)) - magnitude))
}

// chooseBackupHost returns the best backup host for a subject, or "". Full hosts come last.
func chooseBackupHost(hosts copyplan.Hosts, s ledger.Subject, crowding func(node string) int, near map[string]string) (best string) {
	l, b := hosts.Ledger, s.Copying()
	p, isContainer := s.(*ledger.Placement)
	var crowd *ledger.Crowd
	if isContainer {
		crowd = l.CrowdOf(p)
	}
	var least []int
	for _, n := range l.Nodes() {
		if n.Node == s.Holder() || !hosts.IsOpen(n.Node) || slices.Contains(b.Unfit, n.Node) {
			continue
		}
		hasLost := slices.ContainsFunc(b.Recorded(), func(c *ledger.Copy) bool { return c.Node == n.Node && c.Loss != "" })
		isNear := slices.ContainsFunc(volumesOf(l, s), func(name string) bool { return near[name] == n.Node })
		cost := []int{unless(!hasLost), unless(isNear), unless(l.CopyOn(s, n.Node) != nil)}
		if isContainer {
			cost = rateBackupHost(l, p, crowd, n, cost)
		}
		if cost == nil {
			continue
		}
		cost = slices.Concat([]int{unless(n.DiskShortage() == "")}, cost, []int{crowding(n.Node)})
		if best == "" || slices.Compare(cost, least) < 0 {
			best, least = n.Node, cost
		}
	}
	return best
}

// rateBackupHost adds to the cost of a node's copies what matters for the start of a container there. It returns nil if the node will
// not do. A backup is worth having even on a host that the container's rules exclude.
func rateBackupHost(l *ledger.Ledger, p *ledger.Placement, crowd *ledger.Crowd, n *ledger.Node, ofCopies []int) []int {
	if !l.Eligibility(p, ledger.ForBackup).Allows(n.Node) {
		return nil
	}
	rules := p.Request
	rules.Host = ""
	if !p.FailsOver() {
		_, admitted := rules.Admits(l.Host(n.Node))
		mayRestore := l.Eligibility(p, ledger.ForRestore).Allows(n.Node)
		return slices.Concat([]int{unless(admitted && mayRestore)}, ofCopies, []int{crowd.Count(n.Node)})
	}
	admitted := l.Eligibility(p, ledger.ForStandby).Allows(n.Node)
	if !admitted && p.Backup == nil {
		return nil
	}
	_, hasSpace := sched.Fit(l.Host(n.Node), &rules)
	isApart := n.Zone() == "" || n.Zone() != l.Node(p.Node).Zone()
	return slices.Concat([]int{unless(admitted)}, ofCopies, []int{unless(isApart), unless(hasSpace), crowd.Count(n.Node)})
}

func unless(good bool) int {
	if good {
		return 0
	}
	return 1
}

func (n *Backups) entrust() error {
	if err := n.ReadLedger(); err != nil {
		return err // a replica that is catching up shows backup hosts that have been replaced
	}
	list := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Entrust {
		return PlanBackupHosts(n.CopyHosts(l), l.Subjects(), n.Cfg.ID, n.Cfg.Peers.Load)
	})
	for i := range list {
		if n.isMountedElsewhere(list[i].Volume) {
			list[i].Mounted = true
		}
		if _, err := n.Record(ledger.Command{Entrust: &list[i]}); err != nil {
			return err
		}
	}
	return nil
}
