package runner

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/internal/clock"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// The holder of a container that fails over tells the ledger whether it runs. The standby proposes the failover when the
// holder's machine has been silent for the delay. The rest is a restore and a start from the queue.

const (
	// electionTakes is how long this host may be without a leader, as when that was the dead host, and still count the time.
	electionTakes = 5 * time.Second
	// retryFailover is the pause after a failover for which this host could not create the container.
	retryFailover = 20 * time.Second
	// announceFor allows for clocks that differ.
	announceFor = 5 * time.Second
	// connectionEvery is how often a standby looks after its connection at most.
	connectionEvery = time.Second / 2
)

// Takeover is a failover that the log would accept from this host, of a container whose machine is silent.
type Takeover struct {
	ledger.RestoreContainer
	// Holder is empty if that host has been removed.
	Holder string
	// In is the rest of the delay.
	In time.Duration
	// Volumes are those that get their files from the copy.
	Volumes []ledger.MountedVolume
}

// stateReport returns what the look shows of a container that fails over.
func (l *Look) stateReport() ledger.StateReport {
	seen, c := l.Placement.Seen, l.Container
	// The cluster changes a container that does not run, and changes it back before a start.
	if seen.Runs, seen.Paused = c.Running, c.Paused; c.Running || c.Started != "" && seen.Setup == "" {
		seen.Setup = c.Setup
	}
	return seen
}

func (n *Runners) reportState(l *Look) error {
	p := l.Placement
	report := &ledger.ReportState{Placement: p.ID, Node: n.Cfg.ID, Container: p.Container, StateReport: l.stateReport(), Interrupted: l.Interrupted}
	return n.proposeBriefly(ledger.Command{ReportState: report})
}

// preventFailover records a stop before the removal of a container that fails over. A host that is cut off must not acknowledge
// the removal, because the standby starts the container again, or has done so.
func (n *Runners) preventFailover(container string, force bool) error {
	p := n.PlacementOf(container)
	if !p.FailsOver() || p.Rests() || p.Stopped {
		return nil
	}
	if has, err := n.Cfg.Engine.Details(n.Life, container); err == nil && has.Running && !force {
		return nil // the engine refuses the removal
	}
	err := n.proposeBriefly(ledger.Command{Stop: &ledger.Stop{Placement: p.ID, Run: p.Run}})
	if err == nil {
		return n.checkUnmoved(container)
	}
	if ledger.RefusalIn(err) != nil {
		return err
	}
	return fmt.Errorf("container %s was not removed, because its standby host may start it again, so repeat this later or on another host: %w", p.Name, err)
}

// mayFailOverHere reports whether this host has a copy of a placement, which may be nil, that should run, and whose
// machine is silent or removed.
func (n *Runners) mayFailOverHere(l *ledger.Ledger, p *ledger.Placement) bool {
	if !p.FailsOver() || p.Copying() == nil || p.Node == n.Cfg.ID {
		return false
	}
	isHere := func(c *ledger.Copy) bool { return c != nil && c.Node == n.Cfg.ID }
	if b := p.Copying(); !isHere(b.Copy) && !isHere(b.LastConsistent) {
		return false
	}
	isDead := l.Node(p.Node) == nil || n.Cfg.Machines.Of(p.Node).State == silence.Silent
	return isDead && l.BlockerOfState(p) == ledger.FailoverBlockerNone
}

// findTakeover returns the failover of a placement that this host should propose, now or later, or nil.
func (n *Runners) findTakeover(placement string) (t *Takeover) {
	var p *ledger.Placement
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if p = l.PlacementOrLost(placement); !n.mayFailOverHere(l, p) {
			return
		}
		is := l.ProtectionOf(p, time.Now())
		isAway := func(node string) bool { return node != n.Cfg.ID && !n.Cfg.Peers.Alive(node) }
		if is.Blocker == ledger.FailoverBlockerNone && is.Standby == n.Cfg.ID && !slices.ContainsFunc(is.Needs, isAway) {
			t = &Takeover{RestoreContainer: ledger.RestoreContainer{Placement: p.ID, Copy: is.Copy.Index, Standby: n.Cfg.ID, Run: p.Run}, Volumes: is.Volumes}
			if l.Node(p.Node) != nil {
				t.Holder = p.Node
			}
		}
	})
	if t == nil {
		return nil
	}
	if t.Holder != "" { // otherwise an administrator has said that the machine is dead
		verdict := n.Cfg.Machines.Of(t.Holder)
		if !verdict.Gone { // other hosts reach it
			return nil
		}
		n.mu.Lock()
		t.In = p.Failover - min(verdict.For, time.Since(n.connectedSince))
		n.mu.Unlock()
	}
	if last := p.LastFailover(); last.Why != "" {
		t.In = max(t.In, min(time.Until(last.At.Add(retryFailover)), retryFailover)) // the leader's clock may be ahead
	}
	return t
}

