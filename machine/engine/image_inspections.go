package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/docker/docker/api/types/image"
)

// An image that arrives is checked, named, reported and run, and each step inspects it. With containerd's store that takes longer
// than the load. So the latest inspection serves again until any image has an event.

const (
	// slowInspection is from when on an inspection takes longer than the check that it still holds.
	slowInspection = 5 * time.Millisecond
	// longestSharedInspection is how long a caller waits for another caller's inspection, which may hang.
	longestSharedInspection = 500 * time.Millisecond
	// inspectionLife limits how long a change without an event stays unnoticed.
	inspectionLife = 5 * time.Second
)

// imageInspection is an engine's answer about an image that it has.
type imageInspection struct {
	image.InspectResponse
	ref     string
	began   time.Time
	took    time.Duration
	changes int // those of the cache at that time
}

// recall returns the latest inspection if it is of this image, and no known event has outdated it. It waits for a running inspection.
func (c *imageCache) recall(ctx context.Context, ref string) (_ imageInspection, ok bool) {
	brief, cancel := context.WithTimeout(ctx, longestSharedInspection)
	defer cancel()
	if unlock, err := c.inspecting.Lock(brief, ref); err == nil {
		unlock()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.inspection
	isSame := ref == last.ref || ref == last.ID || slices.Contains(last.RepoTags, ref)
	holds := c.Images != nil && last.changes == c.changes && time.Since(last.began) < inspectionLife
	return last, isSame && holds
}

// inspectImage returns what the engine says of an image now. The caller must not change the result.
func (e *Engine) inspectImage(ctx context.Context, ref string) (in image.InspectResponse, err error) {
	c := e.imageCache
	last, ok := c.recall(ctx, ref)
	if !ok {
		return e.askForImage(ctx, ref)
	}
	if err := e.PingImages(ctx); err != nil { // callers take an answer as a sign that the store works
		return in, err
	}

	select {
	case c.turn <- struct{}{}:
		err = e.catchUpWithEvents(ctx)
		<-c.turn
	case <-time.After(last.took): // the other reader may have hundreds of images to inspect
		return e.askForImage(ctx, ref)
	}
	if err != nil {
		return e.askForImage(ctx, ref)
	}
	return e.recallOrAsk(ctx, ref)
}

// recallOrAsk is inspectImage for a caller that has just caught up with the events.
func (e *Engine) recallOrAsk(ctx context.Context, ref string) (image.InspectResponse, error) {
	if last, ok := e.imageCache.recall(ctx, ref); ok {
		return last.InspectResponse, nil
	}
	return e.askForImage(ctx, ref)
}

// askForImage makes the engine inspect an image.
func (e *Engine) askForImage(ctx context.Context, ref string) (in image.InspectResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	docker, err := e.docker(ctx)
	if err != nil {
		return in, err
	}

	c := e.imageCache
	if unlock, busy := c.inspecting.Try(ref); busy == nil {
		defer unlock()
	}
	c.mu.Lock()
	began, changes := time.Now(), c.changes
	c.mu.Unlock()
	if in, err = docker.ImageInspect(ctx, ref); err != nil {
		return in, fmt.Errorf("inspect image %s: %w", ref, err)
	}

	if took := time.Since(began); took >= slowInspection {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.inspection = imageInspection{in, ref, began, took, changes}
	}
	return in, nil
}
