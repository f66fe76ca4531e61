package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// stopAbsent records the stop of a container whose machine is silent, or that is lost. Its host carries the stop out when it
// is back. Status is the answer.
func (a *Containers) stopAbsent(w http.ResponseWriter, c *fleet.Call, p *ledger.Placement, status int) {
	if err := a.OweStop(c.Context(), p); err != nil {
		wire.FailWith(w, err)
		return
	}
	a.noteStop(c.Context(), ledger.Target{Name: p.Name, Placement: p})
	w.WriteHeader(status)
}

// giveUp removes a container whose machine is silent, and reports whether it has answered. One that may run needs force.
func (a *Containers) giveUp(w http.ResponseWriter, c *fleet.Call) (answered bool) {
	t, ok := a.Lookup(w, c, c.Ref)
	if !ok {
		return true
	}
	p, query := t.Placement, c.URL.Query()
	mayRun := !p.Rests() && p.ShouldRun()
	if p == nil || mayRun && !wire.ParseBool(query.Get("force")) {
		return false
	}
	if p.FailsOver() && mayRun { // from then on it stays where it is
		if err := a.OweStop(c.Context(), p); err != nil {
			wire.FailWith(w, err)
			return true
		}
		p = a.Refresh(t).Placement
	}
	for a.MayGiveUpOn(c.Context(), p.Node) {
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

// answerRemoved acknowledges the removal of a container that no host has shown, and says what stays of it.
func (a *Containers) answerRemoved(w http.ResponseWriter, p *ledger.Placement) {
	warning := ""
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if d := l.DisplacedAs(p.Container); d != nil && d.Shelved.IsZero() {
			warning = fmt.Sprintf("no files of %s were deleted: if host %s comes back, the container is stopped and kept as %s", p.Name, d.Host, ledger.NameWithHost(d.Name, d.Host))
		}
		if restore := l.AdviseRestore(p); restore != "" {
			if warning != "" {
				warning += "; "
			}
			warning += fmt.Sprintf(`the backup of %s stays: %s, and "ddocker backup %[1]s off --force" deletes it`, l.CopyRef(p), restore)
		}
	})
	if warning != "" {
		w.Header().Set(protocol.HeaderWarning, url.PathEscape(warning))
	}
	w.WriteHeader(http.StatusNoContent)
}

// inheritVolumes gives the body of a compose service's create the anonymous volumes of the container that was given up before
// it, or refuses the create. The ledger does not know such volumes, and the engine would create empty ones. It returns that
// container's ID, or "" if there is none.
func (a *Containers) inheritVolumes(c *fleet.Call, top map[string]json.RawMessage, labels map[string]string) (predecessor string, err error) {
	service, who := ledger.ServiceOf(labels), a.Who(c)
	if service == "" {
		return "", nil
	}
	var d *ledger.Displaced
	var old ledger.Target
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if d, _ = l.FindPredecessor(func(d *ledger.Displaced, owner string) bool { return d.Service == service && owner == who.Name }); d != nil {
			old, _ = l.Resolve(d.Container) // its host may be out of the cluster
		}
	})
	if d == nil {
		return "", nil
	}
	w, err := wish.Read(wire.Raw(top))
	if err != nil {
		return "", wire.Invalid("%s", err)
	}
	anonymous := slices.DeleteFunc(w.MountedVolumes(a.images.ImageConfig(c.Context(), w.Image).Volumes), func(v wish.VolumeWish) bool {
		return v.Name != "" || v.Options["device"] != ""
	})
	if len(anonymous) == 0 {
		return d.Container, nil
	}
	var in struct{ Mounts []container.MountPoint }
	if d.Shelved.IsZero() || old.Container == "" || a.ReadInspection(c.Context(), old.Node, old.Container, &in) != nil {
		return "", a.refuseEmptyVolume(d, anonymous[0].At)
	}
	for _, m := range in.Mounts {
		if engine.AnonymousName.MatchString(m.Name) && slices.ContainsFunc(anonymous, func(v wish.VolumeWish) bool { return v.At == m.Destination }) {
			if err := wish.MountVolume(top, m.Name, m.Destination); err != nil {
				return "", err
			}
		}
	}
	return d.Container, nil
}

// refuseEmptyVolume names the ways to the files of a container that was given up.
func (a *Containers) refuseEmptyVolume(d *ledger.Displaced, at string) error {
	backup := ""
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if copies := l.LastCopiesNamed(d.Container); len(copies) > 0 && l.CopyOf(&copies[0].Placement) != nil {
			backup = l.AdviseRestore(&copies[0].Placement) + ". Otherwise "
		}
	})
	return &wire.StatusError{Status: http.StatusConflict, Message: fmt.Sprintf(
		`container %s would get an empty volume at %s, because its files are on host %s, which is down: %srepeat this when the host is back, `+
			`or go on with an empty volume after "ddocker rm -v %s", which deletes no files`, d.Name, at, d.Host, backup, d.Name)}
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
