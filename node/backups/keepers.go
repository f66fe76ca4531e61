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
)

// A holder chooses the keepers of its containers' backups. A keeper makes one copy at a time: see backup_copy.go.

// KeeperPatience is how long a keeper may be silent until another host gets the copy.
const KeeperPatience = 10 * time.Minute

// SilentSince returns since when this node has not heard another one. It is zero if that answers, or has not done so
// since this agent started.
func (n *Backups) SilentSince(node string) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	if since := n.silent[node]; since.Sub(n.born) > 2*host.LookEvery {
		return since
	}
	return time.Time{}
}

// WatchBackups starts and ends this node's work on backups, in the background.
func (n *Backups) WatchBackups() {
	now := time.Now()
	if n.Cfg.Files == nil || now.Sub(n.looked) < host.LookEvery/2 {
		return
	}
	n.looked = now
	var entrusts []ledger.Entrust
	var due *ledger.Placement
	var needed []string
	var displaced string
	n.mu.Lock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		list := l.BackedUp()
		n.silent = findSilent(list, n.silent, n.Cfg.Peers.Alive, now)
		entrusts = PlanKeepers(l, n.Cfg.ID, n.Cfg.Peers.Alive, n.silent, now)
		due, needed = n.findDueBackup(l, list, now), NeededStages(l, n.Cfg.ID)
		if n.pass != nil && !n.mayCopy(l, l.Placement(n.pass.ID), n.pass) {
			n.cancel(errOvertaken)
		}
		if list := l.Displaced(); len(list) > 0 {
			displaced = list[len(list)-1].Container
		}
	})
	sweep := n.swept == nil || !slices.Equal(needed, n.swept)
	n.mu.Unlock()
	if displaced != n.displaced {
		n.displaced = displaced
		n.Kick() // looks whether this engine has it
	}
	if len(entrusts) > 0 {
		n.InBackground("entrust", func() error { return n.entrust(entrusts) })
	}
	if sweep {
		n.InBackground("sweep backups", n.sweepBackups)
	}
	if due != nil {
		n.InBackground("backup", func() error { return n.backUp(due) })
	}
}

// findSilent returns since when the holders and keepers of the placements have not answered.
func findSilent(list []*ledger.Placement, before map[string]time.Time, alive func(string) bool, now time.Time) map[string]time.Time {
	silent := map[string]time.Time{}
	for _, p := range list {
		for _, node := range []string{p.Node, p.Backup.Keeper.Node} {
			if node != "" && !alive(node) {
				silent[node] = cmp.Or(before[node], now)
			}
		}
	}
	return silent
}

// PlanKeepers returns the changes of keepers that the containers of a holder need. Silent says since when nodes have not answered.
func PlanKeepers(l *ledger.Ledger, holder string, alive func(string) bool, silent map[string]time.Time, now time.Time) (list []ledger.Entrust) {
	all, kept := l.BackedUp(), map[string]int{}
	for _, p := range all {
		kept[p.Backup.Keeper.Node]++
	}
	for _, p := range all {
		if p.Node != holder || !p.IsMade() || p.IsMigrating() {
			continue
		}
		b, keeper := p.Backup, l.Node(p.Backup.Keeper.Node)
		since, away := silent[b.Keeper.Node]
		usable := keeper != nil && keeper.Node != holder && (!away || now.Sub(since) < KeeperPatience && b.Asked == 0 && l.CopyOf(p) != nil)
		if usable && keeper.Closed() == "" && l.CouldRunCopy(p, keeper) || b.Keeper.Node == "" && len(b.Unfit) == 0 && !l.IsBackupDue(p, now) {
			continue
		}
		if usable && keeper.Drained == "" && keeper.Closed() != "" && b.Failure == nil {
			continue // its trouble may pass before the next copy is due
		}
		change := ledger.Entrust{Placement: p.ID, Node: holder, Keeper: chooseKeeper(l, p, alive, kept)}
		switch {
		case change.Keeper != "":
			kept[change.Keeper]++
		case usable:
			continue
		case len(b.Unfit) > 0:
			change.Why = b.Failure.Why
		default:
			change.Why = `a backup needs another available host that could run the container, with the same GPU model and size: see "ddocker nodes"`
		}
		list = append(list, change)
	}
	return list
}

