package containers

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/local"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

func (a *Containers) planRemoval(c *fleet.Call) (plan protocol.Plan, err error) {
	r := c.Container
	container := a.DescribeRun(c.Context(), r)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		plan.Add(plans.Removal(container, r.Placement.BackupRecord())...)
		if l.HasUncollectedOutput(l.PlacementOf(r.Container)) {
			plan.Effects[0].Detail += ", and with output that has not been collected"
		}

		for _, job := range l.ListBlockedWithout(r.Placement) {
			plan.Warn(fmt.Sprintf(`job %s runs after %s, and will be blocked until "ddocker jobs unblock %[1]s"`, job, container.Job))
		}
	})

	// A job may have thousands of members on a host, which is asked only for the first.
	wasAsked := slices.ContainsFunc(c.Earlier, func(e protocol.Effect) bool { return e.Job != "" && slices.Contains(e.Hosts, r.Host) })
	if r.Is(ledger.Present) && !wasAsked && !a.MayGiveUpOn(c.Context(), r.Node) {
		return plan, a.CheckHolder(c.Context(), r.Target)
	}
	if !r.Is(ledger.Lost) && a.IsMachineSilent(r.Node) {
		plan.Warn(fmt.Sprintf("host %s does not answer, so its containers can only be given up: their files stay there, as NAME-on-%[1]s", r.Host))
	}
	return plan, nil
}

// findToRemove is the [fleet.Route.Find] of a removal. With "v", a name that no listed container has may be a predecessor's.
func (a *Containers) findToRemove(c *fleet.Call) (ledger.Record, error) {
	found, err := a.FindListed(c)
	if _, _, isLink := linkNamed(c); isLink && wire.IsUnknown(err) { // the part before the slash is no host
		return found, ledger.NoSuchContainer(c.Ref)
	}
	if !wire.IsUnknown(err) || !wire.ParseBool(c.URL.Query().Get("v")) {
		return found, err
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for old := range l.Predecessors {
			if old.Name == c.Ref && c.Caller.Manages(old.Owner()) {
				found, err = old, nil
				return
			}
		}
	})
	return found, err
}

// removeContainer removes a container. A lost container is only taken off the lists, and one on a silent machine is given up.
func (a *Containers) removeContainer(w http.ResponseWriter, c *fleet.Call) error {
	if parent, alias, ok := linkNamed(c); ok {
		return a.removeLink(w, c, parent, alias)
	}
	r := c.Container
	if r.Is(ledger.Predecessor) {
		return a.DecideAndAcknowledge(w, c, ledger.Command{Displace: &ledger.Displace{Container: r.Container, Volumes: true}})
	}
	isNeeded := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasUncollectedOutput(l.PlacementOf(r.Container)) })
	if isNeeded && !wire.ParseBool(c.URL.Query().Get("force")) {
		return wire.Refusef(http.StatusConflict, `the output of container %s has not been collected, so only --force removes the container: see "ddocker jobs"`, r.Name)
	}
	w = a.warnOfBlocking(w, c)
	return a.WhileAnnounced(c, ledger.KindContainer, r.Key(), func() error {
		if r.Is(ledger.Lost) {
			return a.forgetLost(w, c, r)
		}
		a.Cfg.Crash.At(crash.RemoveAsked)
		if a.mayGiveUp(c) {
			return a.giveUp(w, c)
		}
		return a.removeFromHost(w, c, r.Target)
	})
}

// removeFromHost asks the holder to remove a container.
func (a *Containers) removeFromHost(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	if t.Placement.IsFailingOver() {
		var err error
		if t, err = a.Reach(w, c, t); err != nil { // waits for the standby's create
			return err
		}
	}
	if err := a.leaveQueue(c, t); err != nil {
		return err
	}
	wasQueued := t.Placement.HasQueueEntry()
	if wasQueued { // it may have changed its host until now
		t = a.Refresh(t)
	}
	was := a.Record(t)
	withVolumes := wire.ParseBool(c.URL.Query().Get("v"))
	var inherited []string
	if withVolumes {
		inherited = a.findInheritedVolumes(c.Context(), was)
		for _, volume := range a.findLeftVolumes(was) {
			withdraw, err := a.AnnounceRemoval(c, ledger.Volume, volume)
			if err != nil {
				return err
			}
			defer withdraw() // the holder records a removal before it answers
		}
	}
	cleanUp := func() error {
		a.Cfg.Crash.At(crash.RemoveTold)
		if was.Placement != nil {
			a.images.PullHints.Put(formerKey(was.Placement.ID), was.Node, images.PullHintLife)
		} else if withVolumes {
			inherited = append(inherited, a.findOldVolumes(was)...)
		}
		for _, name := range inherited {
			if _, err := a.Hosts.Do(c.Context(), wire.Del, was.Node, "/volumes/"+name, nil); err != nil {
				a.Log.Warn("the volume of a removed container stays", "volume", name, "host", was.Host, "err", err)
			}
		}
		return a.giveUpRecreate(c.Context(), was.Placement)
	}
	w = &local.AfterSuccess{ResponseWriter: w, Then: cleanUp}
	if wasQueued {
		return a.forwardAcrossRecreate(w, c, t)
	}
	return a.forward(w, c, t)
}

