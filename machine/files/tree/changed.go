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
func HasChanged(ctx context.Context, s Source, since time.Time) (bool, error) {
	w := newWalker(s)
	defer w.close()
	for ctx.Err() == nil {
		e, handle, err := w.next()
		if err == io.EOF {
			return false, nil
		} else if err != nil {
			return false, err
		}
		closeAll(handle)
		if e != nil && time.Unix(e.ctime.Sec, int64(e.ctime.Nsec)).After(since) {
			return true, nil
		}
	}
	return false, context.Cause(ctx)
}
