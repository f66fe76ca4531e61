package node

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/cards"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/networks"
	"ddocker/sched"
)

// Node is the part of an agent that works on its own machine.
type Node struct {
	*host.Host
	Cards    *cards.Cards
	Images   *images.Images
	Networks *networks.Networks

	born time.Time // when this life of the agent began

	// pinning is held while containers are moved off pinned cores, furnishing while networks and
	// volumes of the cluster are created or removed.
	pinning, furnishing host.Mutex
	// nameless is guarded by furnishing.
	nameless nameless

	// inventoried says that this life of the agent has compared the ledger with an inventory of the engine, and
	// has seen no reason since to do it again. WatchID changes when the engine's events are interrupted.
	inventoried atomic.Bool
	watchID     atomic.Pointer[string]

	// registered is when [Node.Register] last made the ledger's entry of this machine agree with it.
	// Like the next five fields, it belongs to the loop that reconciles.
	registered time.Time
	// limitMismatches has the placements that hold more than their containers may use,
	// networkMismatches those that name other networks than their containers are on. Keys are the
	// placements' IDs.
	limitMismatches, networkMismatches map[string]mismatch
	// kept has the IDs of containers that should have been removed here, but that had been used.
	kept map[string]bool
	// names has the names of placements in the ledger, by placement ID.
	names map[string]ledgerName
	// imagesListed is the engine's storage when its images were last listed: see settleLostImages.
	imagesListed ledger.Storage

	starts starts
	rounds rounds
	stages stages
	stops  stops

	migrations migrations
	backups    backups

	relaying  sync.Mutex // guards [Node.Forwarded]
	Forwarded ForwardedPorts
	// current says that this replica shows all that this host has asked for: see catchUp.
	current atomic.Bool
	ended   chan struct{} // has an entry when a container may have ended: see restLoop

	// [host.Host.Mu] guards the fields below.
	confirming *confirmations // the newest

	alone    map[string]*sched.Grant  // what containers got while the ledger had no leader, by placement: see wakeAlone
	died     map[string]time.Time     // see recentDeaths
	runs     map[string]lastRun       // by container
	missed   map[string]time.Time     // see claimMissed
	listed   map[string]string        // see settleDevices
	calls    map[string]call          // containers that were called from the line, by placement
	Creating map[string]*host.Call    // open creates by placement
	seen     map[string]sighting      // reservations without a container; nil before the first reconciliation
	givingUp map[string]bool          // placements that the last reconciliation releases, or tries to
	locked   map[string]chan struct{} // by container, closed when it is unlocked: see lockContainer
	lacks    engine.MissingLimits     // limits that this engine cannot enforce, as last reported
	refused  map[sched.Port]bool      // ports in the outgoing range that a container was granted while a process had them
	warned   sync.Map                 // what warnOfOutgoing has warned of; needs no lock
}

// New returns a Node that does nothing in the background until [Node.Run] is called.
func New(cfg host.Config) *Node {
	h := host.New(cfg)
	n := &Node{
		Host: h, Cards: cards.New(h), Images: images.New(h), Networks: networks.New(h), born: time.Now(), starts: starts{trying: make(host.Mutex, 1)},
		pinning: make(host.Mutex, 1), furnishing: make(host.Mutex, 1), ended: make(chan struct{}, 1), calls: map[string]call{}, alone: map[string]*sched.Grant{},
		Creating: map[string]*host.Call{}, refused: map[sched.Port]bool{}, locked: map[string]chan struct{}{}, kept: map[string]bool{},
		rounds: rounds{byJob: map[string]*round{}},
		died:   map[string]time.Time{}, runs: map[string]lastRun{}, missed: map[string]time.Time{}, listed: map[string]string{},
	}
	n.watchID.Store(new(rand.Text()))
	return n
}

