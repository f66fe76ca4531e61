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
	// incomplete is when the image was last found to be partial and could not be completed.
	incomplete time.Time
}

const (
	// slowLook is from when on it is a burden for the engine to identify an image: some engines
	// must export the whole image for it.
	slowLook = time.Second
	// LookAgain is how long after a slow look that failed the image is looked at again.
	LookAgain = 5 * time.Minute
)

// Identify returns the cluster's ID of an image, given the engine's. Finding it out may take
// minutes. The ID never changes, so it is remembered.
func (n *Images) Identify(ctx context.Context, own string) (string, error) {
	if known, ok := n.identity(own); ok {
		return known.id, known.err
	}
	began := time.Now()
	id, err := n.Cfg.Library.ConfigID(ctx, own)
	now := time.Now()
	if ctx.Err() == nil && (err == nil || now.Sub(began) >= slowLook) {
		n.Mu.Lock()
		n.identities[own] = identity{id: id, err: err, at: now}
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
