package cli

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestASignalEndsOnlyACommandThatIsStuck(t *testing.T) {
	for name, c := range map[string]struct {
		cause           error
		isDone, lingers bool
		want            int
	}{
		"stuck":       {cause: interruption{syscall.SIGTERM}, want: 143},
		"done":        {cause: interruption{syscall.SIGTERM}, isDone: true},
		"cleaning up": {cause: interruption{syscall.SIGINT}, lingers: true},
		"no signal":   {cause: context.Canceled},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			cancel(c.cause)
			done, lingers, got := make(chan struct{}), new(atomic.Bool), 0
			if lingers.Store(c.lingers); c.isDone {
				close(done)
			}
			if exitIfStuck(ctx, done, lingers, func(code int) { got = code }); got != c.want {
				t.Errorf("%s: exit code %d, want %d", name, got, c.want)
			}
		})
	}
}
