package files

import (
	"cmp"
	"context"
	"strings"
	"time"

	"ddocker/internal/clock"
	"ddocker/machine/files/tree"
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

// outcomes are those of one pass, in the order of partsOf.
type outcomes []tree.Outcome

// findChange compares two passes in a row. The log does not count: it only grows.
func findChange(volumes []string, before, now outcomes) *Change {
	for i, p := range partsOf(volumes) {
		if p.name != partLog && !now[i].Confirms(before[i]) {
			return &Change{Volume: p.volume, File: strings.ToValidUTF8(now[i].Rewritten, "?")}
		}
	}
	return nil
}

// repeatUntilUnchanged repeats a pass until it confirms the one before it, or that seems hopeless. It returns what the last
// repeat has found changed, or nil. Took is the time of the first pass.
func repeatUntilUnchanged(ctx context.Context, volumes []string, last outcomes, took time.Duration, pass func() (outcomes, error)) (*Change, error) {
	until := time.Now().Add(repeatFor)
	for repeats := 1; clock.Sleep(ctx, tick); repeats++ {
		began := time.Now()
		now, err := pass()
		if err != nil {
			return nil, err
		}
		change, converges := findChange(volumes, last, now), time.Since(began) <= took/2
		if change == nil || repeats == maxRepeats || !converges && time.Now().After(until) {
			return change, nil
		}
		last, took = now, time.Since(began)
	}
	return nil, context.Cause(ctx)
}
