package runner

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// isHeldForRemount reports whether the container must not run before its remount: it has ended, or the ledger will restart it.
func (l *Look) isHeldForRemount() bool {
	p := l.Placement
	return p.NeedsRemount() && (l.hasEnded() || p.Dispatched() && p.WasStoppedForRemount())
}

// isRemountDue is false while the ledger lacks a start, stop or end of the old container. The new one would not show those.
func (l *Look) isRemountDue() bool {
	p := l.Placement
	switch {
	case !p.NeedsRemount(), l.Container == nil, l.Memory.Stops > 0, l.Memory.Signal != nil:
		return false
	case p.Dispatched():
		return !l.wasStarted()
	case p.Remount.Why != "":
		return false
	case l.runs():
		return p.ShouldRun() && !p.Rests()
	}
	return !l.MayRest || l.Container.Started == ""
}

// remount takes the next step of a placement's remount, and records it. The caller must have the turn.
func (n *Runners) remount(r *runner) error {
	if err := n.ReadLedger(); err != nil {
		return err
	}
	p := n.Placement(r.key)
	if !p.NeedsRemount() || p.Node != n.Cfg.ID || p.IsMigrating() {
		return nil
	}
	has, unknown := n.Cfg.Engine.Details(n.Life, p.Container)
	inspection, uninspected := n.Cfg.Engine.Inspect(n.Life, p.Container)
	makeup, unread := engine.ReadMakeup(inspection)
	if err := cmp.Or(unknown, uninspected, unread); err != nil {
		return err
	}
	report := &ledger.ReportRemount{Placement: p.ID, Node: n.Cfg.ID, Container: p.Container, Volumes: p.Remount.Volumes}
	if has.Started != "" && !has.Running {
		report.End = &ledger.End{Code: has.ExitCode, At: has.Finished.UTC()}
		countTime(report.End, p, &has)
	}
	var failure error
	isOld := func(volume string) bool { return p.Remount.Volumes[volume] != "" }
	switch {
	case !slices.ContainsFunc(slices.Collect(maps.Values(makeup.Volumes)), isOld): // after an undo, a crash or a restore
	case has.Running && (has.AutoRemove || p.Gang() != nil):
		failure = errors.New("it runs with --rm or in a job on several hosts, so it keeps the old volume until its end")
	case has.Running:
		report.Runs = true
	default:
		if failure = n.Objects.Prepare(p); failure == nil {
			report.Container, failure = n.recreateBeside(r, p)
		}
	}
	if failure != nil {
		if engine.IsUnanswered(failure) || !n.Current.Load() || n.Life.Err() != nil {
			return failure // only an answer of the engine or the leader is missing, so the runner tries again
		}
		report.Container, report.Why = p.Container, failure.Error()
	}
	if _, err := n.Record(ledger.Command{ReportRemount: report}); err != nil || failure == nil {
		return err
	}
	if p.Dispatched() {
		return n.sendBack(p, failure, n.mustWaitForDisk(p))
	}
	return fmt.Errorf("give container %s on host %s its restored volume: %w", p.Name, n.Cfg.Name, failure)
}
