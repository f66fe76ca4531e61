package node

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/backups"
	"ddocker/node/create"
	"ddocker/node/datasets"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/networks"
	"ddocker/node/objects"
	"ddocker/node/ports"
	"ddocker/node/queue"
	"ddocker/node/replicator"
	"ddocker/node/runner"
	"ddocker/node/volumes"
)

// Node is the part of an agent that works on its own machine.
type Node struct {
	*host.Host
	*objects.Objects
	*ports.Ports
	*create.Creator
	*backups.Backups
	*volumes.Volumes
	*queue.Leader
	*runner.Runners
	GPUs     *gpus.Inventory
	Images   *images.Images
	Datasets *datasets.Datasets
	Networks *networks.Networks

	Replicator *replicator.Replicator

	// registered is when [Node.Register] last made the ledger's entry of this machine agree with it.
	// Like the next two fields, it belongs to the loop that reconciles.
	registered time.Time
	// kept has the IDs of containers that should have been removed here, but that had been used.
	kept map[string]bool
	// names has the names of placements in the ledger, by placement ID.
	names map[string]ledgerName
}

// New returns a Node that does nothing in the background until [Node.Run] is called.
func New(cfg host.Config) *Node {
	h := host.New(cfg)
	n := &Node{Host: h, GPUs: gpus.New(h), Images: images.New(h), Datasets: datasets.New(h), Networks: networks.New(h), Ports: ports.New(h), kept: map[string]bool{}}
	n.Objects = objects.New(h, n.Networks)
	n.Creator = create.New(n.GPUs, n.Images, n.Datasets, n.Objects, n.Ports)
	n.Backups = backups.New(h, n.Images, n.Datasets, n.Objects)
	n.Volumes = volumes.New(h, n.Objects)
	n.Leader = &queue.Leader{Host: h, Images: n.Images}
	n.Replicator = replicator.New(h, n.Images.Named)
	n.Runners = runner.New(n.Creator)
	cfg.Room.EvictFrom(images.Spares{Images: n.Images}, datasets.Spares{Datasets: n.Datasets})
	return n
}

// cleanupWithin is how long after the signal to stop the image of GPU trials may still be removed.
const cleanupWithin = 4 * time.Second

// Run does the node's background work until ctx ends, and returns when everything that it started
// has ended. Containers keep running. Until mayWork has returned true, the node only carries their traffic.
func (n *Node) Run(ctx context.Context, mayWork func(context.Context) bool) {
	defer n.Stop()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { n.Ports.RelayLoop(ctx) })
	running.Go(func() { n.Networks.Run(ctx) })
	running.Go(func() { n.Networks.Isolate(ctx) })
	if !mayWork(ctx) {
		n.Stop()
		return
	}

	running.Go(func() { n.watch(ctx) })
	running.Go(func() { n.reportLoad(ctx) })
	running.Go(func() { n.RelieveDisks(ctx) })
	running.Go(func() { n.WatchDisks(ctx) })
	running.Go(func() { n.WatchSilence(ctx) })
	running.Go(func() { n.GPUs.Run(ctx) })
	running.Go(func() { n.Runners.WatchShares(ctx) })
	running.Go(func() { queue.ReportBlockers(ctx, n.Host) })
	running.Go(func() { n.Runners.ArchiveLoop(ctx) })
	running.Go(func() { n.reconcileLoop(ctx) })
	running.Go(func() { n.Creator.StartsLoop(ctx) })
	running.Go(func() { n.followLedger(ctx) })
	running.Go(func() { n.Images.ExpireCodeLoop(ctx) })
	running.Go(func() { n.Replicator.Run(ctx) })
	running.Go(func() { n.Datasets.Run(ctx) })
	running.Go(func() { n.Volumes.EndLoans(ctx) })
	running.Go(func() { n.GPUs.SweepTrials(ctx) })
	<-ctx.Done()

	// The time counts from now, so that a slow engine is not awaited twice. The next agent adopts an image that stays.
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupWithin)
	defer cancel()

	n.Mu.Lock()
	n.Stop() // under the lock that [host.Host.Go] and [host.Host.Share] take, so that no call starts after this
	n.Mu.Unlock()
	n.Calls.Wait()
	n.Cfg.Engine.RemoveTrialImage(cleanup)
}

// watch reconciles after events of the engine that the ledger may not know of: changes made outside
// the cluster, and every removal.
func (n *Node) watch(ctx context.Context) {
	for ctx.Err() == nil {
		n.Images.SetWatched(true)
		n.Kick()
		n.Networks.NoticeGap()
		n.Runners.WakeWaiting()
		if n.Cfg.Watching != nil {
			n.Cfg.Watching()
		}
		err := n.Cfg.Engine.Watch(ctx, func(e engine.Event) {
			if e.Kind == "image" {
				n.Images.NoteEvent(e.Action)
			}
			if n.Cfg.Event != nil {
				n.Cfg.Event(e)
			}
			if !e.OfTrial && n.foreign(e) {
				n.Kick()
			}
			n.Runners.NoteEvent(e)
			n.Networks.Notice(e)
			switch {
			case e.Kind != "container":
			case e.Action == "destroy":
				n.Creator.ForgetDevices(e.ID)
				n.Runners.NoteDestroyed(e.ID)
			case e.Action == "start":
				n.Creator.ForgetDevices(e.ID)
				if n.Cfg.Started != nil {
					n.Go(func() { n.Cfg.Started(n.Life, e.ID) })
				}
			}
		})
		n.Images.SetWatched(false)
		n.WatchID.Store(new(rand.Text()))
		if ctx.Err() == nil {
			n.Log.Debug("engine events ended", "err", err)
			n.GPUs.RepeatTrial()
		}
		if !clock.Sleep(ctx, host.RetryEvery) {
			return
		}
		n.GPUs.RepeatTrial() // the last one may have met the engine as it ended, and a second restart has no event
	}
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

// queuePause is the shortest time between two looks at the ledger.
const queuePause = 10 * time.Millisecond

// followLedger tells the parts of the node of each change of the ledger, until ctx ends.
func (n *Node) followLedger(ctx context.Context) {
	var left []string
	for ctx.Err() == nil {
		changed, verdicts := n.Cfg.Changed(), n.Cfg.Machines.Changed()
		hasQueue := ledger.See(n.Cfg.Log, (*ledger.Ledger).HasQueue)
		n.Volumes.FollowTransfers()
		n.Runners.FollowLedger()
		n.Backups.WatchBackups()
		if n.Cfg.Leads != nil && n.Cfg.Leads() {
			if hasQueue && !n.Leader.DispatchNext(ctx) {
				changed = nil // a refusal is an entry of the log, too, and may come again
			}
			n.Leader.LeadPreemptions()
		}
		tick := time.NewTimer(clock.Until(host.LookEvery))
		select {
		case <-changed:
			clock.Sleep(ctx, queuePause)
		case <-verdicts: // a failover may be due
			clock.Sleep(ctx, queuePause)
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
