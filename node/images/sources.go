package images

import (
	"context"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// Located is an image, and the nodes that are known to have it.
type Located struct {
	ID string // empty if the ledger does not know the image
	On map[string]bool
	// Moves says that one of these nodes can give it to others.
	Moves bool
}

// Find looks up the image of a reservation in the ledger. It refuses an image that only hosts
// have which do not answer.
func (n *Images) Find(c *ledger.Reserve) (i Located, refusal *ledger.Refusal) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if i.ID = c.ImageID; i.ID == "" {
			var found ledger.FoundImage
			found, refusal = l.FindImage(c.Image)
			i.ID = found.ID
		}
		if refusal != nil {
			return
		}
		i.On = map[string]bool{}
		on := l.ImageHolders(i.ID)
		for _, node := range on {
			i.On[node] = true
		}
		i.Moves = slices.ContainsFunc(on, n.CopyHosts(l).Serves)
		if !slices.ContainsFunc(on, n.Cfg.Peers.Alive) {
			refusal = n.away(l, c.Image, on)
		}
	})
	return i, refusal
}

// CanMove reports whether a live node can give the image to others.
func (n *Images) CanMove(l *ledger.Ledger, id string) bool {
	return slices.ContainsFunc(l.ImageHolders(id), n.CopyHosts(l).Serves)
}

// FindOnHosts asks every live node for an image that the ledger does not know. It leaves out the
// nodes that must still remove the name.
func (n *Images) FindOnHosts(ctx context.Context, ref string) map[string]bool {
	var ids []string
	name, _ := ledger.ImageName(ref)
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		ids = slices.DeleteFunc(l.NodeIDs(), func(id string) bool {
			return slices.ContainsFunc(l.Removals(id), func(r ledger.Removal) bool { return r.Name == name })
		})
	})
	var mu sync.Mutex
	has := map[string]bool{}
	var asking sync.WaitGroup
	for _, id := range ids {
		if !n.Cfg.Peers.Alive(id) {
			continue
		}
		asking.Go(func() {
			if n.Cfg.Peers.HasImage(ctx, id, ref) {
				mu.Lock()
				defer mu.Unlock()
				has[id] = true
			}
		})
	}
	asking.Wait()
	return has
}

// bringRate is the assumed speed of a transfer in bytes per second: that of a gigabit link, or of a
// slow disk.
const bringRate = 100 << 20

// LoadWithTransfer returns a function for the load of each node, including the seconds that it takes to bring
// the missing images there. The function is valid as long as the ledger is.
func (n *Images) LoadWithTransfer(l *ledger.Ledger, i Located, mounted []string) func(node string) sched.Load {
	ids := mounted
	if i.ID != "" {
		ids = append([]string{i.ID}, mounted...)
	}
	missing := make([]func(node string) int64, len(ids))
	for at, id := range ids {
		missing[at] = l.Missing(id)
	}
	return func(node string) sched.Load {
		load := n.Cfg.Peers.Load(node)
		for at, id := range ids {
			if m := l.Node(node); m != nil && !m.HasImage(id) {
				load.Wait += 1 + int(missing[at](node)/bringRate)
			}
		}
		return load
	}
}

// errandLife is how long a host that could not bring an image is avoided.
const errandLife = time.Minute

// errand is a placement on a host that lacked the image when the place was reserved.
type errand struct {
	image, node string
	at          time.Time
}

// NoteFetch records a placement whose host must bring its image first.
func (n *Images) NoteFetch(p *ledger.Placement) {
	lacks := false
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		m := l.Node(p.Node)
		lacks = p.ImageID != "" && m != nil && !m.HasImage(p.ImageID)
	})
	n.Mu.Lock()
	defer n.Mu.Unlock()
	for id, e := range n.Fetching {
		if time.Since(e.at) >= errandLife {
			delete(n.Fetching, id)
		}
	}
	if lacks {
		n.Fetching[p.ID] = errand{p.ImageID, p.Node, time.Now()}
	}
}

// FailedFetches returns the nodes that recently got a placement with the image, do not have the
// placement any more, and still lack the image.
func (n *Images) FailedFetches(l *ledger.Ledger, image string) map[string]bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	failed := map[string]bool{}
	for placement, e := range n.Fetching {
		m := l.Node(e.node)
		if e.image == image && time.Since(e.at) < errandLife && l.Placement(placement) == nil && m != nil && !m.HasImage(image) {
			failed[e.node] = true
		}
	}
	return failed
}