// forwardAcrossRecreate repeats a request without a body if a dispatch has recreated its container meanwhile.
func (a *Containers) forwardAcrossRecreate(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusBadGateway}
	if err := a.forward(answer, c, t); err != nil {
		return err
	}
	if answer.Status == http.StatusNotFound {
		a.ReadSoon(c.Context())
		if now := a.Refresh(t); now.Container != t.Container && now.Container != "" {
			return a.forward(w, c, now)
		}
	}
	answer.CopyTo(w)
	return nil
}

// findInheritedVolumes returns the anonymous volumes that a container has taken over when it was recreated. It mounts them by
// their names, so its engine would keep them. A volume that a user has mounted by its name is in the ledger.
func (a *Containers) findInheritedVolumes(ctx context.Context, t ledger.Record) (names []string) {
	wasRecreated := t.Placement.IsMade() && len(t.Placement.Was) > 0
	if !wasRecreated && t.Past.Name == "" {
		return nil
	}
	var in struct{ HostConfig struct{ Binds []string } }
	if a.Inspect(ctx, t.Node, t.Container, &in) != nil {
		return nil
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, bind := range in.HostConfig.Binds {
			if name, _, _ := strings.Cut(bind, ":"); engine.AnonymousName.MatchString(name) && l.Object(ledger.Volume, name) == nil {
				names = append(names, name)
			}
		}
	})
	return names
}

// leaveTimeout limits how long a removal waits until its container has left the queue.
const leaveTimeout = 3 * time.Second

// leaveQueue takes a container out of the queue before it is removed. Otherwise it could be dispatched to another
// host at that moment, and live on there. One that a move has paused needs force. Its host may not know that yet.
//
// That counts as a user's stop, so whatever would refuse the removal comes first.
func (a *Containers) leaveQueue(c *fleet.Call, t ledger.Target) error {
	if !t.Placement.HasQueueEntry() || t.Placement.IsFrozen() {
		return nil
	}
	if err := a.CheckHolder(c.Context(), t); err != nil {
		return err
	}
	if t.Placement.Presence() == ledger.PresenceReserved {
		return a.RefuseUnmade(t)
	}

	force := wire.ParseBool(c.URL.Query().Get("force"))
	if !force && t.Placement.Waits() && t.Placement.QueueEntry.Stays { // Docker calls it exited, so the usual clean-ups would take it
		return wire.Refusef(http.StatusConflict, "cannot remove container %s: it is queued to go on with its files: stop it first, or add --force", t.Name)
	}
	if !force && isAboutToRun(t.Placement) && a.StateOf(c.Context(), t.Placement) == "running" {
		return nil // the engine refuses the removal
	}

	ctx, cancel := context.WithTimeout(c.Context(), leaveTimeout)
	defer cancel()
	if t.Placement.IsPausedByMove() && !force {
		a.Cfg.Log.Read(ctx) // it may have been stopped through another node; after an error the replica must do
		return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) error { return l.CheckUnpaused(t.Container) })
	}
	_, err := a.LeaveQueue(ctx, t)
	p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(t.Placement.ID) })
	if err == nil || p == nil || !p.Waits() || p.QueueEntry.Stays {
		return nil
	}
	return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: "container " + p.Name + ` is queued, and the cluster's leader does not answer: see "ddocker nodes", and try again`}
}

// linkNamed returns the two parts of a link's name, such as "web/db", if the request is to remove
// a link.
func linkNamed(c *fleet.Call) (parent, alias string, ok bool) {
	at := strings.LastIndexByte(c.Ref, '/')
	if at < 0 || !wire.ParseBool(c.URL.Query().Get("link")) {
		return "", "", false
	}
	return c.Ref[:at], c.Ref[at+1:], true
}

// removeLink removes the link by which the container parent knows another one as alias. The
// caller's right to that other container was checked before. The caller must own parent, too.
func (a *Containers) removeLink(w http.ResponseWriter, c *fleet.Call, parent, alias string) error {
	t, err := a.FindOwn(c, parent)
	if wire.IsUnknown(err) {
		return ledger.NoSuchContainer(c.Ref)
	}
	if err != nil {
		return err
	}
	if t, err = a.Reach(w, c, t); err != nil {
		return err
	}
	a.Send(w, c, t.Node, t.Name+"/"+alias) // engines know links only by these names
	return nil
}
