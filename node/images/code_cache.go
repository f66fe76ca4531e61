package images

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/node/host"
)

const (
	// The cluster keeps the code that was submitted last, within these limits, so that the same files need no second upload.
	cachedCodeBytes  = 32_000_000
	cachedCodeImages = 4
	// CodeLife is how long cached code stays after its last container.
	CodeLife = 7 * 24 * time.Hour
	// SubmitPatience is how long code waits for the first container of its submit, whose host may have to fetch a large base.
	SubmitPatience = time.Hour
	// codeSettles is how long code must be without containers, so that it outlasts the replacement of its only container.
	codeSettles = 2 * time.Second
	// removalsAtOnce is how many removals an engine has before it. A submit may have to wait for them.
	removalsAtOnce = 4
)

// CodeCache decides when the images of submitted directories go. Every node has its own, which begins empty with the agent.
// That can only delay a removal.
type CodeCache struct {
	seen       map[string]codeState // by name
	isSettling bool                 // a removal may become due within codeSettles
	removal    uint64               // log index of the last removal for which Reconcile was woken
	proposed   time.Time            // when the last removal was proposed
}

// codeState is what a node has seen of an image since its latest submit.
type codeState struct {
	submitted    time.Time // the leader's time
	awaitedUntil time.Time // zero once the submit has created a container
	idleSince    time.Time // zero while the image is needed
}

// codeSize returns the bytes of the directory in a code image. An unknown size is too large for the cache.
func codeSize(i *ledger.Image) int64 {
	if len(i.Layers) == 0 {
		return cachedCodeBytes + 1
	}
	return (&ledger.Image{Layers: i.CodeLayers()}).Size()
}

// expires reports whether the cache decides when the image with this name goes.
func expires(name string) bool { return ledger.IsCodeName(name) || ledger.IsBaseName(name) }

// findIdle updates the states, and returns the code that nothing needs, the latest submit first.
func (c *CodeCache) findIdle(l *ledger.Ledger, now time.Time) (idle []*ledger.Image) {
	before := c.seen
	c.seen, c.isSettling = map[string]codeState{}, false
	uses := sync.OnceValue(l.CodeUses)
	for i := range l.AllImages() {
		if i.ID == "" || !expires(i.Name) {
			continue
		}

		state, known := before[i.Name]
		if !known || !state.submitted.Equal(i.Created) {
			state = codeState{submitted: i.Created, awaitedUntil: now.Add(SubmitPatience)}
		}
		given, isNeeded := uses()[i.ID]
		hasArrived := !given.Before(i.Created) || ledger.IsBaseName(i.Name)
		if isNeeded && hasArrived {
			state.awaitedUntil = time.Time{}
		}
		state.idleSince = cmp.Or(state.idleSince, now)
		switch {
		case isNeeded:
			state.idleSince = time.Time{}
		case now.Before(state.awaitedUntil):
		case now.Sub(state.idleSince) < codeSettles:
			c.isSettling = true
		default:
			idle = append(idle, i)
		}
		c.seen[i.Name] = state
	}
	slices.SortFunc(idle, func(a, b *ledger.Image) int { return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.Name, b.Name)) })
	return idle
}

// plan returns the removals that are due.
func (c *CodeCache) plan(l *ledger.Ledger, now time.Time) (due []ledger.Unname) {
	var bytes, count int64
	isKept := sync.OnceValue(func() map[string]bool { return findLayersBesideCode(l) })
	for _, i := range c.findIdle(l, now) {
		// Code also keeps the layers of a base that was removed, and whose owner expects them to be freed.
		alone := &ledger.Image{Layers: slices.DeleteFunc(slices.Clone(i.Layers), func(layer ledger.Layer) bool { return isKept()[layer.Chain] })}
		size := max(codeSize(i), alone.Size())

		isOld := now.Sub(c.seen[i.Name].idleSince) >= CodeLife
		isOnFullHost := slices.ContainsFunc(l.ImageHolders(i.ID), l.HasFullDisk)
		fits := ledger.IsCodeName(i.Name) && count < cachedCodeImages && bytes+size <= cachedCodeBytes
		if isOld || isOnFullHost || !fits {
			due = append(due, ledger.Unname{Name: i.Name, ID: i.ID, Created: i.Created})
		} else {
			bytes, count = bytes+size, count+1
		}
	}
	return due
}

