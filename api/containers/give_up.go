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
func (a *Containers) stopAbsent(w http.ResponseWriter, c *fleet.Call, p *ledger.Placement, status int) {
	if err := a.OweStop(c.Context(), p); err != nil {
		wire.FailWith(w, err)
		return
	}
	a.noteStop(c.Context(), ledger.Target{Name: p.Name, Placement: p})
	if status == http.StatusNoContent && !p.Rests() {
		wire.Warn(w.Header(), fmt.Sprintf("host %s does not answer, so %s may still be running: it is stopped when that host is back", a.Hosts.Name(p.Node), p.Name))
	}
	w.WriteHeader(status)
}

// confirmPresent reports whether the newest ledger still has a container, and answers the client if not. A host that was cut off
// finds all others silent, and may take a name for a container that has been removed and created again since.
func (a *Containers) confirmPresent(w http.ResponseWriter, c *fleet.Call, p *ledger.Placement) bool {
	if err := a.Cfg.Log.Read(c.Context()); err != nil {
		wire.FailWith(w, err)
		return false
	}
	isPresent := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Placement(p.ID) != nil || l.LostNamed(p.Container) != nil })
	if !isPresent {
		wire.Fail(w, http.StatusConflict, "container %s was removed meanwhile: repeat this if you mean a newer container of that name", p.Name)
	}
	return isPresent
}

// giveUp removes a container whose machine is silent, and reports whether it has answered. One that may run needs force.
func (a *Containers) giveUp(w http.ResponseWriter, c *fleet.Call) (answered bool) {
	if c.Expects.IsSet() {
		return false
	}
	t, ok := a.Lookup(w, c, c.Ref)
	if !ok {
		return true
	}
	p, query := t.Placement, c.URL.Query()
	mayRun := !p.Rests() && p.ShouldRun()
	if p == nil || mayRun && !wire.ParseBool(query.Get("force")) {
		return false
	}
	if !a.confirmPresent(w, c, p) {
		return true
	}
	if p.FailsOver() && mayRun { // from then on it stays where it is
		if err := a.OweStop(c.Context(), p); err != nil {
			wire.FailWith(w, err)
			return true
		}
		p = a.Refresh(t).Placement
	}
	for a.MayGiveUpOn(c.Context(), p.Node) {
		if err := a.giveUpRecreate(c.Context(), p); err != nil {
			wire.FailWith(w, err)
			return true
		}
		elsewhere, err := a.GiveUp(c.Context(), p, wire.ParseBool(query.Get("v")))
		if err != nil {
			wire.FailWith(w, err)
			return true
		}
		if elsewhere == nil {
			a.answerRemoved(w, p)
			return true
		}
		p = elsewhere
	}
	if p == t.Placement {
		return false
	}
	if t, ok := a.Reach(w, c, a.Refresh(t)); ok { // its move was called off
		a.Send(w, c, t.Node, t.Container)
	}
	return true
}

// giveUpRecreate gives up the container that compose had begun to put in place of old, which may be nil, if it is lost or its machine
// is silent. Compose does not see it while old is there, see [hideEmptyLeftovers], and would stumble over it afterwards.
func (a *Containers) giveUpRecreate(ctx context.Context, old *ledger.Placement) error {
	if !old.IsMade() || ledger.ServiceOf(old.Labels) == "" || !ledger.See(a.Cfg.Log, (*ledger.Ledger).MayGiveUp) {
		return nil
	}
	name := nameRecreate(old.Container, old.Name)
	next := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { t, _ := l.Resolve(name); return t.Placement })
	if lost := a.LostNamed(name); next == nil && lost != nil {
		next = &lost.Placement
	} else if next == nil || !a.MayGiveUpOn(ctx, next.Node) {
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
		if d := l.DisplacedAs(p.Container); d != nil && d.Shelved.IsZero() {
			wire.Warn(w.Header(), fmt.Sprintf("no files of %s were deleted: if host %s comes back, the container is stopped and kept as %s", p.Name, d.Host, ledger.NameWithHost(d.Name, d.Host)))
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
