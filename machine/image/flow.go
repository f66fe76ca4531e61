package image

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"
)

const (
	// windowSize is how much of an incoming layer is kept, in bytes, for this host's engine and
	// for the nodes to which the layer is forwarded.
	windowSize = 4 << 20
	// chunkSize is the largest read or write of a layer, in bytes.
	chunkSize = 256 << 10
	// patience is how long the others wait for one slow reader before they are separated from it.
	patience = 5 * time.Second
	// mostFollowers is the largest number of followers of one flow. In a chain there is one.
	mostFollowers = 8
)

var (
	// errSlow ends a follower that is much slower or faster than the flow.
	errSlow = errors.New("the host that forwards the layer is much faster or slower than this one")
	// errPassed means that the requested bytes have left the window, or have not arrived yet.
	errPassed = errors.New("this part of the layer is not available")
)

// flow is an incoming layer, as a bounded window over its bytes. One goroutine fills it (space,
// then filled). One takes the bytes for this host's engine (next, then taken). Followers copy
// them out, to forward them. The filler waits for the slowest of these readers, but for followers
// only a limited time.
type flow struct {
	size int64

	mu        sync.Mutex // guards the fields below; never held during a wait
	ring      []byte
	floor     int64         // the lowest byte that is still in ring
	end       int64         // how many bytes have arrived
	own       int64         // how many bytes this host's engine has taken
	stuck     time.Duration // how long this host's engine has taken nothing
	followers map[*follower]bool
	err       error         // why no more bytes arrive
	waiters   chan struct{} // closed at the next change; nil if no goroutine waits
	users     int           // how many goroutines still use ring
	free      func([]byte)  // receives ring when the last user has left
}

// newFlow returns a flow for a layer of size bytes, which must be more than 0. ring is its
// window. free receives it when the last user has left.
func newFlow(size int64, ring []byte, free func([]byte)) *flow {
	return &flow{size: size, ring: ring, free: free, followers: map[*follower]bool{}, users: 2}
}

// wake must be called after a change, with f.mu held.
func (f *flow) wake() {
	if f.waiters != nil {
		close(f.waiters)
		f.waiters = nil
	}
}

// changed returns a channel that is closed at the next change. f.mu must be held.
func (f *flow) changed() <-chan struct{} {
	if f.waiters == nil {
		f.waiters = make(chan struct{})
	}
	return f.waiters
}

// leave must be called once by each user of the flow. The last call gives the window back.
func (f *flow) leave() {
	f.mu.Lock()
	f.users--
	ring := f.ring
	if f.users == 0 {
		f.ring = nil
	} else {
		ring = nil
	}
	f.mu.Unlock()
	if ring != nil {
		f.free(ring)
	}
}

// fail tells all readers that no more bytes will arrive. Only the first error counts.
func (f *flow) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = err
		f.wake()
	}
}

// position returns how many bytes have arrived.
func (f *flow) position() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.end
}

// space returns a buffer for the next bytes, of at most chunkSize. It waits for this host's
// engine without a limit, and for followers as long as patience allows.
func (f *flow) space(ctx context.Context) ([]byte, error) {
	for {
		f.mu.Lock()
		if f.err != nil {
			defer f.mu.Unlock()
			return nil, f.err
		}
		low, slow := f.slowest()
		if space := low + int64(len(f.ring)) - f.end; space > 0 {
			defer f.mu.Unlock()
			at := f.end % int64(len(f.ring))
			n := min(space, chunkSize, int64(len(f.ring))-at, f.size-f.end)
			f.floor = max(f.floor, f.end+n-int64(len(f.ring)))
			return f.ring[at : at+n], nil
		}
		changed, limit := f.changed(), f.patienceWith(slow)
		f.mu.Unlock()
		waited, err := pause(ctx, changed, limit)
		if err != nil {
			return nil, err
		}
		f.charge(slow, waited)
	}
}

// slowest returns the lowest position that is still needed, and the follower that needs it, or
// nil if it is this host's engine. f.mu must be held.
func (f *flow) slowest() (low int64, slow *follower) {
	low = f.own
	for fo := range f.followers {
		if fo.pos < low {
			low, slow = fo.pos, fo
		}
	}
	return low, slow
}

// patienceWith returns after what time space must check again whether to wait for the slow
// reader. 0 means never. f.mu must be held.
func (f *flow) patienceWith(slow *follower) time.Duration {
	switch {
	case slow != nil:
		return max(patience-slow.lag, patience/50)
	case len(f.followers) > 0:
		return max(patience-f.stuck, patience/50)
	}
	return 0
}