// watchStandbys wakes the runners of the containers that this host may have to take over, and looks after its own connection
// meanwhile.
func (n *Runners) watchStandbys() {
	var silent []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.CopiedTo(n.Cfg.ID) {
			if n.mayFailOverHere(l, p) {
				silent = append(silent, p.ID)
			}
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(silent) == 0 {
		n.isolatedSince = time.Time{}
		return
	}
	for _, id := range silent {
		n.wake(n.find(id))
	}
	if time.Since(n.connectionAsked) >= connectionEvery {
		n.connectionAsked = time.Now()
		n.InBackground("check connection", n.checkConnected)
	}
}

// checkConnected returns an error unless this host reaches a leader and at least half of the machines. Otherwise the fault may
// be a switch, whose ports come back one by one. So when that has lasted longer than an election, all delays begin again.
func (n *Runners) checkConnected() error {
	began := time.Now()
	err := n.ReadLedger()
	nodes, silent := ledger.See(n.Cfg.Log, (*ledger.Ledger).Nodes), 0
	for _, node := range nodes {
		if n.Cfg.Machines.Of(node.Node).State == silence.Silent {
			silent++
		}
	}
	if 2*silent > len(nodes) {
		err = errors.Join(err, fmt.Errorf("%d of %d hosts are unreachable", silent, len(nodes)))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isolatedSince.IsZero() {
		n.isolatedSince = began
	}
	if time.Since(n.isolatedSince) > electionTakes {
		n.connectedSince = time.Now()
	}
	if err == nil {
		n.isolatedSince = time.Time{}
	}
	return err
}

// failOver proposes a failover, unless the machine answers a last probe. That runs during the end of the delay.
func (n *Runners) failOver(t *Takeover) error {
	if err := n.checkConnected(); err != nil {
		return err
	}
	if certain, err := n.Objects.CheckNoNamesakes(t.Volumes); err != nil || !certain { // the copy would overwrite such a volume
		return errors.Join(err, errors.New("this host may have another volume with the name of one in the backup"))
	}

	hosts := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) ledger.RestoreHosts {
		return l.ListRestoreHosts(t.RestoreContainer, n.Cfg.Peers.Alive, time.Now())
	})
	order := t.RestoreContainer
	order.To = hosts.Choose(func(node string) bool {
		return n.Cfg.Files.CheckSpaceOn(n.Life, node, files.Size{Volumes: hosts.Bytes, IsLocal: node == hosts.Source}) == nil
	})

	if t.Holder != "" && n.Cfg.Machines.Probe(n.Life, t.Holder).State != silence.Silent {
		return nil
	}
	if !n.awaitEndOfDelay(t) {
		return nil
	}
	if err := n.proposeBriefly(ledger.Command{RestoreContainer: &order}); err != nil { // a late proposal would rest on an old probe
		return err
	}
	if p := n.Placement(t.Placement); p != nil {
		n.Log.Warn("container fails over", "container", p.Name, "to", p.LastFailover().To, "from", p.LastFailover().From)
		if n.Cfg.FailedOver != nil {
			n.Cfg.FailedOver(p)
		}
	}
	return nil
}

// awaitEndOfDelay reports whether a failover is still due when its delay is over. On a busy host the silence that counts grows a
// little slower than the clock, and that must not cost another probe.
func (n *Runners) awaitEndOfDelay(t *Takeover) bool {
	for {
		now := n.findTakeover(t.Placement)
		switch {
		case now == nil, !reflect.DeepEqual(now.RestoreContainer, t.RestoreContainer), now.In > silence.ProbeTakes:
			return false
		case now.In <= 0:
			return true
		case !clock.Sleep(n.Life, now.In+10*time.Millisecond):
			return false
		}
	}
}

// announceSuccessors makes neighbours learn the addresses of this host's containers again while the host of an old container
// with the same addresses is back, and just after that has been stopped.
func (n *Runners) announceSuccessors() {
	if time.Since(n.announced) < host.LookEvery {
		return
	}
	n.announced = time.Now()
	var successors []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, d := range l.Displaced() {
			p := l.Placement(d.Placement)
			if p == nil || p.Node != n.Cfg.ID || len(p.Endpoints) == 0 {
				continue
			}
			if d.Holds != nil && n.Cfg.Peers.Alive(d.Node) || time.Since(d.Retired).Abs() < announceFor {
				successors = append(successors, p.Container)
			}
		}
	})
	for _, id := range successors {
		n.Go(func() { n.Networks.Announce(n.Life, id) })
	}
}
