package backups

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/files"
	"ddocker/node/host"
	"ddocker/sched"
)

// A holder chooses the backup hosts of its containers' and volumes' backups. A backup host makes one copy at a time: see copy.go.

// BackupHostPatience is how long a backup host may be silent until another host gets the copy. A container that fails over is
// unprotected meanwhile, so its backup waits only for a reboot, and its bare copy only for a restart of the agent.
const (
	BackupHostPatience = 10 * time.Minute
	standbyPatience    = 2 * time.Minute
	barePatience       = 5 * time.Second
)

func patienceOf(s ledger.Subject) time.Duration {
	switch p, _ := s.(*ledger.Placement); {
	case laneOf(s) == laneBare:
		return barePatience
	case p.FailsOver():
		return standbyPatience
	}
	return BackupHostPatience
}

// WatchBackups starts and ends this node's work on backups, in the background.
func (n *Backups) WatchBackups() {
	now := time.Now()
	var index, urged uint64
	n.Cfg.Log.View(func(l *ledger.Ledger) { index, urged = l.Index(), l.Urged() })
	if n.Cfg.Files == nil || now.Sub(n.looked) < host.LookEvery/2 && urged == n.urged || n.isStillCalm(index, now) {
		return
	}
	n.looked, n.urged = now, urged
	var entrusts []ledger.Entrust
	var due map[lane]ledger.Subject
	var displaced string
	var lagging []string
	n.mu.Lock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if n.listed.index != l.Index() {
			n.listed = listing{l.Index(), l.Subjects(), NeededStages(l, n.Cfg.ID)}
		}
		list := n.listed.subjects
		n.silent = findSilent(list, n.silent, n.Cfg.Peers.Alive, now)
		entrusts = PlanBackupHosts(l, list, n.Cfg.ID, n.Cfg.Peers.Alive, n.silent, now)
		due = n.findDueCopies(l, list, now)
		lagging = n.findLagging(l, list, now)
		for _, pass := range n.passes {
			if !n.mayCopy(l, l.Subject(pass.of.Keys()), pass.of) {
				pass.cancel(errOvertaken)
			}
		}
		n.calm = findCalm(l, list)
		if list := l.Displaced(); len(list) > 0 {
			displaced = list[len(list)-1].Container
		}
	})
	sweep := n.swept == nil || !slices.Equal(n.listed.needed, n.swept)
	if sweep || len(entrusts)+len(due)+len(n.silent) > 0 {
		n.calm = calm{}
	}
	n.mu.Unlock()
	if displaced != n.displaced {
		n.displaced = displaced
		n.Kick() // looks whether this engine has it
	}
	if len(entrusts) > 0 {
		n.InBackground("entrust", n.entrust)
	}
	if len(lagging) > 0 && now.Sub(n.lagged) >= lagEvery {
		n.lagged = now
		n.InBackground("count lags", func() error { return n.countLags(lagging) })
	}
	if sweep {
		n.InBackground("sweep backups", n.sweepBackups)
	}
	for lane, p := range due {
		n.InBackground(string(lane), func() error { return n.backUpAll(p) })
	}
}

// listing has what takes a walk through all volumes, as it was at an index of the log.
type listing struct {
	index    uint64
	subjects []ledger.Subject
	needed   []string // see NeededStages
}

// calm is a ledger that has only backups of volumes, and bare copies that are in order. While it stays and their hosts answer,
// nothing becomes due that cannot wait for a minute.
type calm struct {
	index uint64 // 0 if the ledger is not calm
	hosts map[string]bool
}

func findCalm(l *ledger.Ledger, list []ledger.Subject) calm {
	is := calm{l.Index(), map[string]bool{}}
	for _, s := range list {
		if p, ok := s.(*ledger.Placement); ok && (p.Backup != nil || p.Bare.Failure != nil || l.StandbyCopy(p) == nil) {
			return calm{}
		}
		is.hosts[s.Holder()], is.hosts[cmp.Or(s.Copying().BackupHost.Node, s.Holder())] = true, true
	}
	return is
}

// isStillCalm spares an agent at rest the look at each subject, but for one in a minute.
func (n *Backups) isStillCalm(index uint64, now time.Time) bool {
	if index == 0 || index != n.calm.index || now.Sub(n.looked) >= host.ReconcileEvery {
		return false
	}
	for node := range n.calm.hosts {
		if !n.Cfg.Peers.Alive(node) {
			return false
		}
	}
	return true
}

