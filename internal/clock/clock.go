package clock

import (
	"context"
	"time"
)

// Sleep waits for d and returns true, or returns false as soon as ctx ends.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Tick is Sleep until the clock next shows a multiple of every. Loops that use it wake up together:
// at rest, waking the process costs more than their work.
func Tick(ctx context.Context, every time.Duration) bool { return Sleep(ctx, Until(every)) }

// Until returns how long Tick would wait.
func Until(every time.Duration) time.Duration {
	return every - time.Duration(time.Now().UnixNano())%every
}
