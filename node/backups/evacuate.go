package backups

import (
	"context"
	"slices"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
)

// Each host works out from the ledger who takes the restore points of an evacuated host, and fetches those that fall to itself.

// entrustPatience is how long the points wait for their holder to choose the host of the next ones, which they should join.
const entrustPatience = 5 * time.Second

// handover is this host's part in the evacuation of one backup. If from is this host, it reports that no other takes the points.
type handover struct {
	ledger.StrandedBackup
	from *ledger.Node
}

func listEvacuated(l *ledger.Ledger) []*ledger.Node {
	return slices.DeleteFunc(l.Nodes(), func(n *ledger.Node) bool { return n.Evacuation == nil })
}

// planHandovers returns the handovers that a node should carry out now, and whether any evacuated host still has points.
func planHandovers(hosts copyplan.Hosts, node string) (list []handover, isOpen bool) {
	l := hosts.Ledger
	for _, from := range listEvacuated(l) {
		for _, stranded := range l.PointsToEvacuate(from.Node) {
			isOpen = true
			if !hosts.Serves(from.Node) || isSettling(hosts, stranded.Of, from) {
				continue
			}

			heir := chooseHeir(hosts, stranded.Of, from.Node)
			isNewlyBlocked := heir == "" && stranded.Why == ""
			if heir == node || isNewlyBlocked && from.Node == node {
				list = append(list, handover{stranded, from})
			}
		}
	}
	return list, isOpen
}

// isSettling reports whether a subject's points should wait. They share their files with a first point on the new backup host, so
// that one comes first.
func isSettling(hosts copyplan.Hosts, s ledger.Subject, from *ledger.Node) bool {
	l, b := hosts.Ledger, s.BackupRecord()
	switch {
	case s.IsRestoring():
		return true
	case l.Subject(s.Keys()) != s, !hosts.Serves(s.Holder()), !l.CanCopy(s):
		return false
	case b.BackupHost.Node == from.Node:
		return hosts.Now.Sub(from.Evacuation.Since).Abs() < entrustPatience
	}
	next := b.BackupHost.Node
	return hosts.Serves(next) && next != s.Holder() && l.CopyOn(s, next) == nil && l.IsBackupDue(s, hosts.Now)
}

// chooseHeir returns the host that should take a subject's points from another, or "". The subject's own host is the last resort.
func chooseHeir(hosts copyplan.Hosts, s ledger.Subject, from string) (best string) {
	l := hosts.Ledger
	unfit := l.StrandingOf(s, from, hosts.Now).Unfit
	p, isContainer := s.(*ledger.Placement)

	var least []int
	for _, n := range l.Nodes() {
		isUnsafe := n.Node == s.Holder() && !mayJoinOriginal(hosts, s, from)
		if isUnsafe || !hosts.IsOpen(n.Node) || slices.Contains(unfit, n.Node) {
			continue
		}

		couldRun := !isContainer || l.Eligibility(p, ledger.ForBackup).Allows(n.Node)
		cost := []int{unless(n.Node != s.Holder()), unless(n.Node == s.BackupRecord().BackupHost.Node), unless(couldRun), unless(l.CopyOn(s, n.Node) != nil)}
		if best == "" || slices.Compare(cost, least) < 0 {
			best, least = n.Node, cost
		}
	}
	return best
}

// mayJoinOriginal reports whether a subject's points may go to its own host, where one dead disk would take both. That needs a newer
// point on a third host, or a cluster that has no such host.
func mayJoinOriginal(hosts copyplan.Hosts, s ledger.Subject, from string) bool {
	l := hosts.Ledger
	isThird := func(n *ledger.Node) bool { return n.Node != from && n.Node != s.Holder() && n.Drained == "" }
	return l.Subject(s.Keys()) != s || isThird(l.Node(l.CopyOf(s).Node)) || !slices.ContainsFunc(l.Nodes(), isThird)
}

// handOverAll carries out this host's handovers.
func (n *Backups) handOverAll() error {
	if err := n.ReadLedger(); err != nil {
		return err
	}
	var list []handover
	n.Cfg.Log.View(func(l *ledger.Ledger) { list, _ = planHandovers(n.CopyHosts(l), n.Cfg.ID) })

	for _, h := range list {
		if err := n.handOver(h); err != nil {
			return err
		}
	}
	return nil
}

// handOver fetches the points of one backup, newest first, and records each.
func (n *Backups) handOver(h handover) error {
	move := ledger.MovePoint{Node: n.Cfg.ID, Stage: h.Points[0].Stage, Round: h.from.Evacuation.Round}
	if h.from.Node == n.Cfg.ID {
		move.Why = `no further host is up and not drained: see "ddocker nodes"`
		_, err := n.Record(ledger.Command{MovePoint: &move})
		return err
	}

	var basis string
	if c := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Copy { return l.CopyOn(h.Of, n.Cfg.ID) }); c != nil {
		basis = c.Stage
	}

	failed := move
	for _, point := range h.Points {
		if !ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayMovePoint(point.Stage, n.Cfg.ID, move.Round) }) {
			return nil
		}

		// One point that cannot be read must not hold up the others.
		if err := n.fetchPoint(n.Life, h.Of, point, basis); err != nil {
			n.Log.Warn("restore point not moved", logSubject(h.Of), "point", point.Index, "err", err)
			failed.Stage, failed.Why = point.Stage, err.Error()
			continue
		}

		move.Stage, basis = point.Stage, point.Stage
		if err := n.recordMove(move); err != nil {
			return err
		}
	}

	if failed.Why == "" {
		return nil
	}
	_, err := n.Record(ledger.Command{MovePoint: &failed})
	return err
}

func (n *Backups) fetchPoint(ctx context.Context, s ledger.Subject, point *ledger.Copy, basis string) error {
	draft := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *label { return newLabel(l, n.Cfg.ID, s, *point) })
	if err := n.Cfg.Files.CopyPoint(ctx, point.Node, point.Stage, basis, draft.encode()); err != nil {
		return err
	}

	// A start needs the image, but the files matter more.
	if p, isContainer := s.(*ledger.Placement); isContainer {
		if _, err := n.Images.ProvideFrom(ctx, p, point.Image, point.Node); err != nil {
			n.Log.Warn("a restore point has moved without its image", logSubject(p), "err", err)
		}
	}
	return nil
}

// recordMove records that this host has a point. The evacuated host then deletes its files.
func (n *Backups) recordMove(move ledger.MovePoint) error {
	// A sweep that began before this evacuation may have taken the stage for a leftover of an earlier one.
	if err := n.sweeping.Acquire(n.Life); err != nil {
		return err
	}
	defer n.sweeping.Release()
	if _, err := n.Cfg.Files.Staged(move.Stage); err != nil {
		return err
	}

	_, err := n.Record(ledger.Command{MovePoint: &move})
	return err
}
