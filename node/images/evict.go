package images

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/image"
)

// bytesPerFile estimates the inodes of an image, which no engine reports.
const bytesPerFile = 32 << 10

// Spares is the [disk.Store] of copies: images that came from other hosts, for containers, as replicas, or because a user asked for
// them by a pull or by replicate. What this engine pulled from a registry, built, loaded or committed itself is not a copy.
type Spares struct{ *Images }

// Dirs implements [disk.Store].
func (n Spares) Dirs(ctx context.Context) []string { return n.Cfg.Room.ImageDirs(ctx) }

// Limit implements [disk.Store]. Copies of images also go above image_disk_percent.
func (Spares) Limit() disk.Purpose { return disk.ForReplica }

// Spares implements [disk.Store].
func (n Spares) Spares(_ context.Context, keep string) (spares []disk.Spare) {
	copies := n.Cfg.Images.Copies()
	var arriving []string
	for _, f := range n.Fetches() {
		if f.Failure == "" {
			arriving = append(arriving, f.ID)
		}
	}

	n.Cfg.Log.View(func(l *ledger.Ledger) {
		self, awaited := l.Node(n.Cfg.ID), n.listAwaited(l)
		if self == nil {
			return
		}

		for _, c := range copies {
			isWanted := c.ID == keep || awaited[c.ID] || slices.Contains(arriving, c.ID) || l.NeedsCopy(n.Cfg.ID, c.ID)
			isElsewhere := len(n.ReliableOthers(l, l.ImageHolders(c.ID))) >= l.Settings().ImageReplicas
			if self.HasImage(c.ID) && isElsewhere && !isWanted {
				spares = append(spares, disk.Spare{ID: c.ID, Used: c.Used})
			}
		}
		slices.SortFunc(spares, func(a, b disk.Spare) int { return cmp.Or(a.Used.Compare(b.Used), cmp.Compare(a.ID, b.ID)) })
		measureGains(l, self, spares, arriving)
	})
	return spares
}

// measureGains sets the sizes of spares that go in this order. A layer is freed with its last image, and gains nothing if an
// arriving image has it too.
func measureGains(l *ledger.Ledger, self *ledger.Node, spares []disk.Spare, arriving []string) {
	users := map[string]int{} // by the layer's chain ID
	count := func(id string) {
		for _, layer := range layersOf(l, id) {
			users[layer.Chain]++
		}
	}
	for _, h := range self.Observed.Images {
		count(h.ID)
	}
	for _, id := range arriving {
		count(id)
	}

	for i, spare := range spares {
		var all, freed float64
		for _, layer := range layersOf(l, spare.ID) {
			all += float64(layer.Size)
			users[layer.Chain]--
			if users[layer.Chain] == 0 {
				freed += float64(layer.Size)
			}
		}

		// The engine's figure includes the compressed layers, if it keeps them.
		bytes := cmp.Or(self.Holding(spare.ID).Size, int64(all))
		if all > 0 {
			bytes = int64(float64(bytes) * freed / all)
		}
		spares[i].Size = disk.Mark{Bytes: bytes, Files: 1 + bytes/bytesPerFile}
	}
}

// layersOf returns nothing for an image whose layers the ledger does not know.
func layersOf(l *ledger.Ledger, id string) []ledger.Layer {
	for _, name := range l.ImageNames(id) {
		if layers := l.Image(name).Layers; len(layers) > 0 {
			return layers
		}
	}
	return nil
}

// Evict implements [disk.Store].
func (n Spares) Evict(ctx context.Context, id string) bool {
	if err := n.evict(ctx, id); err != nil && ctx.Err() == nil {
		n.Log.Warn("could not remove the copy of an image", "image", ledger.Short(id), "err", err)
	}
	return !slices.ContainsFunc(n.Cfg.Images.Copies(), func(c image.Copy) bool { return c.ID == id })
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

// scarce reports whether too few hosts that count would have the image without this one. It asks the hosts, because what the
// ledger knows of them may be outdated.
func (n *Images) scarce(ctx context.Context, id string) bool {
	want, found := 0, 0
	var on []string
	n.Cfg.Log.View(func(l *ledger.Ledger) { want, on = l.Settings().ImageReplicas, n.ReliableOthers(l, l.ImageHolders(id)) })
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
