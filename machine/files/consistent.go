package files

import (
	"cmp"
	"context"
	"strings"
	"time"

	"ddocker/internal/clock"
)

const (
	// maxRepeats is how often an atomic pass is repeated at most, to find the files unchanged.
	maxRepeats = 10
	// repeatFor is how long it is repeated although the repeats get no quicker.
	repeatFor = 10 * time.Second
	// tick is more than a tick of the kernel's clock. A file that changes after that pause gets another ctime.
	tick = 20 * time.Millisecond
)

// Change is a sign that a stage is no state that its source ever had.
type Change struct {
	// Pass is the index of the pass of [Store.PullTogether] that has found the change.
	Pass int
	// Volume is the path of the volume in which files have changed while they were copied, or "" for the layer.
	Volume string
	// File is the last element of the name of one of them, if that is known.
	File string
}

// String returns words such as "bank.db in /data".
func (c *Change) String() string {
	if c.Volume == volumeRoot {
		return cmp.Or(c.File, "files")
	}
	if c.Volume == "" {
		return cmp.Or(c.File, "files") + " outside the volumes"
	}
	return cmp.Or(c.File, "files") + " in " + c.Volume
}

// findChange compares the last two passes. The log does not count: it only grows.
func (g group) findChange() *Change {
	for pass, in := range g {
		for i, p := range partsOf(in.pass.Parts.Volumes) {
			if p.name != partLog && !in.seen[i].Confirms(in.seenBefore[i]) {
				return &Change{Pass: pass, Volume: p.volume, File: strings.ToValidUTF8(in.seen[i].Rewritten, "?")}
			}
		}
	}
	return nil
}

// repeatUntilUnchanged repeats a pass until it confirms the one before it, or that seems hopeless. It returns what the last
// repeat has found changed, or nil. Took is the time of the first pass.
func (g group) repeatUntilUnchanged(ctx context.Context, took time.Duration) (*Change, error) {
	until := time.Now().Add(repeatFor)
	for repeats := 1; clock.Sleep(ctx, tick); repeats++ {
		began := time.Now()
		if err := g.each(ctx, (*intake).receive); err != nil {
			return nil, err
		}
		change, converges := g.findChange(), time.Since(began) <= took/2
		if change == nil || repeats == maxRepeats || !converges && time.Now().After(until) {
			return change, nil
		}
		took = time.Since(began)
	}
	return nil, context.Cause(ctx)
}
