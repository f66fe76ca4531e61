package runner

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// The source's part of a migration: it stops the container, and sees to it that it stays stopped.

// freeze stops the container of a migration, without its restart policy and under another name. That name tells the next
// life of the agent that the container may have moved, also while it hears no leader.
func (n *Runners) freeze(p *ledger.Placement, m *migration) error {
	if n.awaitDeadline(p, m) {
		return nil
	}
	container := p.Container
	if err := n.lockContainer(m.ctx, container); err != nil {
		return err
	}
	defer n.unlockContainer(container)
	has, err := n.Cfg.Engine.Fixed(n.Life, container)
	if err != nil {
		return err
	}
	if !p.IsFrozen() {
		if err := n.beginFreeze(p, &has); err != nil {
			return err
		}
	}
	if p = n.Placement(p.ID); !p.IsFrozen() || p.Migration.ID != m.id {
		return nil
	}
	n.Cfg.Crash.At(crash.MigrateFrozen)
	if has.Restart != "" {
		if err := n.withRoom(func() error { return n.setRestart(container, "") }); err != nil {
			return err
		}
	}
	if has.Running || has.Restart != "" { // its policy may have started it since
		grace := prolongGrace(n.allowanceOf(p.Owner), &has)
		stop := func() error { return n.Cfg.Engine.Interrupt(n.Life, container, grace) }
		if stop() != nil { // it may have got its signal; after an abort it would count as running, and then end
			if err := stop(); err != nil {
				return err
			}
		}
	}
	n.Cfg.Crash.At(crash.MigrateStopped)
	if err := n.withRoom(func() error { return n.setAside(p) }); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.MigrateAside)
	if has, err = n.Cfg.Engine.Fixed(n.Life, container); err != nil {
		return err
	}
	if has.Running {
		return fmt.Errorf("the container still runs on host %s", n.Cfg.Name)
	}
	var end *ledger.End
	if has.Started != "" {
		end = &ledger.End{Code: has.ExitCode, At: has.Finished.UTC()}
	}
	return n.proceed(p, ledger.Proceed{To: ledger.MigrationStopped, Started: has.Started, End: end})
}

// withRoom makes a small change of a container. If the engine's disk is too full to note it, it frees some ballast and
// tries once more.
func (n *Runners) withRoom(change func() error) error {
	err := change()
	if err != nil && engine.LacksRoom(err.Error()) && n.Cfg.Files.FreeBallast(n.Life) {
		return change()
	}
	return err
}

// awaitDeadline waits a while if a drain has copied the files of a container that may still run, and reports whether it has.
func (n *Runners) awaitDeadline(p *ledger.Placement, m *migration) bool {
	e := n.evacuationOf(p)
	if !p.Migration.Early || p.IsFrozen() || p.Rests() || e == nil || !time.Now().Before(e.Due) {
		return false
	}
	clock.Sleep(m.ctx, min(time.Until(e.Due), time.Second)) // the deadline may change
	return true
}

func (n *Runners) evacuationOf(p *ledger.Placement) *ledger.Evacuation {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Evacuation { return l.EvacuationOf(p) })
}

// beginFreeze records how a locked container must be started again, wherever that is.
func (n *Runners) beginFreeze(p *ledger.Placement, has *engine.Fixed) error {
	switch {
	case has.Running && has.AutoRemove:
		return host.Final(errors.New("it runs with --rm, so a stop would remove its files"))
	case has.Running && p.Migration.Drain && !n.evacuationOf(p).IsDue(time.Now()):
		return host.Final(errors.New("it was started meanwhile, and may run on"))
	case has.Running && n.Placement(p.ID).Rests():
		return host.Final(fmt.Errorf("it was started on host %s with plain docker", n.Cfg.Name))
	case !has.Running && has.Started != "" && !n.restLocked(p.Container, func(has *engine.Fixed) bool { return !has.Running }):
		return errors.New("the end of its last run is not recorded yet")
	}
	return n.proceed(p, ledger.Proceed{To: ledger.MigrationStopping, Ran: has.Running, Restart: has.Restart})
}

// setAside gives the container of a placement its name of the meantime.
func (n *Runners) setAside(p *ledger.Placement) error {
	made, err := n.Cfg.Engine.Origin(n.Life, p.Container)
	if err != nil || made.Name == host.AsideName(p, p.Container) {
		return err
	}
	return n.Cfg.Engine.Rename(n.Life, p.Container, host.AsideName(p, p.Container))
}

// takeNameBack gives a locked container its name if an aborted migration has left it aside. After a failure, a reconciliation
// does that.
func (n *Runners) takeNameBack(p *ledger.Placement) {
	if !WasAborted(p) || !n.isAside(p.Container) {
		return
	}
	if err := n.Cfg.Engine.Rename(n.Life, p.Container, p.Name); err != nil {
		n.Log.Warn("container has not got its name back yet", "container", p.Name, "err", err)
	}
}

// WasAborted reports whether a placement's latest migration has ended on its source.
func WasAborted(p *ledger.Placement) bool { return p.Migrated != nil && p.Migrated.Why != "" }

// isAside reports whether a container has its name of the meantime.
func (n *Runners) isAside(container string) bool {
	made, err := n.Cfg.Engine.Origin(n.Life, container)
	return err == nil && strings.HasPrefix(made.Name, ledger.Short(container)+".")
}
