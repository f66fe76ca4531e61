package replicator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/image"
	"ddocker/node/host"
	"ddocker/protocol"
)

const (
	// lookEvery is the longest time between two looks at all copies.
	lookEvery = 5 * time.Second
	// A look at datasets is followed by lookPause, and lookPauseEach for each version. That bounds the cost in a busy cluster.
	lookPause     = 50 * time.Millisecond
	lookPauseEach = 100 * time.Microsecond
)

// Replicator keeps enough copies of images and datasets.
type Replicator struct {
	*host.Host
	named <-chan struct{}

	mu       sync.Mutex // guards attempts; it is taken before the ledger's lock
	attempts attempts
}

// New returns the Replicator of a host. Named has an entry when an image of the host has got a name.
func New(h *host.Host, named <-chan struct{}) *Replicator {
	return &Replicator{Host: h, named: named, attempts: newAttempts()}
}

// Run asks for copies until ctx ends, and returns when its requests have ended.
func (n *Replicator) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	ended := make(chan struct{}, 1)

	var tick <-chan time.Time
	for withImages := true; ctx.Err() == nil; {
		changed := n.Cfg.Changed()
		if withImages {
			tick = time.After(clock.Until(lookEvery))
		}

		for _, r := range n.beginDue(withImages) {
			running.Go(func() {
				n.end(ctx, r, n.ask(ctx, r))
				select {
				case ended <- struct{}{}:
				default:
				}
			})
		}

		if versions := len(ledger.See(n.Cfg.Log, (*ledger.Ledger).DatasetRecords)); versions > 0 {
			clock.Sleep(ctx, lookPause+time.Duration(versions)*lookPauseEach)
		}

		withImages = true
		select {
		case <-changed:
			withImages = false // there may be thousands, and each container changes the ledger
		case <-tick:
		case <-n.named:
		case <-ended:
		case <-ctx.Done():
		}
	}
}

// view calls a function that may use the attempts.
func (n *Replicator) view(look func(copyplan.Hosts)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Cfg.Log.View(func(l *ledger.Ledger) { look(n.CopyHosts(l)) })
}

func (n *Replicator) beginDue(withImages bool) (begun []request) {
	n.view(func(hosts copyplan.Hosts) {
		plans := hosts.DueDatasets(n.Cfg.ID)
		if withImages {
			plans = append(plans, hosts.DueImages(n.Cfg.ID)...)
			n.attempts.forgetOld(hosts.Now)
		}
		begun = n.attempts.begin(hosts, plans)
	})
	return begun
}

// ask returns when this replica of the ledger shows the copy. It gives up when the target closes: a hung engine would never answer.
func (n *Replicator) ask(ctx context.Context, r request) (err error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)

	watching.Go(func() {
		for clock.Sleep(ctx, host.SampleEvery) {
			if err := n.checkOpen(r.target); err != nil {
				giveUp(err)
			}
		}
	})

	if !r.isImage() {
		err = n.Cfg.BringDataset(ctx, r.target, r.ID, r.purpose)
	} else if err = n.Cfg.Peers.Bring(ctx, r.target, r.ID, r.Name, r.purpose); err == nil {
		err = n.Cfg.Log.Read(ctx)
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// checkOpen returns why a host takes no copies now, or nil.
func (n *Replicator) checkOpen(node string) error {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) error {
		if n.CopyHosts(l).IsOpen(node) {
			return nil
		}
		if m := l.Node(node); m != nil && m.Unschedulable() != "" {
			return fmt.Errorf("host %s is %s", m.Name, m.Unschedulable())
		}
		return fmt.Errorf(`host %s does not answer: see "ddocker nodes"`, l.NodeName(node))
	})
}

func (n *Replicator) end(ctx context.Context, r request, err error) {
	full, isFull := errors.AsType[*image.NoSpaceError](err)
	isRemoved := false
	n.view(func(hosts copyplan.Hosts) {
		isRemoved = !r.isImage() && hosts.Ledger.Dataset(r.ID) == nil
		n.attempts.end(r, err, hosts.Now)
		if isFull {
			n.noteNoSpace(hosts, r, full.Shortage)
		}
	})

	// A lack of space may last for weeks, and doctor reports it.
	isExpected := isFull || errors.Is(err, dataset.ErrNoSpace) || isRemoved || ctx.Err() != nil
	if err != nil && !isExpected {
		n.Log.Warn("image or dataset not copied to another host yet", "name", r.Name, "id", ledger.Short(r.ID), "node", r.target, "err", err)
	}
}

// noteNoSpace records that a target has no room for an image, and so for no larger image with that purpose.
func (n *Replicator) noteNoSpace(hosts copyplan.Hosts, refused request, shortage protocol.DiskShortage) {
	n.attempts.noteNoSpace(refused, hosts.Now)
	if shortage != protocol.ShortOfSpace { // a larger image may have fewer files
		return
	}

	size := hosts.Ledger.Missing(refused.ID)(refused.target)
	for _, p := range hosts.DueImages(n.Cfg.ID) {
		r := newRequest(p, refused.target)
		// A drain waits until the target itself has refused the image.
		isAwaited := p.Kind == copyplan.UsedImage && p.IsStranded()
		if !isAwaited && r.purpose == refused.purpose && hosts.Ledger.Missing(p.ID)(r.target) >= size {
			n.attempts.noteNoSpace(r, hosts.Now)
		}
	}
}

// ListUncopied returns the names of the images for whose copies this host asks, and for which no other host has room. The keys are
// [disk.ForReplica] and [disk.ForUnused].
func (n *Replicator) ListUncopied() map[disk.Purpose][]string {
	names := map[disk.Purpose][]string{}
	n.view(func(hosts copyplan.Hosts) {
		for _, p := range hosts.DueImages(n.Cfg.ID) {
			key := disk.ForReplica
			if p.Kind == copyplan.UnusedImage {
				key = disk.ForUnused
			}
			if n.attempts.lacksSpace(hosts, p) {
				names[key] = append(names[key], p.Name)
			}
		}
	})
	return names
}