// charge records how long space waited for a reader. A follower is dropped when the waits for it
// add up to patience and to more than half of the time since it joined. When this host's engine
// has taken nothing for patience, all followers are dropped, so that they can use another source.
func (f *flow) charge(slow *follower, waited time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slow != nil {
		slow.lag += waited
		if slow.lag >= patience && 2*slow.lag > time.Since(slow.since) {
			f.drop(slow)
		}
		return
	}
	if f.stuck += waited; f.stuck >= patience {
		for fo := range f.followers {
			f.drop(fo)
		}
	}
}

// drop removes a follower. f.mu must be held.
func (f *flow) drop(fo *follower) {
	fo.dropped = true
	delete(f.followers, fo)
	f.wake()
}

// pause waits for a change, at most for limit unless that is 0. It returns how long it waited.
func pause(ctx context.Context, changed <-chan struct{}, limit time.Duration) (time.Duration, error) {
	began := time.Now()
	var over <-chan time.Time
	if limit > 0 {
		t := time.NewTimer(limit)
		defer t.Stop()
		over = t.C
	}
	select {
	case <-changed:
	case <-over:
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	return time.Since(began), nil
}

// filled records that the first n bytes of the last space have been written.
func (f *flow) filled(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end += int64(n)
	f.wake()
}

// next returns bytes for this host's engine. They stay valid until taken is called. After the
// last byte the error is io.EOF.
func (f *flow) next(ctx context.Context) ([]byte, error) {
	for {
		f.mu.Lock()
		if n := f.end - f.own; n > 0 {
			defer f.mu.Unlock()
			at := f.own % int64(len(f.ring))
			return f.ring[at:min(at+n, at+chunkSize, int64(len(f.ring)))], nil
		}
		if err := f.over(f.own); err != nil {
			defer f.mu.Unlock()
			return nil, err
		}
		changed := f.changed()
		f.mu.Unlock()
		if _, err := pause(ctx, changed, 0); err != nil {
			return nil, err
		}
	}
}

// over returns why a reader at pos gets no more bytes, or nil. f.mu must be held.
func (f *flow) over(pos int64) error {
	if pos == f.size {
		return io.EOF
	}
	return f.err
}

// taken records that this host's engine has consumed n bytes.
func (f *flow) taken(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.own += int64(n)
	f.stuck = 0
	f.wake()
}

// follower is a node to which a flow is forwarded.
type follower struct {
	flow    *flow
	pos     int64
	since   time.Time
	lag     time.Duration // how long the flow has waited for it
	dropped bool
}

// follow starts to forward the flow from byte from on. If the window has passed that byte and
// late is set, it starts at the newest byte instead. The follower then gets the earlier bytes
// from another node, and the flow waits for it meanwhile.
func (f *flow) follow(from int64, late bool) (*follower, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.users == 0 || f.err != nil || from > f.end || len(f.followers) >= mostFollowers:
		return nil, errPassed
	case from < f.floor && !late:
		return nil, errPassed
	case from < f.floor:
		from = f.end
	}
	fo := &follower{flow: f, pos: from, since: time.Now()}
	f.followers[fo] = true
	f.users++
	return fo, nil
}

// read copies bytes of the layer into p, which must not be empty. After the last byte the error
// is io.EOF.
func (fo *follower) read(ctx context.Context, p []byte) (int, error) {
	f := fo.flow
	for {
		f.mu.Lock()
		if fo.dropped {
			f.mu.Unlock()
			return 0, errSlow
		}
		if n := int(min(f.end-fo.pos, int64(len(p)))); n > 0 {
			defer f.mu.Unlock()
			at := int(fo.pos % int64(len(f.ring)))
			n = min(n, len(f.ring)-at)
			copy(p, f.ring[at:at+n])
			fo.pos += int64(n)
			f.wake()
			return n, nil
		}
		if err := f.over(fo.pos); err != nil {
			f.mu.Unlock()
			return 0, err
		}
		changed := f.changed()
		f.mu.Unlock()
		if _, err := pause(ctx, changed, 0); err != nil {
			return 0, err
		}
	}
}

// close ends the forwarding.
func (fo *follower) close() {
	fo.flow.mu.Lock()
	fo.flow.drop(fo)
	fo.flow.mu.Unlock()
	fo.flow.leave()
}
