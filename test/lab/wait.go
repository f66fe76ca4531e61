package lab

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// beat is the pause between two calls of a condition. Without it, a slow condition would take a whole
// core from what it waits for.
const beat = 50 * time.Millisecond

// Poll calls holds until it returns nil. If ctx ends first, it returns the last error.
func Poll(ctx context.Context, holds func() error) error {
	for {
		err := holds()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(beat):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
	}
}

// Eventually fails the test unless holds returns nil within limit.
func Eventually(t testing.TB, limit time.Duration, holds func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if err := Poll(ctx, holds); err != nil {
		t.Fatal(err)
	}
}
