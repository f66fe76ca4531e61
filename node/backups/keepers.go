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
	"ddocker/node/host"
	"ddocker/sched"
)

// A holder chooses the keepers of its containers' backups. A keeper makes one copy at a time: see copy.go.

// KeeperPatience is how long a keeper may be silent until another host gets the copy. A container that fails over is
// unprotected meanwhile, so its backup waits only for a reboot, and its bare copy only for a restart of the agent.
const (
	KeeperPatience  = 10 * time.Minute
	standbyPatience = 2 * time.Minute
	barePatience    = 5 * time.Second
)

func patienceOf(p *ledger.Placement) time.Duration {
	switch {
	case p.Backup == nil:
		return barePatience
	case p.FailsOver():
		return standbyPatience
	}
	return KeeperPatience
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
	var due map[lane]*ledger.Placement
	var needed []string
	var displaced string
	n.mu.Lock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		list := l.Copied()
		n.silent = findSilent(list, n.silent, n.Cfg.Peers.Alive, now)
		entrusts = PlanKeepers(l, n.Cfg.ID, n.Cfg.Peers.Alive, n.silent, now)
		due, needed = n.findDueCopies(l, list, now), NeededStages(l, n.Cfg.ID)
		for _, pass := range n.passes {
			if !n.mayCopy(l, l.Placement(pass.of.ID), pass.of) {
				pass.cancel(errOvertaken)
			}
		}
		n.calm = findCalm(l, list)
		if list := l.Displaced(); len(list) > 0 {
			displaced = list[len(list)-1].Container
		}
	})
	sweep := n.swept == nil || !slices.Equal(needed, n.swept)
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
	if sweep {
		n.InBackground("sweep backups", n.sweepBackups)
	}
	for lane, p := range due {
		n.InBackground(string(lane), func() error { return n.backUpAll(p) })
	}
}

// calm is a ledger that has only bare copies, all of them in order. Nothing is due while it stays and their hosts answer.
type calm struct {
	index uint64 // 0 if the ledger is not calm
	hosts map[string]bool
}

func findCalm(l *ledger.Ledger, list []*ledger.Placement) calm {
	is := calm{l.Index(), map[string]bool{}}
	for _, p := range list {
		if p.Backup != nil || p.Bare.Failure != nil || l.StandbyCopy(p) == nil {
			return calm{}
		}
		is.hosts[p.Node], is.hosts[p.Bare.Keeper.Node] = true, true
	}
	return is
}

// isStillCalm spares an agent at rest the look at each container that fails over, but for one in a minute.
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

// findSilent returns since when the holders and keepers of the placements have not answered.
func findSilent(list []*ledger.Placement, before map[string]time.Time, alive func(string) bool, now time.Time) map[string]time.Time {
	silent := map[string]time.Time{}
	for _, p := range list {
		for _, node := range []string{p.Node, p.Copying().Keeper.Node} {
			if node != "" && !alive(node) {
				silent[node] = cmp.Or(before[node], now)
			}
		}
	}
	return silent
}

// PlanKeepers returns the changes of keepers that the containers of a holder need. Silent says since when nodes have not answered.
func PlanKeepers(l *ledger.Ledger, holder string, alive func(string) bool, silent map[string]time.Time, now time.Time) (list []ledger.Entrust) {
	all, kept := l.Copied(), map[string]int{}
	for _, p := range all {
		kept[p.Copying().Keeper.Node]++
	}
	for _, p := range all {
		if p.Node != holder || !p.IsMade() || p.IsMigrating() {
			continue
		}
		b := p.Copying()
		since, away := silent[b.Keeper.Node]
		isAwaited := now.Sub(since) < patienceOf(p) && b.Asked == 0 && len(l.KeptCopies(p)) > 0
		usable := l.Node(b.Keeper.Node) != nil && b.Keeper.Node != holder && (!away || isAwaited)
		isPausing := b.Keeper.Node == "" && len(b.Unfit) == 0 && !l.IsBackupDue(p, now)
		if isPausing || usable && mayRemainKeeper(l, p, l.Node(b.Keeper.Node)) {
			continue
		}
		change := ledger.Entrust{Placement: p.ID, Node: holder, Keeper: chooseKeeper(l, p, alive, kept)}
		switch {
		case change.Keeper != "" && change.Keeper != b.Keeper.Node:
			kept[change.Keeper]++
		case usable:
			continue
		case len(b.Unfit) > 0:
			change.Why = b.Failure.Why
		case p.Backup == nil:
			continue // nothing has failed, and the next host that can run it gets the copy at once
		default:
			change.Why = `a backup needs another available host that could run the container, with the same GPU model and size: see "ddocker nodes"`
		}
		list = append(list, change)
	}
	return list
}

// mayRemainKeeper reports whether a node could start the copy of a placement, by a failover if that is asked for.
func mayRemainKeeper(l *ledger.Ledger, p *ledger.Placement, n *ledger.Node) bool {
	switch {
	case p.FailsOver():
		return n.Closed() == "" && l.WhyNoStandby(p, n) == ""
	case n.Closed() != "":
		return n.Drained == "" && p.Backup.Failure == nil // its trouble may pass before the next copy is due
	}
	_, isAvoided := l.RulesOut(p, n)
	return !isAvoided && l.CouldRunCopy(p, n)
}

