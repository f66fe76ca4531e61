package images

import (
	"context"
	"maps"
	"time"

	"ddocker/machine/engine"
)

// identity is the cluster's ID of one of the engine's images, or why it is not known, and since
// when.
type identity struct {
	id  string
	err error
	at  time.Time
	// additions is [Images.additions] at that time.
	additions int64
	// incomplete is when the image was last found to be partial and could not be completed.
	incomplete time.Time
	// whole is when the image was last found not to be partial.
	whole time.Time
}

const (
	// slowLook is from when on it is a burden for the engine to identify an image: some engines
	// must export the whole image for it.
	slowLook = time.Second
	// LookAgain is how long after a slow look that failed the image is looked at again.
	LookAgain = 5 * time.Minute
)

// Identify returns the cluster's ID of an image, given the engine's. Finding it out may take
// minutes, so it is remembered. After a pull or a load the library is asked again, which remembers it
// too: an index of containerd's store may have got another platform.
func (n *Images) Identify(ctx context.Context, own string) (string, error) {
	additions := n.additions.Load()
	known, ok := n.identity(own)
	if ok && (known.err != nil || known.additions == additions) {
		return known.id, known.err
	}
	began := time.Now()
	id, err := n.Cfg.Library.ConfigID(ctx, own)
	if ok && err != nil {
		return known.id, nil
	}
	now := time.Now()
	if ctx.Err() == nil && (err == nil || now.Sub(began) >= slowLook) {
		if id != known.id {
			known.whole = time.Time{}
		}
		n.Mu.Lock()
		n.identities[own] = identity{id: id, err: err, at: now, additions: additions, incomplete: known.incomplete, whole: known.whole}
		n.Mu.Unlock()
	}
	return id, err
}

// identity returns what is remembered of an image.
func (n *Images) identity(own string) (known identity, ok bool) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	known, ok = n.identities[own]
	return known, ok && (known.err == nil || time.Since(known.at) < LookAgain)
}

// forgetIdentities forgets all images that are not in the list.
func (n *Images) forgetIdentities(list []engine.Image) {
	listed := map[string]bool{}
	for _, i := range list {
		listed[i.ID] = true
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	maps.DeleteFunc(n.identities, func(own string, _ identity) bool { return !listed[own] })
}
