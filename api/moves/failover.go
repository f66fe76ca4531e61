package moves

import (
	"fmt"
	"net/http"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// failOver starts a container on its standby host without the delay, also if its machine only hangs.
func (a *Moves) failOver(w http.ResponseWriter, c *fleet.Call) error {
	if err := a.checkFailOver(c); err != nil {
		return err
	}
	old := c.Container.Placement
	if _, err := a.Decide(c.Context(), ledger.Command{FailOver: &ledger.FailOver{Placement: old.ID, Run: old.Run, By: c.Caller.Name}}); err != nil {
		return err
	}
	now, err := a.AwaitPlacement(c.Context(), old.ID, func(now *ledger.Placement) bool { return !now.IsRestoring() || a.Gone(now.Node) })
	if err != nil {
		return err
	}
	if now == nil || now.IsRestoring() || now.LastFailover().Why != "" {
		return conflict(`container %s has not failed over: see "ddocker why %[1]s"`, old.Name)
	}
	a.WarnIfHung(w.Header(), old)
	if copied := now.LastFailover().Copied; !copied.IsZero() {
		wire.Warn(w.Header(), fmt.Sprintf("%s goes on from its backup, which is %s old", old.Name, time.Since(copied).Round(time.Second)))
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *Moves) checkFailOver(c *fleet.Call) error {
	t, is := c.Container, a.DescribeFailover(c, c.Container.Placement)
	switch {
	case is == nil:
		return conflict("container %s was not created with --failover: if it has a backup, %s restores that", t.Name, advice.Restore(t.Name))
	case is.State != protocol.FailoverProtected:
		return conflict(`container %s cannot fail over now: see "ddocker why %[1]s"`, t.Name)
	}

	isAbsent, err := a.ConfirmAbsent(c.Context(), t.Node)
	if err != nil {
		return err
	}
	if !isAbsent {
		return conflict(`container %s stays on host %s until that machine is down, or its agent or Docker has been away for %.0f minutes: see "ddocker nodes"`,
			t.Name, a.Hosts.Name(t.Node), status.HungAfter.Minutes())
	}
	return nil
}
