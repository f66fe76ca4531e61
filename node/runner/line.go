package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/node/host"
)

// Containers that wait in line are called by the leader and started by their holders.

const (
	// attendedFor is how long a called container waits for a client that wants to see its whole output.
	attendedFor = 3 * time.Second
)

// StartAllCalled starts the called containers of this host in the background.
func (n *Runners) StartAllCalled() {
	for _, p := range n.called() {
		n.InBackground("start "+p.ID, func() error { return n.startCalled(p.ID) })
	}
}

// called returns the containers of this host that have their place and must be started. It forgets
// the calls of all others.
func (n *Runners) called() (list []*ledger.Placement) {
	n.Mu.Lock()
	over := maps.Clone(n.calls)
	n.Mu.Unlock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.CalledOn(n.Cfg.ID) {
			if p.Presence() != ledger.PresenceReserved && !p.IsMigrating() && !n.awaitsSweep(l, p) { // otherwise it is still being made
				list = append(list, p)
				delete(over, p.ID)
			}
		}
	})
	n.Mu.Lock()
	defer n.Mu.Unlock()
	maps.DeleteFunc(n.calls, func(id string, c call) bool { return over[id] == c })
	return list
}

// startCalled starts a container that was called from the line. If that fails, it leaves the line with
// the reason, or stands in line again if another try may succeed.
func (n *Runners) startCalled(id string) error {
	n.Cfg.Crash.At(crash.TurnCalled)
	if err := n.CatchUp(); err != nil {
		return err
	}
	p := n.Placement(id)
	if !p.Called() || p.Node != n.Cfg.ID || p.IsMigrating() {
		return nil
	}
	if err := n.awaitMigration(p); err != nil {
		return err
	}
	if p.Presence() == ledger.PresenceMoving {
		if n.hasUnconfirmed(p) {
			n.Kick()
			return errors.New("the container is not confirmed yet")
		}
		if err := n.carry(p); err != nil {
			return n.sendBack(p, err, !isHopeless(err) || n.Creator.TryStarts(n.Life))
		}
		if p = n.Placement(id); !p.IsMade() {
			return errors.New("the container was removed meanwhile")
		}
		n.Cfg.Crash.At(crash.TurnCarried)
	}
	if p.Gang() != nil {
		return n.startMember(p)
	}
	if !n.callOf(p).started {
		if err := n.start(p); errors.Is(err, errStopped) {
			return n.freeStopped(id)
		} else if err != nil {
			return n.notStarted(p, err)
		}
		n.Mu.Lock()
		n.calls[p.ID] = call{at: p.Woke, started: true}
		n.Mu.Unlock()
		n.Log.Info("container from the line started", "container", p.Name)
	}
	return n.begin(p)
}

// begin records that a called container has been started.
func (n *Runners) begin(p *ledger.Placement) error {
	n.Cfg.Crash.At(crash.TurnStarted)
	_, err := n.Record(ledger.Command{Begin: &ledger.Begin{Placement: p.ID, Node: n.Cfg.ID}})
	if p = n.Placement(p.ID); p != nil {
		n.RestSoon(p.Container) // it may have ended already
		n.LookForEnded()
	}
	return err
}

// errStopped means that a user has stopped a called container before it was started.
var errStopped = errors.New("the container was stopped")

// freeStopped takes the place from such a container.
func (n *Runners) freeStopped(id string) error {
	p := n.Placement(id)
	if !p.Called() {
		return nil
	}
	defer n.Kick() // takes its restart policy
	_, err := n.Record(ledger.Command{Rest: &ledger.Rest{Placement: id, Node: n.Cfg.ID, Container: p.Container, Restart: p.Restart}})
	return err
}

// call is what this node knows of a called container beyond the ledger. With it, a job that has ended does
// not run twice.
type call struct {
	at      time.Time // the placement's Woke
	before  string    // when the container was last started before the call: see engine.Fixed
	started bool
}

