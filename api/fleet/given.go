package fleet

import (
	"fmt"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// A change of owner stops no container, so it may go on with the secrets and the mounts of its former owner. Until it has lost
// them, the new owner gets only its files. Administrators read everything anyway.

// givenContainer has the parts of an inspection that say what a container has kept.
type givenContainer struct {
	Config engine.Secrets
	State  struct{ Running bool }
}

// inspectGiven returns the zero value unless the caller is a user, and the container has changed its owner.
func (a *Fleet) inspectGiven(c *Call, t ledger.Target) (in givenContainer, err error) {
	wasGiven := t.GivenTo != "" || t.Placement.WasGiven()
	if c.Caller.Admin() || !wasGiven {
		return in, nil
	}

	if err := a.ReadInspection(c.Context(), t.Node, t.Container, &in); err != nil {
		return in, fmt.Errorf("inspect container %s on host %s: %w", t.Name, a.Hosts.Name(t.Node), err)
	}
	return in, nil
}

// CheckEntry returns an error if the caller may not reach into the processes of a container: by a session, a connection, a
// shared namespace, or files that they would read.
func (a *Fleet) CheckEntry(c *Call, t ledger.Target) error {
	in, err := a.inspectGiven(c, t)
	if err != nil || !in.State.Running {
		return err
	}
	if in.Config.AreForeignTo(t.Owner()) {
		return refuseForeignSecrets(t, "enter it")
	}

	_, err = a.CheckUse(c.Context(), t, ledger.OnCopy)
	hasForeignData := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.UnreadableData(t.Placement)) > 0 })
	if local.IsRefusal(err) || hasForeignData {
		return wire.Forbidden(`container %s has changed its owner, and only admins may enter it while it runs with a mount that you may not use: see "ddocker why %[1]s"`, t.Name)
	}
	return err
}

// FindLogStart returns the time from which the caller may read a container's log, or zero for all of it. Before that time the
// container had the secrets of a former owner, and may have printed them.
func (a *Fleet) FindLogStart(c *Call, t ledger.Target) (time.Time, error) {
	in, err := a.inspectGiven(c, t)
	if err == nil && in.Config.AreForeignTo(t.Owner()) {
		err = refuseForeignSecrets(t, "read its output")
	}
	return in.Config.Emptied(), err
}

func refuseForeignSecrets(t ledger.Target, what string) error {
	advice := "its next start empties them"
	if t.Placement == nil {
		advice = `"ddocker commit" saves its files without them`
	}
	return wire.Forbidden("container %s still has the secrets of its former owner, so only admins may %s: %s", t.Name, what, advice)
}
