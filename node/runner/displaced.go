package runner

import (
	"errors"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// retireDisplaced stops a container that was given up or whose copy has taken its place, and gives it another name. Its
// files stay as they are. A failover whose new container has never started is taken back instead.
func (n *Runners) retireDisplaced(d ledger.Displaced, interrupted bool) error {
	defer n.Kick() // enlists it
	if d.Former != nil {
		if _, err := n.Record(ledger.Command{Retire: &ledger.Retire{Node: n.Cfg.ID, Container: d.Container, Resume: true}}); err != nil {
			return err
		}
	}
	if err := n.ReadLedger(); err != nil {
		return err
	}
	due, owner, name := false, "", n.NameWithHost(d.Name)
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		now := l.DisplacedAs(d.Container)
		due, owner = now != nil && now.Retired.IsZero(), l.UnmanagedOwners()[d.Container]
	})
	has, err := n.Cfg.Engine.Details(n.Life, d.Container)
	if err != nil || !due {
		return err
	}
	if has.Restart != "" { // it is stopped also if this fails: its copy runs
		err = n.withSpace(true, func() error { return n.setRestart(d.Container, "") })
	}
	err = errors.Join(err, n.disconnect(d.Container))
	n.Cfg.Crash.At(crash.RetireFound)
	if has.Running || has.Restart != "" { // its policy may have started it since
		err = errors.Join(err, n.Cfg.Engine.Interrupt(n.Life, d.Container, prolongGrace(n.allowanceOf(owner), &has)))
	}
	if err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.RetireStopped)
	if err := n.endRecreation(d); err != nil { // after the rename, nothing would tell of it
		n.Log.Warn("what is left of recreating a container stays", "container", d.Name, "err", err)
	}
	if name, err = n.renameDisplaced(d.Container, name); err != nil {
		return fmt.Errorf("rename the old container %s: %w", d.Name, err)
	}
	n.Cfg.Crash.At(crash.RetireRenamed)
	n.Log.Warn("a container is back that was given up or started elsewhere: it stays, stopped and renamed", "container", name)
	retire := &ledger.Retire{Node: n.Cfg.ID, Container: d.Container}
	if !has.Running && !interrupted && n.Placement(d.Placement).FailsOver() {
		retire.End = &ledger.End{Code: has.ExitCode, At: has.Finished.UTC()}
	}
	_, err = n.Record(ledger.Command{Retire: retire})
	return err
}

// endRecreation removes the other container of a recreation that was interrupted before its placement left this host. That is the
// unfinished new container or the replaced old one, and the displaced container has its files.
func (n *Runners) endRecreation(d ledger.Displaced) error {
	isAside := func(c *engine.Container) bool { return c.Name == host.AsideName(&ledger.Placement{Name: d.Name}, c.ID) }
	kept, err := n.container(d.Container)
	if err != nil || !kept.Fresh && !isAside(kept) {
		return err
	}
	list, err := n.Cfg.Engine.ContainersOf(engine.WithArchived(n.Life), kept.Placement)
	if err != nil {
		return err
	}
	if p := n.Placement(kept.Placement); p != nil && (p.Node == n.Cfg.ID || p.Migration != nil) {
		return nil // another container here may be the successor
	}

	for _, c := range list {
		isUnfinished := isAside(kept) && c.Name == d.Name && c.Fresh
		isReplaced := isAside(&c) && kept.Fresh && !c.Running
		isKnown := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
			p := l.PlacementOf(c.ID) // also of a container that it has had
			return l.DisplacedAs(c.ID) != nil || p != nil && p.Container == c.ID
		})
		if (isUnfinished || isReplaced) && !isKnown {
			return n.withSpace(true, func() error { return n.Cfg.Engine.Remove(n.Life, c.ID, false, false) })
		}
	}
	return nil
}

// disconnect takes a container off the networks on which its successor may have its address and aliases. That precedes its
// stop, whose grace may be long.
func (n *Runners) disconnect(container string) error {
	c, err := n.container(container)
	if err != nil {
		return err
	}
	for _, network := range c.Networks {
		if !slices.Contains([]string{"bridge", "host", "none"}, network) {
			err = errors.Join(err, n.Cfg.Engine.Disconnect(n.Life, container, network))
		}
	}
	return err
}

// renameDisplaced gives a container the name, or a longer one if that is taken, and returns it.
func (n *Runners) renameDisplaced(container, name string) (string, error) {
	made, err := n.Cfg.Engine.Origin(n.Life, container)
	if err != nil {
		return "", err
	}
	if made.Name == name || made.Name == host.SpareName(name, container) {
		return made.Name, nil
	}
	if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.NameTaken(name) != nil }) {
		name = host.SpareName(name, container)
	}
	return name, n.withSpace(true, func() error { return n.Cfg.Engine.Rename(n.Life, container, name) })
}