// chooseKeeper returns the best keeper for a placement, or "". Kept counts the copies by node.
func chooseKeeper(l *ledger.Ledger, p *ledger.Placement, alive func(string) bool, kept map[string]int) string {
	nodes := slices.DeleteFunc(l.Nodes(), func(n *ledger.Node) bool {
		return n.Node == p.Node || !alive(n.Node) || n.Closed() != "" || slices.Contains(p.Backup.Unfit, n.Node) || !l.CouldRunCopy(p, n)
	})
	if len(nodes) == 0 {
		return ""
	}
	rules := p.Request
	rules.Host = ""
	cost := func(n *ledger.Node) []int {
		_, admitted := rules.Admits(l.Host(n.Node))
		hasLost := slices.ContainsFunc(p.Backup.Recorded(), func(c *ledger.Copy) bool { return c.Node == n.Node && c.Loss != "" })
		return []int{unless(admitted), unless(!hasLost), unless(l.CopyOn(p, n.Node) != nil), kept[n.Node]}
	}
	return slices.MinFunc(nodes, func(a, b *ledger.Node) int { return slices.Compare(cost(a), cost(b)) }).Node
}

func unless(good bool) int {
	if good {
		return 0
	}
	return 1
}

func (n *Backups) entrust(list []ledger.Entrust) error {
	before := ledger.See(n.Cfg.Log, (*ledger.Ledger).Index)
	if err := n.ReadLedger(); err != nil || ledger.See(n.Cfg.Log, (*ledger.Ledger).Index) != before {
		return err // a replica that is catching up shows keepers that have been replaced
	}
	for i := range list {
		if _, err := n.Record(ledger.Command{Entrust: &list[i]}); err != nil {
			return err
		}
	}
	return nil
}

// findDueBackup returns the placement of which this node should make a copy next, or nil.
func (n *Backups) findDueBackup(l *ledger.Ledger, list []*ledger.Placement, now time.Time) (first *ledger.Placement) {
	order := func(p *ledger.Placement) []int64 {
		var last time.Time
		if f := p.Backup.Failure; f != nil {
			last = f.At
		} else if c := l.CopyOf(p); c != nil {
			last = c.At
		}
		return []int64{int64(unless(p.Backup.Asked != 0)), last.Unix()}
	}
	for _, p := range list {
		if n.mayCopy(l, p, p) && l.IsBackupDue(p, now) && (first == nil || slices.Compare(order(p), order(first)) < 0) {
			first = p
		}
	}
	return first
}

// errOvertaken means that a copy is not wanted any more, or that the container has moved or its host has fallen silent.
var errOvertaken = errors.New("the backup was cancelled or is no longer needed")

// mayCopy reports whether this node may go on with the copy of a placement, which may be nil by now.
func (n *Backups) mayCopy(l *ledger.Ledger, now, began *ledger.Placement) bool {
	if now == nil || now.Backup == nil {
		return false
	}
	isWanted := now.Backup.Keeper.Node == n.Cfg.ID && l.NextStage(now.Backup) == l.NextStage(began.Backup)
	isUnmoved := now.Container == began.Container && now.Node != n.Cfg.ID && !now.IsFrozen()
	return isWanted && isUnmoved && n.Cfg.Peers.Alive(now.Node) && !l.HasRemnant(now.ID, n.Cfg.ID)
}

// NeededStages returns the stages of backups that a node must not remove. The result is not nil.
func NeededStages(l *ledger.Ledger, node string) []string {
	stages := []string{}
	for _, p := range l.KeptOn(node) {
		if p.Backup.Keeper.Node == node {
			stages = append(stages, l.NextStage(p.Backup).Stage)
		}
	}
	for _, c := range listCopies(l, node) {
		stages = append(stages, c.Stage)
	}
	for _, r := range l.Remnants(node) {
		stages = append(stages, r.Stage)
	}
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
	look := func(p *ledger.Placement) {
		for _, c := range p.Backup.Recorded() {
			if c.Node == node || l.Node(c.Node) == nil {
				list = append(list, keptCopy{c, p})
			}
		}
	}
	for _, p := range l.BackedUp() {
		look(p)
	}
	lost := l.RememberedPlacements()
	for i := range lost {
		look(&lost[i].Placement)
	}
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
