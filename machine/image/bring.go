package image

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ddocker/internal/crash"
	"ddocker/machine/disk"
)

// Request is a request for one image.
type Request struct {
	// ID is the image's ID, the digest of its configuration.
	ID string
	// Purpose decides how full the image may make the disk.
	Purpose disk.Purpose
	// Holders returns the IDs of the nodes that may have the image, best first. It is called
	// again before each attempt.
	Holders func() []string
	// Recipe, unless it is nil, takes the place of Holders and Purpose.
	Recipe *Recipe
	// Keep gives the image a name. It runs when the image is here and verified, before Bring
	// returns. If it fails, the transferred image is removed. With a nil Keep the image stays
	// without a name.
	Keep func(context.Context) error
	// Report receives the progress, in the goroutine that called Bring. A slow Report does not
	// delay the transfer. It may be nil.
	Report func(Progress)
}

// Bring copies an image to this host's engine. When it returns nil, the image is here and
// verified, and want.Keep has succeeded. If the engine already has the image, Bring only calls
// Keep.
//
// Concurrent calls for the same image share one transfer. It continues until the last caller's
// ctx ends. The errors include *NoSpaceError and *UnavailableError. An image that no caller keeps is
// removed again.
func (m *Mover) Bring(ctx context.Context, want Request) error {
	if !isDigest(want.ID) {
		return fmt.Errorf("bring image %q: not an image ID", want.ID)
	}
	for {
		f, c, err := m.join(want)
		if err != nil {
			return err
		}
		if c != nil {
			err := m.accompany(ctx, f, c)
			if !IsNoSpace(err) || f.purpose == want.Purpose { // otherwise this caller may be allowed more
				return err
			}
		}
		select {
		case <-f.done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// flight is the transfer of one image to this host, or the cleanup after an interrupted one.
type flight struct {
	id      string
	purpose disk.Purpose // that of the first caller
	recipe  *Recipe      // likewise
	news    board
	ctx     context.Context
	cancel  context.CancelCauseFunc
	done    chan struct{} // closed at the end

	// These fields are guarded by Mover.mu.
	callers []*caller
	sealed  bool    // no new caller may join
	landing bool    // the transfer is over: the outcome counts for the present callers, even if they leave
	loading []Layer // what it is bringing now
}

// caller is one call of Bring that waits for a flight. err is set before the flight's done is
// closed.
type caller struct {
	want Request
	err  error
}

func newFlight(id string) *flight {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &flight{id: id, ctx: ctx, cancel: cancel, done: make(chan struct{})}
}

// join adds a want to the flight of its image, and starts the flight if there is none. If it
// returns a flight without a caller, that flight is about to end: wait for its end and call join
// again.
func (m *Mover) join(want Request) (*flight, *caller, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopped {
		return nil, nil, fmt.Errorf("bring image %s: %w", short(want.ID), errStopped)
	}
	f := m.flights[want.ID]
	if f != nil && f.sealed {
		return f, nil, nil
	}
	c := &caller{want: want}
	if f == nil {
		f = newFlight(want.ID)
		f.purpose, f.recipe = want.Purpose, want.Recipe
		m.flights[want.ID] = f
		m.calls.Go(func() { m.fly(f) })
	}
	f.callers = append(f.callers, c)
	return f, c, nil
}

// accompany reports the progress of a flight until it ends or the caller's ctx does.
func (m *Mover) accompany(ctx context.Context, f *flight, c *caller) error {
	r := reader{board: &f.news}
	for over := false; ; {
		news, more := r.news()
		for _, p := range news {
			if c.want.Report != nil {
				c.want.Report(p)
			}
		}
		if over {
			return c.err
		}
		select {
		case <-more:
		case <-f.done:
			over = true
		case <-ctx.Done():
			m.leave(f, c)
			return context.Cause(ctx)
		}
	}
}

// leave removes a caller from a flight. If it was the last one, leave cancels the transfer and
// waits until its remains are removed. A flight that is already landing is not cancelled: its
// image is kept.
func (m *Mover) leave(f *flight, c *caller) {
	m.mu.Lock()
	if f.landing {
		m.mu.Unlock()
		return
	}
	f.callers = slices.DeleteFunc(f.callers, func(other *caller) bool { return other == c })
	last := len(f.callers) == 0
	if last {
		f.sealed = true
	}
	m.mu.Unlock()
	if last {
		f.cancel(errAbandoned)
		<-f.done
	}
}

// seal closes the flight to new callers and returns the present ones.
func (m *Mover) seal(f *flight) []*caller {
	m.mu.Lock()
	defer m.mu.Unlock()
	f.sealed, f.landing = true, true
	return slices.Clone(f.callers)
}

// land ends a flight.
func (m *Mover) land(f *flight) {
	m.mu.Lock()
	delete(m.flights, f.id)
	m.mu.Unlock()
	f.cancel(nil)
	close(f.done)
}

// fly brings the image and calls Keep for every caller that waits for it.
func (m *Mover) fly(f *flight) {
	defer m.land(f)
	brought, err := m.obtain(f)
	callers := m.seal(f)
	kept := false
	for _, c := range callers {
		c.err = err
		if err == nil && c.want.Keep != nil {
			c.err = c.want.Keep(f.ctx)
		}
		kept = kept || c.err == nil
	}
	if !brought {
		return
	}
	if kept {
		m.cfg.Crash.At(crash.ImageNamed)
		err = m.journal.write(record{ID: f.id, Used: time.Now()})
	} else {
		err = m.scrap(f.ctx, f.id, f.ctx.Err() != nil)
	}
	m.cfg.Crash.At(crash.ImageKept)
	if err != nil {
		m.cfg.Logger.Warn("image transfer not finished; will retry", "image", f.id, "kept", kept, "err", err)
	}
}

// obtain makes sure that the engine has the image, still without a name. It returns brought if
// the image was not there before, or if an earlier load of it was interrupted.
func (m *Mover) obtain(f *flight) (brought bool, err error) {
	before, interrupted := m.journal.find(f.id)
	interrupted = interrupted && before.Loading
	_, err = m.diffIDs(f.ctx, f.id)
	switch {
	case err == nil:
		return interrupted, nil
	case !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrIncomplete):
		return false, fmt.Errorf("look for image %s on this host: %w", short(f.id), err)
	}
	if f.recipe != nil { // it takes no slot, because the transfers that hold them may wait for recipes on other hosts
		err := m.restore(f.ctx, f.recipe)
		return err == nil, err
	}
	select {
	case m.slots <- struct{}{}:
		defer func() { <-m.slots }()
	case <-f.ctx.Done():
		return false, context.Cause(f.ctx)
	}
	m.cfg.Crash.At(crash.ImageWanted)
	r := newRoster(f.id, m.cfg.Self, func() []string { return m.holders(f) })
	for {
		author, err := m.attempt(f, r)
		if cause := context.Cause(f.ctx); err != nil && cause != nil {
			return false, cause
		}

		// A wrong size looks like damage or a lost sender, and is no fault of any node.
		if r.hasGuess && !r.needsSizes && isSendersFault(err) {
			r.startOver()
			continue
		}

		switch err.(type) { // not errors.As: a wrapped error is only a reason
		case nil:
			return true, nil
		case *damagedError: // its senders have been blamed already
		case *disputedError:
			r.ban(author, err)
		default:
			return false, err
		}
		r.again = true
		m.cfg.Logger.Warn("restarting image transfer", "image", f.id, "err", err)
	}
}

// isSendersFault reports whether an attempt has failed for what other nodes have sent, or have not.
func isSendersFault(err error) bool {
	switch err.(type) {
	case *damagedError, *disputedError, *UnavailableError:
		return true
	}
	return false
}

// holders asks all callers of a flight which nodes have the image.
func (m *Mover) holders(f *flight) []string {
	m.mu.Lock()
	callers := slices.Clone(f.callers)
	m.mu.Unlock()
	var all []string
	for _, c := range callers {
		if c.want.Holders == nil {
			continue
		}
		for _, node := range c.want.Holders() {
			if !slices.Contains(all, node) {
				all = append(all, node)
			}
		}
	}
	return all
}