// callOf returns what is known of the placement's latest call.
func (n *Runners) callOf(p *ledger.Placement) call {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if c := n.calls[p.ID]; c.at.Equal(p.Woke) {
		return c
	}
	return call{}
}

// noteCall remembers when a called container was last started, before this node or a client starts it.
func (n *Runners) noteCall(p *ledger.Placement, has *engine.Fixed) {
	if n.wasStartedEarlier(p, has) {
		return
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if p.Called() && p.Turn.Stays && !n.calls[p.ID].at.Equal(p.Woke) {
		n.calls[p.ID] = call{at: p.Woke, before: has.Started}
	}
}

// wasStartedEarlier reports whether an earlier life of the agent has started a called container. It compares this
// host's clock with the leader's only if the ledger may have missed a run: it has the end of every run of a job.
func (n *Runners) wasStartedEarlier(p *ledger.Placement, has *engine.Fixed) bool {
	switch {
	case p.WasResumed() && p.Migrated.End != nil && !has.Running && has.Finished.Equal(p.Migrated.End.At):
		return false
	case p.End == nil:
	case !has.Running && has.Finished.Equal(p.End.At):
		return false
	case p.Job != nil:
		return true
	}
	at, _ := time.Parse(time.RFC3339Nano, has.Started)
	return at.After(p.Woke) && p.Woke.Before(n.born)
}

// hasUnconfirmed reports whether this host has a container of the placement that is not confirmed yet.
func (n *Runners) hasUnconfirmed(p *ledger.Placement) bool {
	list, err := n.Cfg.Engine.ContainersOf(n.Life, p.ID)
	return err == nil && slices.ContainsFunc(list, func(c engine.Container) bool { return c.Name == p.Name })
}

// notStarted frees the place of a called container after a failed start, unless it runs or may still
// start: then the next look tries again.
func (n *Runners) notStarted(p *ledger.Placement, why error) error {
	if now := n.Placement(p.ID); now != nil {
		if p.Gang() != nil && (now.Rests() || !now.Woke.Equal(p.Woke)) {
			return why // the failure belongs to a round that has been called off
		}
		p = now // it may have been made anew
	}
	c, lost := n.container(p.Container)
	if engine.IsUnanswered(why) || lost != nil && ledger.RefusalIn(lost) == nil || lost == nil && c.Running {
		return why
	}
	if lost != nil && (p.Job != nil || engine.IsNotFound(why)) {
		n.Kick() // finds out whether it is gone, or the engine has started without its data
		return why
	}
	refusal := ledger.RefusalIn(why)
	// Neither is the container's fault: see checkUnused. A host that did not give the GPUs has closed them by
	// now, or gives them in another way.
	again := refusal != nil && refusal.Code == ledger.Busy || lost == nil && n.Creator.LacksSupply(p) || errors.Is(why, errUnfurnished)
	if again {
		clock.Sleep(n.Life, host.RetryEvery) // it may be called to the same place at once
	}
	again = again || n.Creator.TryStarts(n.Life) // nor is a host that starts nothing, which is closed by now
	defer n.Kick()                               // adopts the container that uses its cards, and takes its own restart policy
	return n.sendBack(p, why, again)
}

// start makes the container ready, gives its client a moment to connect, and starts it.
func (n *Runners) start(p *ledger.Placement) error {
	if taken := n.Ports.BusyPorts(p); taken != "" {
		if c, err := n.container(p.Container); err != nil || !c.Running {
			return fmt.Errorf("port %s of host %s is in use by a process of the host", taken, n.Cfg.Name)
		}
	}
	id, done, err := n.Ready(n.Life, p.Container)
	if err != nil {
		return err
	}
	if p.Restart != "" { // under the lock: until then, its last rest may still take the policy
		err = n.setRestart(id, p.Restart)
	}
	if done(); err != nil {
		return err
	}
	has, err := n.Cfg.Engine.Fixed(n.Life, id)
	if err != nil || has.Started != "" && has.Started != n.callOf(p).before { // by a client, or in an earlier life of the agent
		return err
	}
	if has.AutoRemove && n.Creator.TryStarts(n.Life) { // after a failed start there would be nothing to stand in line again
		return errors.New(n.Creator.ClosedForStarts())
	}
	if n.awaitClient(p, has.Attended) {
		if now, err := n.Cfg.Engine.Fixed(n.Life, id); err != nil || now.Started != has.Started { // by its client
			return err
		}
	}
	if now := n.Placement(p.ID); now != nil && now.Stopped {
		return errStopped
	}
	err = n.Cfg.Start(n.Life, id)
	if err == nil {
		return nil
	}
	if now, unknown := n.Cfg.Engine.Fixed(n.Life, id); unknown == nil && now.Started != has.Started {
		return nil // it has run all the same
	}
	return err
}

// awaitClient gives a client that may want to see the whole output a moment to attach, and reports whether it did.
// A client attaches before it sends its start.
func (n *Runners) awaitClient(p *ledger.Placement, attended bool) bool {
	// "start --attach" leaves no sign in the container.
	if !attended && !p.Turn.Stays || p.Job != nil && p.Start != ledger.StartDue {
		return false
	}
	ctx, cancel := context.WithTimeout(n.Life, attendedFor)
	defer cancel()
	for ctx.Err() == nil {
		changed := n.Cfg.Changed()
		if now := n.Placement(p.ID); now == nil || now.Start == ledger.StartArrived || now.Stopped {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return true
}

// sendBack takes the place from a container that could not be started. Again says that it stands in line
// as before.
func (n *Runners) sendBack(p *ledger.Placement, why error, again bool) error {
	now := n.Placement(p.ID)
	if n.isRoundOver(p, now) {
		return why
	}
	n.Log.Warn("container from the line not started", "container", p.Name, "again", again, "err", why)
	rest := &ledger.Rest{Placement: p.ID, Why: why.Error(), Quit: true} // it is back on its former host
	if now != nil && now.Node == n.Cfg.ID && !now.Rests() {
		rest = &ledger.Rest{Placement: p.ID, Node: n.Cfg.ID, Container: now.Container, Restart: p.Restart, Why: why.Error(), Again: again}
		if p.Gang() != nil {
			rest.Woke = p.Woke
		}
	} else if again || now == nil && (p.Turn == nil || p.Turn.Freed.IsZero()) { // those that made way return also if --rm has removed it
		return why
	}
	if _, err := n.Record(ledger.Command{Rest: rest}); err != nil {
		n.Log.Warn("its place is not free yet", "container", p.Name, "err", err)
	}
	return why
}

// StartMissed starts a container if its engine tried that in vain while its alias was missing. That happens
// to a container with a restart policy after a reboot, and while NVIDIA's specification has a fault.
func (n *Runners) StartMissed(c *engine.Container) {
	p := n.PlacementOf(c.ID)
	if c.Restart == "" && (p == nil || p.Restart == "") || p != nil && n.Cards.SupplyOf(p.Place().GPUs).Withheld != "" {
		return
	}
	has, err := n.Cfg.Engine.Fixed(n.Life, c.ID)
	if err == nil && strings.Contains(has.Failure, cdi.Prefix+c.Alias) && n.claimMissed(c.ID) {
		err = n.Cfg.Start(n.Life, c.ID)
	}
	if err != nil {
		n.Log.Warn("container with a restart policy not started", "container", c.Name, "err", err)
	}
}

// claimMissed reports whether StartMissed may try a container now. A start that is refused causes a
// reconciliation, which would try it again at once.
func (n *Runners) claimMissed(container string) bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	maps.DeleteFunc(n.missed, func(_ string, at time.Time) bool { return time.Since(at) >= host.ReconcileEvery })
	_, tried := n.missed[container]
	if !tried {
		n.missed[container] = time.Now()
	}
	return !tried
}