// findSilent returns since when the holders and backup hosts of the subjects have not answered.
func findSilent(list []ledger.Subject, before map[string]time.Time, alive func(string) bool, now time.Time) map[string]time.Time {
	silent := map[string]time.Time{}
	for _, s := range list {
		for _, node := range []string{s.Holder(), s.Copying().BackupHost.Node} {
			if node != "" && !alive(node) {
				silent[node] = cmp.Or(before[node], now)
			}
		}
	}
	return silent
}

// PlanBackupHosts returns the changes of backup hosts that the subjects of a holder need. All is [ledger.Ledger.Subjects],
// and silent says since when nodes have not answered.
func PlanBackupHosts(l *ledger.Ledger, all []ledger.Subject, holder string, alive func(string) bool, silent map[string]time.Time, now time.Time) (list []ledger.Entrust) {
	kept, near := map[string]int{}, map[string]string{} // near has, by volume, its backup host or that of a container
	for _, s := range all {
		node := s.Copying().BackupHost.Node
		if kept[node]++; s.Holder() == holder {
			for _, name := range volumesOf(l, s) {
				near[name] = cmp.Or(near[name], node)
			}
		}
	}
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
		since, away := silent[b.BackupHost.Node]
		isAwaited := now.Sub(since) < patienceOf(s) && b.Asked == 0 && len(l.KeptCopies(s)) > 0
		usable := l.Node(b.BackupHost.Node) != nil && b.BackupHost.Node != holder && (!away || isAwaited)
		isPausing := b.BackupHost.Node == "" && len(b.Unfit) == 0 && !l.IsBackupDue(s, now)
		if isPausing || usable && mayRemainBackupHost(l, s, l.Node(b.BackupHost.Node)) {
			continue
		}
		best := chooseBackupHost(l, s, alive, kept, near)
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

// chooseBackupHost returns the best backup host for a subject, or "". Full hosts come last. Kept counts the copies by node.
func chooseBackupHost(l *ledger.Ledger, s ledger.Subject, alive func(string) bool, kept map[string]int, near map[string]string) (best string) {
	b := s.Copying()
	p, isContainer := s.(*ledger.Placement)
	var crowd *ledger.Crowd
	if isContainer {
		crowd = l.CrowdOf(p)
	}
	var least []int
	for _, n := range l.Nodes() {
		isOpen := alive(n.Node) && n.Unschedulable() == ""
		if n.Node == s.Holder() || !isOpen || slices.Contains(b.Unfit, n.Node) {
			continue
		}
		hasLost := slices.ContainsFunc(b.Recorded(), func(c *ledger.Copy) bool { return c.Node == n.Node && c.Loss != "" })
		isNear := l.KeepsPoints() && slices.ContainsFunc(volumesOf(l, s), func(name string) bool { return near[name] == n.Node })
		cost := []int{unless(!hasLost), unless(isNear), unless(l.CopyOn(s, n.Node) != nil)}
		if isContainer {
			cost = rateBackupHost(l, p, crowd, n, cost)
		}
		if cost == nil {
			continue
		}
		cost = slices.Concat([]int{unless(n.DiskShortage() == "")}, cost, []int{kept[n.Node]})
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
	n.mu.Lock()
	list := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Entrust {
		return PlanBackupHosts(l, l.Subjects(), n.Cfg.ID, n.Cfg.Peers.Alive, n.silent, time.Now())
	})
	n.mu.Unlock()
	for i := range list {
		command := ledger.Command{Entrust: &list[i]}
		if volume := list[i].Volume; n.isMountedElsewhere(volume) {
			if list[i].Mounted = true; !ledger.See(n.Cfg.Log, (*ledger.Ledger).KeepsPoints) {
				command = ledger.Command{SetBackup: &ledger.SetBackup{Volume: volume, Off: true}}
			}
		}
		if _, err := n.Record(command); err != nil {
			return err
		}
	}
	return nil
}

// findDueCopies returns the subject of which this node should make a copy next, for each lane that has one.
func (n *Backups) findDueCopies(l *ledger.Ledger, list []ledger.Subject, now time.Time) map[lane]ledger.Subject {
	order := func(s ledger.Subject) []int64 {
		var last time.Time
		if f := s.Copying().Failure; f != nil {
			last = f.At
		} else if c := l.CopyOf(s); c != nil {
			last = c.At
		}
		return []int64{int64(unless(s.Copying().Asked != 0)), last.Unix()}
	}
	due, first, carriers := map[lane]ledger.Subject{}, map[lane][]int64{}, findCarriers(l, list, n.Cfg.ID)
	for _, s := range list {
		if !n.mayCopy(l, s, s) || !l.IsBackupDue(s, now) {
			continue
		}
		leader := s
		if _, volume := s.Keys(); carriers[volume] != nil && n.mayCopy(l, carriers[volume], carriers[volume]) {
			leader = carriers[volume]
		}
		if in := laneOf(leader); due[in] == nil || slices.Compare(order(s), first[in]) < 0 {
			due[in], first[in] = leader, order(s)
		}
	}
	return due
}

// errOvertaken means that a copy is not wanted any more, or that its subject has moved or its host has fallen silent.
var errOvertaken = errors.New("the backup was cancelled or is no longer needed")

// mayCopy reports whether this node may go on with the copy of a subject, which may be nil by now.
func (n *Backups) mayCopy(l *ledger.Ledger, now, began ledger.Subject) bool {
	if now == nil || now.Copying() == nil || now.Copying().BackupHost.Node != n.Cfg.ID {
		return false
	}
	isWanted := now == began || l.NextStage(now.Copying()) == l.NextStage(began.Copying())
	if !isWanted || now.Holder() == n.Cfg.ID || !n.Cfg.Peers.Alive(now.Holder()) {
		return false
	}
	if p, ok := now.(*ledger.Placement); ok {
		return p.Container == began.(*ledger.Placement).Container && !p.IsFrozen() && !l.HasRemnant(p.ID, n.Cfg.ID)
	}
	return now.Holder() == began.Holder() && l.CanCopy(now) && !l.HasRemnantOf(now.Thing().Key, n.Cfg.ID)
}

// NeededStages returns the stages of backups that a node must not remove, sorted. The result is not nil. The stage of a
// member without a name stands for all members of a pass that is not recorded yet.
func NeededStages(l *ledger.Ledger, node string) []string {
	stages := []string{}
	for s := range l.SubjectsOrLost() {
		if b := s.Copying(); b.BackupHost.Node == node && (l.Subject(s.Keys()) != nil || l.CopyOn(s, node) != nil) {
			stages = append(stages, l.NextStage(b).Stage, ledger.MemberStage("", l.NextStage(b).Stage))
			if _, volume := s.Keys(); l.HandoverStage(volume, node) != "" {
				stages = append(stages, l.HandoverStage(volume, node))
			}
		}
	}
	for _, c := range listCopies(l, node) {
		stages = append(stages, c.Stage)
	}
	for _, r := range l.Remnants(node) {
		stages = append(stages, r.Stage)
	}
	slices.Sort(stages)
	return slices.Compact(stages)
}

// isNeeded reports whether a result of NeededStages protects a stage.
func isNeeded(needed []string, stage string) bool {
	_, isListed := slices.BinarySearch(needed, stage)
	_, isPending := slices.BinarySearch(needed, ledger.MemberStage("", ledger.LeadingStage(stage)))
	return isListed || isPending
}

// keptCopy is a copy with its subject, which may be lost.
type keptCopy struct {
	*ledger.Copy
	of ledger.Subject
}

// listCopies returns the copies that may be on a node. A host that has joined again is another node, so a copy on one that
// has gone counts for all.
func listCopies(l *ledger.Ledger, node string) (list []keptCopy) {
	for s := range l.SubjectsOrLost() {
		for _, c := range s.Copying().Points() {
			if c.Node == node || l.Node(c.Node) == nil {
				list = append(list, keptCopy{c, s})
			}
		}
	}
	slices.SortFunc(list, func(a, b keptCopy) int { return cmp.Compare(a.Stage, b.Stage) })
	return list
}

func isBackupStage(stage string) bool {
	return strings.HasPrefix(stage, ledger.BackupStages) || strings.HasPrefix(stage, ledger.VolumeBackupStages)
}

// sweepBackups removes the copies that the ledger does not have on this host.
func (n *Backups) sweepBackups() error {
	stages, err := n.Cfg.Files.Stages() // listed first: a stage is made after the ledger has it
	if stages = slices.DeleteFunc(stages, func(s string) bool { return !isBackupStage(s) }); err == nil && len(stages) > 0 {
		err = n.ReadLedger()
	}
	if err != nil {
		return err
	}
	var needed []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if needed = NeededStages(l, n.Cfg.ID); l.Node(n.Cfg.ID) == nil {
			err = errors.New("this host is not registered in the cluster")
		}
	})
	for _, stage := range stages {
		if err == nil && !isNeeded(needed, stage) {
			n.Cfg.Crash.At(crash.BackupDropping)
			err = n.Cfg.Files.Drop(n.Life, stage, files.DropUnrecorded)
		}
	}
	if err != nil {
		return fmt.Errorf("remove old backups: %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.swept = needed
	return nil
}
