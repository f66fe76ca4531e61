package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/docker/docker/api/types/versions"

	"ddocker/internal/durable"
	"ddocker/internal/keyed"
)

// With containerd's store, a list of images takes an engine tens of milliseconds for each image. So the images are listed
// once, and from then on only those are inspected that events name: see image_events.go.

const (
	// completeEvents is the first API version whose engines have an event for each image and name that a build makes.
	completeEvents = "1.48"
	// relistEvery is how long a change without an event, such as one by ctr, may stay unnoticed.
	relistEvery = 6 * time.Hour
	// saveEvery is the shortest time between two writes of [Config.ImageCache] while events arrive.
	saveEvery = time.Minute
)

// imageCache has the images of an engine.
type imageCache struct {
	path string
	turn chan struct{} // has an entry while a reader brings the cache up to date
	// inspecting has the references whose inspections are running.
	inspecting keyed.Locks

	mu sync.Mutex // guards the fields below
	knownImages
	listing    *imageListing // the running list whose result will replace Images, or nil
	stream     streamState
	changes    int // counts the events of images, and the gaps
	inspection imageInspection
	savedAt    time.Time
	savedEvent int64
}

// knownImages is the part of the cache that outlives the agent.
type knownImages struct {
	// Images are nil until a list has ended, and after a gap in the events. The map is replaced, never changed.
	Images map[string]imageRecord `json:"images"`
	Listed time.Time              `json:"listed"`
	// Stale has the IDs and names that must be inspected again. The value says that the image was loaded.
	Stale map[string]bool `json:"stale"`
	// LastEvent is the time of the event up to which Stale is complete, in nanoseconds, or 0 if the engine has had none.
	LastEvent int64 `json:"last_event"`
}

// imageListing is a list that several readers may wait for.
type imageListing struct {
	stale  map[string]bool // what has changed since the list began
	done   chan struct{}
	images map[string]imageRecord
	err    error
}

// openImageCache returns the cache that an earlier agent has saved, or else an empty cache.
func openImageCache(path string) *imageCache {
	c := &imageCache{path: path, turn: make(chan struct{}, 1)}
	text, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &c.knownImages) != nil || c.Stale == nil {
		c.knownImages = knownImages{Stale: map[string]bool{}}
	}
	return c
}

// saveImages writes the cache, unless it was written within the pause. The caller must have the turn.
func (e *Engine) saveImages(pause time.Duration) {
	c := e.imageCache
	c.mu.Lock()
	if c.path == "" || c.Images == nil || c.LastEvent == c.savedEvent || time.Since(c.savedAt) < pause {
		c.mu.Unlock()
		return
	}
	c.savedAt, c.savedEvent = time.Now(), c.LastEvent
	text, err := json.Marshal(c.knownImages)
	c.mu.Unlock()

	if err == nil {
		err = os.MkdirAll(filepath.Dir(c.path), 0o700)
	}
	if err == nil {
		err = durable.Write(c.path, text)
	}
	if err != nil {
		e.log.Debug("list of images not saved for the next start", "err", err)
	}
}

// DoubtImages says that images may have changed without an event. The next reader waits for a new list.
func (e *Engine) DoubtImages() {
	e.imageCache.mu.Lock()
	defer e.imageCache.mu.Unlock()
	e.imageCache.discard()
}

// KnownImageSizes returns the sizes of the cached images by ID. It does not ask the engine.
func (e *Engine) KnownImageSizes() map[string]int64 {
	e.imageCache.mu.Lock()
	defer e.imageCache.mu.Unlock()
	sizes := map[string]int64{}
	for id, i := range e.imageCache.Images {
		sizes[id] = i.Size
	}
	return sizes
}

// discard is called with mu held.
func (c *imageCache) discard() {
	c.Images, c.listing = nil, nil
	c.changes++
}

// markStale is called with mu held.
func (c *imageCache) markStale(ref string, isLoaded bool) {
	if c.Images != nil {
		c.Stale[ref] = c.Stale[ref] || isLoaded
	}
	if c.listing != nil {
		c.listing.stale[ref] = c.listing.stale[ref] || isLoaded
	}
}

