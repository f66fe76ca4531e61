package images

import (
	"context"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// listed remembers what the names of images meant when the engine last listed them. To inspect an image
// takes an engine with containerd's store half as long as to create a container.
type listed struct {
	watched bool              // the engine's events arrive
	changes int               // counts what may have made ids wrong
	ids     map[string]string // the cluster's IDs by name; nil after a change
	pinged  time.Time         // when the image store last answered for a create
}

// SetWatched says whether NoteEvent is called for each of the engine's events about images.
func (n *Images) SetWatched(watched bool) {
	n.Cfg.Library.Recheck() // events break off when the engine restarts
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.listed = listed{watched: watched, changes: n.listed.changes + 1}
}

// Changed says that the engine's images may differ from its last list.
func (n *Images) Changed() {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.listed.changes++
	n.listed.ids = nil
}

// NoteEvent takes one of the engine's events about images.
func (n *Images) NoteEvent(action string) {
	if action == "pull" || action == "load" {
		n.additions.Add(1)
	}
	if action != "create" || !n.IsBuilding() { // the image of a build's step has no name
		n.Changed()
	}
}

// NoteBuild says that the engine builds an image until end is called.
func (n *Images) NoteBuild() (end func()) {
	n.builds.Add(1)
	return func() {
		n.builds.Add(-1)
		n.Changed()
		n.Kick()
	}
}

// IsBuilding reports whether the engine builds an image. A reconciliation follows the end of the build.
func (n *Images) IsBuilding() bool { return n.builds.Load() > 0 }

// TakeNamingToObserve is TakeNaming for a reconciliation. Each step of a build causes one, and a list takes time for
// each image. So during a build the last stock serves until a name changes, for a minute at most. Listed is false
// then: that stock may be reported again, but no name may be settled by it.
func (n *Images) TakeNamingToObserve(ctx context.Context) (s *Stock, listed bool, err error) {
	if n.IsBuilding() && !n.NamesUnsettled() {
		if err := n.Naming.Acquire(ctx); err != nil {
			return nil, false, err
		}
		n.Mu.Lock()
		unchanged := n.listed.ids != nil
		n.Mu.Unlock()
		if unchanged && n.last != nil && time.Since(n.last.at) < host.ReconcileEvery {
			return n.last, false, nil
		}
		n.Naming.Release()
	}

	// The report opens the host to new containers, and cached images do not show that the store hangs.
	if err := n.Cfg.Engine.PingImages(ctx); err != nil {
		return nil, false, err
	}
	s, err = n.TakeNaming(ctx)
	return s, true, err
}

// beginList is called before the engine lists its images, and remember with the list.
func (n *Images) beginList() (remember func([]ledger.Holding)) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	changes := n.listed.changes
	return func(list []ledger.Holding) {
		ids := Tagged(list)
		n.Mu.Lock()
		defer n.Mu.Unlock()
		if n.listed.watched && n.listed.changes == changes {
			n.listed.ids = ids
		}
	}
}

// SeemsProvided reports whether Provide has nothing to do, according to the engine's last list. An event
// may still be on its way, so the caller must check which image its container has got.
func (n *Images) SeemsProvided(p *ledger.Placement) bool {
	name, ok := ledger.ImageName(p.Image)
	if !ok || p.ImageID == "" {
		return false
	}
	n.Cfg.Images.Used(p.ImageID)
	n.Mu.Lock()
	ok = n.listed.ids[name] == p.ImageID && n.evicting[p.ImageID] == nil
	followsClosely := p.Job != nil && p.Job.Index > 1 && time.Since(n.listed.pinged) < sharedPing
	n.Mu.Unlock()
	return ok && (followsClosely || n.storeAnswers())
}

// sharedPing is how long the members of a sweep rely on one answer of the image store.
const sharedPing = 250 * time.Millisecond

// storeAnswers reports whether the engine's image store answers at once: a create that an engine does
// not answer cannot go to another host.
func (n *Images) storeAnswers() bool {
	ctx, cancel := context.WithTimeout(n.Life, 2*time.Second)
	defer cancel()
	if n.Cfg.Engine.PingImages(ctx) != nil {
		return false
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.listed.pinged = time.Now()
	return true
}