// findLayersBesideCode returns the chain IDs of the layers of all images but code.
func findLayersBesideCode(l *ledger.Ledger) map[string]bool {
	layers := map[string]bool{}
	for i := range l.AllImages() {
		if !ledger.IsCodeName(i.Name) {
			for _, layer := range i.Layers {
				layers[layer.Chain] = true
			}
		}
	}
	return layers
}

// pace returns those of the due removals that begin now. A backlog waits until the engines have done the last ones, but not for
// removals that are stuck.
func (c *CodeCache) pace(l *ledger.Ledger, due []ledger.Unname, alive func(node string) bool, now time.Time) (next []ledger.Unname) {
	isBusy := func(node string) bool {
		return alive(node) && now.Sub(c.proposed) < expireEvery && len(l.Removals(node)) >= removalsAtOnce
	}
	for _, u := range due[:min(len(due), removalsAtOnce)] {
		if !slices.ContainsFunc(l.ImageHolders(u.ID), isBusy) {
			next = append(next, u)
		}
	}

	if len(next) > 0 {
		c.proposed = now
	}
	return next
}

// lastCodeRemoval returns the log index of the latest removal of code that this host has yet to carry out, or 0.
func (n *Images) lastCodeRemoval(l *ledger.Ledger) (index uint64) {
	for _, r := range l.Removals(n.Cfg.ID) {
		if expires(r.Name) {
			index = max(index, r.Index)
		}
	}
	return index
}

// ExpireCode removes from the cluster the code that is due and whose first live holder is this host. The ledger refuses if a
// container or a submit has come meanwhile.
func (n *Images) ExpireCode(ctx context.Context, c *CodeCache, now time.Time) error {
	if index := ledger.See(n.Cfg.Log, n.lastCodeRemoval); index > c.removal {
		c.removal = index
		n.Kick()
	}
	due := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.Unname {
		own := slices.DeleteFunc(c.plan(l, now), func(u ledger.Unname) bool {
			holders := l.ImageHolders(u.ID)
			first := slices.IndexFunc(holders, n.Cfg.Peers.Alive)
			return first < 0 || holders[first] != n.Cfg.ID
		})
		return c.pace(l, own, n.Cfg.Peers.Alive, now)
	})
	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	for _, u := range due {
		_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Unname: &u})
		if err == nil {
			n.Log.Info("unused image of a submitted directory removed", "name", u.Name)
		} else if ledger.RefusalIn(err) == nil {
			return fmt.Errorf("remove image %s: %w", u.Name, err)
		}
		delete(c.seen, u.Name)
	}
	return nil
}

// expireEvery is the longest time between two looks at the images of submitted directories.
const expireEvery = time.Minute

// ExpireCodeLoop removes the images of submitted directories that are no longer used, until ctx ends.
func (n *Images) ExpireCodeLoop(ctx context.Context) {
	var code CodeCache
	failed, failedSince := map[string]bool{}, time.Now()
	for clock.Sleep(ctx, host.LookEvery) {
		changed := n.Cfg.Changed()
		if time.Since(failedSince) >= expireEvery {
			failed, failedSince = map[string]bool{}, time.Now()
		}
		if err := n.tendArchive(ctx, failed); err != nil && ctx.Err() == nil {
			n.Log.Warn("could not update the images of archived members", "err", err)
		}

		if err := n.ExpireCode(ctx, &code, time.Now()); err != nil && ctx.Err() == nil {
			n.Log.Warn("could not remove the image of a submitted directory", "err", err)
		}
		if code.isSettling {
			continue
		}

		select {
		case <-changed:
		case <-time.After(expireEvery - host.LookEvery):
		case <-ctx.Done():
		}
	}
}