// compare takes the result of any inspection, so that an image in use is right in the cache even if its event was lost.
func (c *imageCache) compare(seen imageRecord) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, ok := c.Images[seen.ID]; !ok || !slices.Equal(known.Refs, seen.Refs) {
		c.markStale(seen.ID, false)
	}
}

// currentImages returns all images by ID, with every change that the engine had finished before the call. The caller must not
// change the result.
func (e *Engine) currentImages(ctx context.Context) (map[string]imageRecord, error) {
	_, newest, err := e.Versions(ctx)
	if err != nil {
		return nil, err
	}
	if e.remote || versions.LessThan(newest, completeEvents) { // events are asked for by this machine's clock
		e.DoubtImages() // the engine may have been downgraded
		return e.listImages(ctx)
	}

	for {
		images, err := e.updateImages(ctx)
		if err != nil {
			return nil, err
		}
		listing, isOurs := e.listIfDue(ctx)
		if images != nil {
			return images, nil
		}
		if listing == nil { // a list has just ended
			continue
		}

		select {
		case <-listing.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		// Another reader's list may have begun before a change that this caller knows of.
		if isOurs || listing.err != nil {
			return listing.images, listing.err
		}
	}
}

// listIfDue returns the running list, if any, and whether this call has begun it. The list outlasts ctx: otherwise impatient
// readers would begin it again and again.
func (e *Engine) listIfDue(ctx context.Context) (_ *imageListing, isNew bool) {
	c := e.imageCache
	c.mu.Lock()
	defer c.mu.Unlock()
	isDue := c.Images == nil || time.Since(c.Listed).Abs() >= relistEvery
	if !isDue || c.listing != nil {
		return c.listing, false
	}

	l := &imageListing{stale: map[string]bool{}, done: make(chan struct{})}
	c.listing, c.Listed = l, time.Now()
	go func() {
		defer close(l.done)
		l.images, l.err = e.listImages(context.WithoutCancel(ctx))

		c.turn <- struct{}{}
		defer func() { <-c.turn }()
		c.adopt(l)
		e.saveImages(0)
	}()
	return l, true
}

// adopt takes the result of a list, unless events were lost while the list ran.
func (c *imageCache) adopt(l *imageListing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.listing != l {
		return
	}

	c.listing = nil
	if l.err == nil {
		c.Images, c.Stale = l.images, l.stale
	}
}

// updateImages inspects what has changed, and returns all images. It returns nil if they must be listed.
func (e *Engine) updateImages(ctx context.Context) (map[string]imageRecord, error) {
	c := e.imageCache
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-c.turn }()

	if err := e.catchUpWithEvents(ctx); err != nil {
		return nil, err
	}
	defer e.saveImages(saveEvery)

	c.mu.Lock()
	images, stale := c.Images, c.Stale
	c.Stale = map[string]bool{}
	c.mu.Unlock()
	if images == nil || len(stale) == 0 {
		return images, nil
	}

	images = maps.Clone(images)
	err := e.inspectStale(ctx, images, slices.Sorted(maps.Keys(stale)))

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded):
		maps.Copy(c.Stale, stale)
		return nil, cmp.Or(err, ctx.Err())
	case err != nil: // an engine can list a damaged image that it cannot inspect
		c.discard()
	case c.Images != nil:
		c.Images = images
	}
	return c.Images, nil
}

// inspectStale corrects the images with these IDs or names, and those that change with them without an event: the former
// holders of their names, and their parents.
func (e *Engine) inspectStale(ctx context.Context, images map[string]imageRecord, due []string) error {
	holders := map[string]string{}
	for id, i := range images {
		for _, name := range i.Refs {
			holders[name] = id
		}
	}

	done := map[string]bool{"": true}
	for ; len(due) > 0; due = due[1:] {
		ref := due[0]
		if done[ref] {
			continue
		}
		done[ref] = true
		due = append(due, holders[ref])

		in, err := e.recallOrAsk(ctx, ref)
		if IsNotFound(err) {
			due = append(due, images[ref].Parent)
			delete(images, ref)
			continue
		}
		if err != nil {
			return err
		}

		now := recordOf(in)
		images[now.ID], done[now.ID] = now, true
		for _, name := range now.Refs {
			done[name] = true
			due = append(due, holders[name])
		}
		if _, isKnown := images[now.Parent]; !isKnown {
			due = append(due, now.Parent)
		}
	}
	return nil
}