// Run does the node's background work until ctx ends, and returns when everything that it started
// has ended. Containers keep running.
func (n *Node) Run(ctx context.Context) error {
	defer n.Stop()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { n.watch(ctx) })
	running.Go(func() { n.reportLoad(ctx) })
	running.Go(func() { n.Cards.Run(ctx) })
	running.Go(func() { n.reconcileLoop(ctx) })
	running.Go(func() { n.startsLoop(ctx) })
	running.Go(func() { n.restLoop(ctx) })
	running.Go(func() { n.lineLoop(ctx) })
	running.Go(func() { n.Images.CopyLoop(ctx) })
	running.Go(func() { n.Images.EvictLoop(ctx) })
	running.Go(func() { n.relayLoop(ctx) })
	running.Go(func() { n.Networks.Run(ctx) })
	n.Go(n.Cards.SweepTrials) // removes what a trial in an earlier life of the agent has left
	<-ctx.Done()
	n.Mu.Lock()
	n.Stop() // under the lock that [host.Host.Go] and [host.Host.Share] take, so that no call starts after this
	n.Mu.Unlock()
	n.Calls.Wait()
	return nil
}

// watch reconciles after events of the engine that the ledger may not know of: changes made outside
// the cluster, and every removal.
func (n *Node) watch(ctx context.Context) {
	for ctx.Err() == nil {
		n.Images.SetWatched(true)
		n.Kick()
		n.Networks.NoticeGap()
		if n.Cfg.Watching != nil {
			n.Cfg.Watching()
		}
		err := n.Cfg.Engine.Watch(ctx, func(e engine.Event) {
			if e.Kind == "image" {
				n.Images.Changed()
			}
			if n.Cfg.Event != nil {
				n.Cfg.Event(e)
			}
			if n.foreign(e) {
				n.Kick()
			}
			n.noteEvent(e)
			n.Networks.Notice(e)
			switch {
			case e.Kind != "container":
			case e.Action == "destroy":
				n.destroyed(e.ID)
			case e.Action == "die":
				n.watchGangs()
				n.restSoon(e.ID)
				n.lookForEnded()
			case e.Action == "create":
				n.lookForEnded()
			case e.Action == "start" && n.Cfg.Started != nil:
				n.Go(func() { n.Cfg.Started(n.Life, e.ID) })
			}
		})
		n.Images.SetWatched(false)
		n.watchID.Store(new(rand.Text()))
		if ctx.Err() == nil {
			n.Log.Debug("engine events ended", "err", err)
			n.Cards.RepeatTrial()
		}
		if !clock.Sleep(ctx, host.RetryEvery) {
			return
		}
		n.Cards.RepeatTrial() // the last one may have met the engine as it ended, and a second restart has no event
	}
}

// destroyed releases what a removed container held, so that its name is free at once. The removal
// may come from docker run --rm, or from a user of this host.
func (n *Node) destroyed(container string) {
	n.Go(func() {
		ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
		defer cancel()
		release := ledger.Release{Unasked: ledger.See(n.Cfg.Log, (*ledger.Ledger).KeepsLastCopies)}
		if err := n.releaseContainer(ctx, container, release); err != nil {
			n.Log.Debug("removed container not released yet", "container", container, "err", err)
		}
	})
}

// foreign reports whether the event may change what the ledger should know.
func (n *Node) foreign(e engine.Event) bool {
	if e.Kind != "container" {
		return e.Action != "connect" && e.Action != "disconnect" // each start and stop has those
	}
	switch e.Action {
	case "create", "start", "die", "destroy", "rename", "update", "stop", "kill":
	default:
		return false
	}
	ours := false
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		t, refusal := l.Resolve(n.Cfg.ID + "/" + e.Name)
		ours = refusal == nil && t.Placement != nil && (t.Container == "" || t.Container == e.ID)
		ours = ours && (e.Action != "start" || !t.Placement.Rests())
	})
	return !ours || e.Action == "destroy" || e.Action == "rename"
}
