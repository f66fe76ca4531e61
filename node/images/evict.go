package images

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/image"
	"ddocker/node/host"
)

const evictEvery = time.Minute

// EvictLoop removes copies while the disk is fuller than the cluster's settings allow. Copies are
// images that came from other hosts: for containers, as replicas, or because a user asked for them
// by a pull or by replicate. What this engine pulled from a registry, built, loaded or committed
// itself is not a copy. It also removes the images of submitted directories that are no longer used.
func (n *Images) EvictLoop(ctx context.Context) {
	var code CodeCache
	var wasFull bool
	evicted := time.Now()
	for clock.Sleep(ctx, host.LookEvery) {
		changed := n.Cfg.Changed()
		if err := n.ExpireCode(ctx, &code, time.Now()); err != nil && ctx.Err() == nil {
			n.Log.Warn("could not remove the image of a submitted directory", "err", err)
		}
		isFull := n.IsDiskFull()
		if isFull && !wasFull || time.Since(evicted) >= evictEvery {
			if err := n.EvictCopies(ctx); err != nil && ctx.Err() == nil {
				n.Log.Warn("could not remove copies of images", "err", err)
			}
			evicted = time.Now()
		}
		wasFull = isFull
		if code.isSettling {
			continue
		}
		select {
		case <-changed:
		case <-time.After(evictEvery - host.LookEvery - time.Since(evicted)):
		case <-ctx.Done():
		}
	}
}

// EvictCopies removes copies until the disk is empty enough, the least recently used first. The
// ledger allows it only for copies that no container here uses and that enough other hosts have.
func (n *Images) EvictCopies(ctx context.Context) error {
	if !n.Cfg.Room.IsCrowded(ctx) {
		return nil
	}
	awaited := ledger.See(n.Cfg.Log, n.listAwaited)
	copies := slices.DeleteFunc(n.Cfg.Images.Copies(), func(c image.Copy) bool { return awaited[c.ID] })
	slices.SortFunc(copies, func(a, b image.Copy) int { return a.Used.Compare(b.Used) })
	for _, c := range copies {
		if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.NeedsCopy(n.Cfg.ID, c.ID) }) {
			continue // a refusal would be an entry of the log
		}
		if err := n.evict(ctx, c.ID); err != nil {
			return err
		}
		if !n.Cfg.Room.IsCrowded(ctx) {
			return nil
		}
	}
	return nil
}

// listAwaited returns the IDs of the inputs of the queued containers that could run here. The leader would have them copied again.
func (n *Images) listAwaited(l *ledger.Ledger) map[string]bool {
	awaited := map[string]bool{}
	for _, p := range l.Queue(time.Now()) {
		if l.CouldHold(n.Cfg.ID, &ledger.Reserve{Request: p.Request}) && l.Eligibility(p, ledger.ForQueue).Ignoring(ledger.RuleData).Allows(n.Cfg.ID) {
			for _, in := range l.InputsOf(p) {
				awaited[in.ID] = true
			}
		}
	}
	return awaited
}

// evict removes one copy if the ledger allows it. A create with this image has reserved its place
// either before the ledger was asked, which then refuses, or it waits until evict is done: see
// awaitEviction. A crash in between leaves an image that Reconcile reports again.
func (n *Images) evict(ctx context.Context, id string) error {
	have, err := n.TakeNaming(ctx)
	if err != nil {
		return err
	}
	defer n.Naming.Release()
	h := ledger.FindHolding(have.Images, id)
	if h == nil {
		n.Cfg.Images.Forget(id)
		return nil
	}
	if err := n.tellImages(ctx, have); err != nil {
		return err
	}
	if have.engine[id] == "" || n.scarce(ctx, id) {
		return nil
	}
	defer n.BeginEviction(id)()
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Evict: &ledger.Evict{Node: n.Cfg.ID, ID: id}})
	if refusal := ledger.RefusalIn(err); refusal != nil {
		n.Log.Debug("copy of an image kept", "image", ledger.Short(id), "err", refusal)
		return nil
	}
	if err != nil {
		return fmt.Errorf("ask to remove image %s: %w", ledger.Short(id), err)
	}
	if err := n.Cfg.Log.Wait(ctx, index); err != nil {
		return err
	}
	if !n.scarce(ctx, id) { // other hosts may have been allowed to remove theirs, too
		n.RemoveCopy(ctx, have, h)
	}
	after, err := n.takeStock(ctx)
	if err != nil {
		return err
	}
	if ledger.FindHolding(after.Images, id) == nil {
		n.Log.Info("copy of an image removed to free disk space", "image", ledger.Short(id), "names", h.Names)
		n.Cfg.Images.Forget(id)
	}
	return n.tellImages(ctx, after)
}

// BeginEviction makes creates with the image wait until the returned function is called.
func (n *Images) BeginEviction(id string) (end func()) {
	over := make(chan struct{})
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.evicting[id] = over
	return func() {
		n.Mu.Lock()
		defer n.Mu.Unlock()
		delete(n.evicting, id)
		close(over)
	}
}

// awaitEviction returns when no eviction of the image is running. The ledger refuses a later one,
// because the caller has a placement with the image.
func (n *Images) awaitEviction(id string) {
	n.Mu.Lock()
	over := n.evicting[id]
	n.Mu.Unlock()
	if over == nil {
		return
	}
	select {
	case <-over:
	case <-n.Life.Done():
	}
}

// scarce reports whether too few live hosts would have the image without this one. It asks the
// hosts, because what the ledger knows of them may be outdated, and it does not know which of them
// are alive.
func (n *Images) scarce(ctx context.Context, id string) bool {
	want, found := 0, 0
	n.Cfg.Log.View(func(l *ledger.Ledger) { want = l.Settings().ImageReplicas })
	on := n.holders(id)
	for len(on) > 0 && found+len(on) >= want && found < want {
		if n.Cfg.Peers.HasImage(ctx, on[0], id) {
			found++
		}
		on = on[1:]
	}
	return found < want
}

// RemoveCopy removes all names of an image, and with the last one the engine removes the image. It
// uses no force, so a container that was created a moment ago keeps its image.
func (n *Images) RemoveCopy(ctx context.Context, have *Stock, h *ledger.Holding) {
	refs := slices.DeleteFunc(slices.Clone(h.Names), func(name string) bool { return !isName(name) })
	if len(refs) == 0 {
		refs = []string{have.engine[h.ID]}
	}
	for _, ref := range refs {
		if _, err := n.untag(ctx, ref, h.ID, false); err != nil && !engine.IsNotFound(err) {
			n.Log.Warn("copy of an image kept", "image", ledger.Short(h.ID), "name", ref, "err", err)
			return
		}
	}
	for own, id := range have.Cluster {
		if id == h.ID && own != have.engine[id] {
			n.removeManifest(ctx, own)
		}
	}
}
