package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/node/queue"
)

// Containers that wait in line are called by the leader and started by their holders.

const (
	// LineEvery is how often the line is looked at while the ledger does not change.
	LineEvery = time.Second
	// linePause is the shortest time between two looks.
	linePause = 10 * time.Millisecond
	// attendedFor is how long a called container waits for a client that wants to see its whole output.
	attendedFor = 3 * time.Second
)

func (n *Node) lineLoop(ctx context.Context) {
	var left []string
	var hadLine bool
	for ctx.Err() == nil {
		changed := n.Cfg.Changed()
		hasLine := ledger.See(n.Cfg.Log, (*ledger.Ledger).HasLine)
		if hasLine && !hadLine {
			for container := range n.recentDeaths() {
				n.restSoon(container)
			}
		}
		hadLine = hasLine
		n.startAllCalled()
		n.watchGangs()
		n.watchPreemptions()
		n.watchMigrations()
		n.watchBackups()
		if n.Cfg.Leads != nil && n.Cfg.Leads() {
			if hasLine && !n.callNext(ctx) {
				changed = nil // a refusal is an entry of the log, too, and may come again
			}
			n.leadPreemptions()
		}
		tick := time.NewTimer(clock.Until(LineEvery))
		select {
		case <-changed:
			clock.Sleep(ctx, linePause)
		case <-tick.C:
			before := left
			left = ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []string { return l.LeftBehind(n.Cfg.ID) })
			if len(left) > 0 && !slices.Equal(left, before) {
				n.Kick() // removes them
			}
		case <-ctx.Done():
		}
		tick.Stop()
	}
}

// startAllCalled starts the called containers of this host in the background.
func (n *Node) startAllCalled() {
	for _, p := range n.called() {
		n.inBackground("start "+p.ID, func() error { return n.startCalled(p.ID) })
	}
}

// inBackground runs do unless it is under way. After an error the next try waits.
func (n *Node) inBackground(key string, do func() error) {
	background, cancel := context.WithCancel(n.Life)
	cancel() // Share then returns at once, and a slow call delays no other
	n.Share(background, n.Creating, key, func() (int, []byte, error) {
		err := do()
		if err != nil {
			clock.Tick(n.Life, LineEvery)
		}
		return 0, nil, err
	}, nil)
}

// called returns the containers of this host that have their place and must be started. It forgets
// the calls of all others.
func (n *Node) called() (list []*ledger.Placement) {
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

// callNext proposes what the leader has decided about the line, and reports whether the ledger has accepted it all.
func (n *Node) callNext(ctx context.Context) (accepted bool) {
	facts := n.facts()
	accepted = true
	for _, c := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Command { return queue.Plan(l, time.Now(), facts) }) {
		soon, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
		_, _, err := n.Cfg.Log.Propose(soon, c)
		cancel()
		if err != nil {
			n.Log.Debug("the line has changed meanwhile", "err", err)
			accepted = false
		}
	}
	return accepted
}

// startCalled starts a container that was called from the line. If that fails, it leaves the line with
// the reason, or stands in line again if another try may succeed.
func (n *Node) startCalled(id string) error {
	n.Cfg.Crash.At(crash.TurnCalled)
	if err := n.catchUp(); err != nil {
		return err
	}
	p := n.placement(id)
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
			return n.sendBack(p, err, !isHopeless(err) || n.tryStarts(n.Life))
		}
		if p = n.placement(id); !p.IsMade() {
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
func (n *Node) begin(p *ledger.Placement) error {
	n.Cfg.Crash.At(crash.TurnStarted)
	_, err := n.record(ledger.Command{Begin: &ledger.Begin{Placement: p.ID, Node: n.Cfg.ID}})
	if p = n.placement(p.ID); p != nil {
		n.restSoon(p.Container) // it may have ended already
		n.lookForEnded()
	}
	return err
}

// placement returns the placement with this ID as it is now, or nil.
func (n *Node) placement(id string) *ledger.Placement {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(id) })
}

// errStopped means that a user has stopped a called container before it was started.
var errStopped = errors.New("the container was stopped")

// freeStopped takes the place from such a container.
func (n *Node) freeStopped(id string) error {
	p := n.placement(id)
	if !p.Called() {
		return nil
	}
	defer n.Kick() // takes its restart policy
	_, err := n.record(ledger.Command{Rest: &ledger.Rest{Placement: id, Node: n.Cfg.ID, Container: p.Container, Restart: p.Restart}})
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
func (n *Node) callOf(p *ledger.Placement) call {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if c := n.calls[p.ID]; c.at.Equal(p.Woke) {
		return c
	}
	return call{}
}

// noteCall remembers when a called container was last started, before this node or a client starts it.
func (n *Node) noteCall(p *ledger.Placement, has *engine.Fixed) {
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
func (n *Node) wasStartedEarlier(p *ledger.Placement, has *engine.Fixed) bool {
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
func (n *Node) hasUnconfirmed(p *ledger.Placement) bool {
	list, err := n.Cfg.Engine.ContainersOf(n.Life, p.ID)
	return err == nil && slices.ContainsFunc(list, func(c engine.Container) bool { return c.Name == p.Name })
}

// notStarted frees the place of a called container after a failed start, unless it runs or may still
// start: then the next look tries again.
func (n *Node) notStarted(p *ledger.Placement, why error) error {
	if now := n.placement(p.ID); now != nil {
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
	again := refusal != nil && refusal.Code == ledger.Busy || lost == nil && n.lacksSupply(p) || errors.Is(why, errUnfurnished)
	if again {
		clock.Sleep(n.Life, host.RetryEvery) // it may be called to the same place at once
	}
	again = again || n.tryStarts(n.Life) // nor is a host that starts nothing, which is closed by now
	defer n.Kick()                       // adopts the container that uses its cards, and takes its own restart policy
	return n.sendBack(p, why, again)
}

// start makes the container ready, gives its client a moment to connect, and starts it.
func (n *Node) start(p *ledger.Placement) error {
	if taken := n.busyPorts(p); taken != "" {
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
	if has.AutoRemove && n.tryStarts(n.Life) { // after a failed start there would be nothing to stand in line again
		return errors.New(n.closedForStarts())
	}
	if n.awaitClient(p, has.Attended) {
		if now, err := n.Cfg.Engine.Fixed(n.Life, id); err != nil || now.Started != has.Started { // by its client
			return err
		}
	}
	if now := n.placement(p.ID); now != nil && now.Stopped {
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
func (n *Node) awaitClient(p *ledger.Placement, attended bool) bool {
	// "start --attach" leaves no sign in the container.
	if !attended && !p.Turn.Stays || p.Job != nil && p.Start != ledger.StartDue {
		return false
	}
	ctx, cancel := context.WithTimeout(n.Life, attendedFor)
	defer cancel()
	for ctx.Err() == nil {
		changed := n.Cfg.Changed()
		if now := n.placement(p.ID); now == nil || now.Start == ledger.StartArrived || now.Stopped {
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
func (n *Node) sendBack(p *ledger.Placement, why error, again bool) error {
	now := n.placement(p.ID)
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
	if _, err := n.record(ledger.Command{Rest: rest}); err != nil {
		n.Log.Warn("its place is not free yet", "container", p.Name, "err", err)
	}
	return why
}
