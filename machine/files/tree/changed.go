package tree

import (
	"context"
	"io"
	"time"

	"golang.org/x/sys/unix"
)

// Now returns the time by the kernel's clock, from which files get theirs. Go's clock is virtual in tests.
func Now() time.Time {
	var now unix.Timespec
	unix.ClockGettime(unix.CLOCK_REALTIME, &now) // fails only for an unknown clock
	return time.Unix(now.Unix())
}

// HasChanged reports whether a file or directory of a tree has a ctime after since. It reads no content.
func HasChanged(ctx context.Context, s Source, since time.Time) (changed bool, err error) {
	err = newWalker(s).each(ctx, func(e *entry, _ int) error {
		if changed = time.Unix(e.ctime.Sec, int64(e.ctime.Nsec)).After(since); changed {
			return io.EOF
		}
		return nil
	})
	return changed, err
}
