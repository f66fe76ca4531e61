package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// stopAbsent records the stop of a container whose machine is silent, or that is lost. Its host carries the stop out when it
// is back. Status is the answer.
func (a *Containers) stopAbsent(w http.ResponseWriter, c *fleet.Call, p *ledger.Placement, status int) error {
	if err := a.OweStop(c.Context(), p); err != nil {
		return err
	}
	a.noteStop(c.Context(), ledger.Target{Name: p.Name, Placement: p})
	if status == http.StatusNoContent && !p.Rests() {
		wire.Warn(w.Header(), fmt.Sprintf("host %s does not answer, so %s may still be running: it is stopped when that host is back", a.Hosts.Name(p.Node), p.Name))
	}
	w.WriteHeader(status)
	return nil
}

// confirmPresent returns an error unless the newest ledger still lists a container. A host that was cut off finds all others
// silent, and may take a name for a container that has been removed and created again since.
func (a *Containers) confirmPresent(ctx context.Context, p *ledger.Placement) error {
	if err := a.Cfg.Log.Read(ctx); err != nil {
		return err
	}
	if !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.FindPlacement(p.ID).Is(ledger.Present | ledger.Lost) }) {
		return wire.Refusef(http.StatusConflict, "container %s was removed meanwhile: repeat this if you mean a newer container of that name", p.Name)
	}
	return nil
}

// mayRun reports whether a container could be running, as far as the ledger knows.
func mayRun(p *ledger.Placement) bool { return !p.Rests() && p.ShouldRun() }

// mayGiveUp reports whether a removal gives its container up, because the machine is silent. That takes force if it may run.
func (a *Containers) mayGiveUp(c *fleet.Call) bool {
	p := c.Container.Placement
	if p == nil || !a.MayGiveUpOn(c.Context(), p.Node) || c.Expects.IsSet() {
		return false
	}
	return !mayRun(p) || wire.ParseBool(c.URL.Query().Get("force"))
}

// giveUp removes a container whose machine is silent.
func (a *Containers) giveUp(w http.ResponseWriter, c *fleet.Call) error {
	ctx, t := c.Context(), c.Container.Target
	p := t.Placement
	if err := a.confirmPresent(ctx, p); err != nil {
		return err
	}
	for a.MayGiveUpOn(ctx, p.Node) {
		if err := a.giveUpRecreate(ctx, p); err != nil {
			return err
		}
		elsewhere, err := a.GiveUp(ctx, p, wire.ParseBool(c.URL.Query().Get("v")))
		if ledger.RefusalIn(err) != nil && p.FailsOver() && a.Cfg.Log.Read(ctx) == nil {
			// If its standby was faster, the user means the container there.
			if now := a.Refresh(t).Placement; now.Node != p.Node || now.Run != p.Run {
				elsewhere, err = now, nil
			}
		}
		if err != nil {
			return err
		}
		if elsewhere == nil {
			a.WarnIfHung(w.Header(), p)
			a.answerRemoved(w, p)
			return nil
		}
		p = elsewhere
	}
	return a.removeFromHost(w, c, a.Refresh(t)) // the machine is back, or the container has another host
}

// giveUpRecreate gives up the container that compose had begun to put in place of old, which may be nil, if it is lost or its machine
// is silent. Compose does not see it while old is there, see [hideEmptyLeftovers], and would stumble over it afterwards.
func (a *Containers) giveUpRecreate(ctx context.Context, old *ledger.Placement) error {
	if !old.IsMade() || ledger.ServiceOf(old.Labels) == "" {
		return nil
	}
	found := a.FindRecord(nameRecreate(old.Container, old.Name), ledger.Present|ledger.Lost)
	next := found.Placement
	if next == nil || !found.Is(ledger.Lost) && !a.MayGiveUpOn(ctx, next.Node) {
		return nil
	}
	if next.ID == old.ID || next.Owner != old.Owner { // docker-compose 1 gives that name to the old container
		return nil
	}
	_, err := a.GiveUp(ctx, next, true) // the service's files are those of the old container
	return err
}

// answerRemoved acknowledges the removal of a container that no host has shown, and says what stays of it.
func (a *Containers) answerRemoved(w http.ResponseWriter, p *ledger.Placement) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if restore := l.AdviseRestore(p); restore != "" {
			wire.Warn(w.Header(), fmt.Sprintf(`the backup of %s stays: %s, and "ddocker backup %[1]s off --force" deletes it`, l.CopyRef(p), restore))
		}
		if old, unknown := l.Find(p.Container, ledger.Stranded); unknown == nil {
			wire.Warn(w.Header(), fmt.Sprintf("no files of %s were deleted: if host %s comes back, the container is stopped and kept as %s", p.Name, old.Host, ledger.NameWithHost(old.Name, old.Host)))
		}
	})
	w.WriteHeader(http.StatusNoContent)
}

// finishCreate follows the create of an order's container.
func (a *Containers) finishCreate(c *fleet.Call, o *Order, answer []byte) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), leaveTimeout)
	defer cancel()
	var err error
	switch {
	case c.Context().Err() != nil && recreatedID(o.Reserve.Name) != "" && o.Reserve.Labels[wire.LabelProject] != "":
		// Compose has broken off, as it does when another service is refused. It would keep the container under this name.
		var made struct{ ID string }
		json.Unmarshal(answer, &made) // without an ID the removal fails
		_, err = a.Request(ctx, wire.Del, o.last.node, "/containers/"+made.ID, url.Values{"v": {"1"}}, nil)
	case o.predecessor != "":
		_, err = a.Decide(ctx, ledger.Command{Displace: &ledger.Displace{Container: o.predecessor, Volumes: true}})
	}
	if err != nil {
		a.Log.Warn("the create of a compose service was not finished", "container", o.Reserve.Name, "err", err)
	}
}