// chooseKeeper returns the best keeper for a placement, or "". Kept counts the copies by node. A backup is worth having even
// on a host that the container's rules exclude.
func chooseKeeper(l *ledger.Ledger, p *ledger.Placement, alive func(string) bool, kept map[string]int) (best string) {
	b, crowd, rules := p.Copying(), l.CrowdOf(p), p.Request
	rules.Host = ""
	var least []int
	for _, n := range l.Nodes() {
		isOpen := alive(n.Node) && n.Closed() == ""
		if n.Node == p.Node || !isOpen || slices.Contains(b.Unfit, n.Node) || !l.CouldRunCopy(p, n) {
			continue
		}
		_, admitted := rules.Admits(l.Host(n.Node))
		hasLost := slices.ContainsFunc(b.Recorded(), func(c *ledger.Copy) bool { return c.Node == n.Node && c.Loss != "" })
		_, isAvoided := crowd.RulesOut(n.Node)
		cost := []int{unless(admitted && !isAvoided), unless(!hasLost), unless(l.CopyOn(p, n.Node) != nil), crowd.Count(n.Node), kept[n.Node]}
		if p.FailsOver() {
			if admitted = l.WhyNoStandby(p, n) == ""; !admitted && p.Backup == nil {
				continue
			}
			_, hasRoom := sched.Fit(l.Host(n.Node), &rules)
			isApart := n.Zone() == "" || n.Zone() != l.Node(p.Node).Zone()
			cost = []int{unless(admitted), cost[1], cost[2], unless(isApart), unless(hasRoom), crowd.Count(n.Node), kept[n.Node]}
		}
		if best == "" || slices.Compare(cost, least) < 0 {
			best, least = n.Node, cost
		}
	}
	return best
}

func unless(good bool) int {
	if good {
		return 0
	}
	return 1
}

func (n *Backups) entrust() error {
	if err := n.ReadLedger(); err != nil {
		return err // a replica that is catching up shows keepers that have been replaced
	}
	n.mu.Lock()
	list := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Entrust {
		return PlanKeepers(l, n.Cfg.ID, n.Cfg.Peers.Alive, n.silent, time.Now())
	})
	n.mu.Unlock()
	for i := range list {
		if _, err := n.Record(ledger.Command{Entrust: &list[i]}); err != nil {
			return err
		}
	}
	return nil
}

// findDueCopies returns the placement of which this node should make a copy next, for each lane that has one.
func (n *Backups) findDueCopies(l *ledger.Ledger, list []*ledger.Placement, now time.Time) map[lane]*ledger.Placement {
	order := func(p *ledger.Placement) []int64 {
		var last time.Time
		if f := p.Copying().Failure; f != nil {
			last = f.At
		} else if c := l.CopyOf(p); c != nil {
			last = c.At
		}
		return []int64{int64(unless(p.Copying().Asked != 0)), last.Unix()}
	}
	due := map[lane]*ledger.Placement{}
	for _, p := range list {
		if first := due[laneOf(p)]; n.mayCopy(l, p, p) && l.IsBackupDue(p, now) && (first == nil || slices.Compare(order(p), order(first)) < 0) {
			due[laneOf(p)] = p
		}
	}
	return due
}

// errOvertaken means that a copy is not wanted any more, or that the container has moved or its host has fallen silent.
var errOvertaken = errors.New("the backup was cancelled or is no longer needed")

// mayCopy reports whether this node may go on with the copy of a placement, which may be nil by now.
func (n *Backups) mayCopy(l *ledger.Ledger, now, began *ledger.Placement) bool {
	if now == nil || now.Copying() == nil {
		return false
	}
	isWanted := now.Copying().Keeper.Node == n.Cfg.ID && l.NextStage(now.Copying()) == l.NextStage(began.Copying())
	isUnmoved := now.Container == began.Container && now.Node != n.Cfg.ID && !now.IsFrozen()
	return isWanted && isUnmoved && n.Cfg.Peers.Alive(now.Node) && !l.HasRemnant(now.ID, n.Cfg.ID)
}

// NeededStages returns the stages of backups that a node must not remove. The result is not nil.
func NeededStages(l *ledger.Ledger, node string) []string {
	stages := []string{}
	for p := range l.CopiedOrLost() {
		if b := p.Copying(); b.Keeper.Node == node && (l.Placement(p.ID) != nil || l.CopyOn(p, node) != nil) {
			stages = append(stages, l.NextStage(b).Stage)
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

// keptCopy is a copy with its placement, which may be lost.
type keptCopy struct {
	*ledger.Copy
	of *ledger.Placement
}

// listCopies returns the copies that may be on a node. A host that has joined again is another node, so a copy on one that
// has gone counts for all.
func listCopies(l *ledger.Ledger, node string) (list []keptCopy) {
	for p := range l.CopiedOrLost() {
		for _, c := range p.Copying().Recorded() {
			if c.Node == node || l.Node(c.Node) == nil {
				list = append(list, keptCopy{c, p})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b keptCopy) int { return cmp.Compare(a.of.ID, b.of.ID) })
	return list
}

// IsForeignStage reports whether a stage is the backup of a container that the cluster does not know. It may be the last copy,
// as after the loss of all data directories.
func (n *Backups) IsForeignStage(stage string) bool {
	placement, isBackup := ledger.StagedPlacement(stage)
	return isBackup && ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		return !l.Placement(placement).IsMade() && !slices.Contains(NeededStages(l, n.Cfg.ID), stage)
	})
}

// sweepBackups removes the copies that the ledger does not have on this host.
func (n *Backups) sweepBackups() error {
	stages, err := n.Cfg.Files.Stages() // listed first: a stage is made after the ledger has it
	if stages = slices.DeleteFunc(stages, func(s string) bool { return !strings.HasPrefix(s, ledger.BackupStages) }); err == nil && len(stages) > 0 {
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
		if err == nil && !slices.Contains(needed, stage) {
			n.Cfg.Crash.At(crash.BackupDropping)
			err = n.Cfg.Files.Drop(n.Life, stage)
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
