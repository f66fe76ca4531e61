package backups

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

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
	var due map[lane][]ledger.Subject
	var handovers []handover
	var isEvacuating bool
	var displaced string
	var lagging []string
	n.mu.Lock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if n.listed.index != l.Index() {
			n.listed = listing{l.Index(), l.Subjects(), listSweepInputs(l, n.Cfg.ID)}
		}
		list := n.listed.subjects
		entrusts = PlanBackupHosts(n.CopyHosts(l), list, n.Cfg.ID, n.Cfg.Peers.Load)
		handovers, isEvacuating = planHandovers(n.CopyHosts(l), n.Cfg.ID)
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
	sweep := n.swept == nil || !slices.Equal(n.listed.stages, n.swept)
	if sweep || isEvacuating || len(entrusts)+len(due) > 0 || !n.areAlive(n.calm.hosts) {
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
		n.StartSweep()
	}
	if len(handovers) > 0 {
		n.InBackground("move restore points", n.handOverAll)
	}
	for lane, queue := range due {
		n.InBackground(string(lane), func() error { return n.backUpAll(lane, queue) })
	}
}

// listing has what takes a walk through all volumes, as it was at an index of the log.
type listing struct {
	index    uint64
	subjects []ledger.Subject
	stages   []string // see listSweepInputs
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
	return n.areAlive(n.calm.hosts)
}

func (n *Backups) areAlive(nodes map[string]bool) bool {
	for node := range nodes {
		if !n.Cfg.Peers.Alive(node) {
			return false
		}
	}
	return true
}

// findDueCopies returns the subjects of which this node should make copies, for each lane that has any. Those for which a user waits
// come first, and then those whose last try is oldest. A container occurs again for each volume that it carries.
func (n *Backups) findDueCopies(l *ledger.Ledger, list []ledger.Subject, now time.Time) map[lane][]ledger.Subject {
	type entry struct {
		ledger.Subject
		last time.Time
	}
	var entries []entry
	for _, s := range list {
		if !n.mayCopy(l, s, s) || !l.IsBackupDue(s, now) {
			continue
		}
		e := entry{Subject: s}
		if f := s.Copying().Failure; f != nil {
			e.last = f.At
		} else if c := l.CopyOf(s); c != nil {
			e.last = c.At
		}
		entries = append(entries, e)
	}
	slices.SortStableFunc(entries, func(a, b entry) int {
		return cmp.Or(unless(a.Copying().Asked != 0)-unless(b.Copying().Asked != 0), cmp.Compare(a.last.Unix(), b.last.Unix()))
	})

	due, carriers := map[lane][]ledger.Subject{}, findCarriers(l, list, n.Cfg.ID)
	for _, e := range entries {
		leader := e.Subject
		if _, volume := e.Keys(); carriers[volume] != nil && n.mayCopy(l, carriers[volume], carriers[volume]) {
			leader = carriers[volume]
		}
		due[laneOf(leader)] = append(due[laneOf(leader)], leader)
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
