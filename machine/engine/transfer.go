package engine

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
)

// LoadImage sends an archive of images to the engine, as docker load does, and returns when the
// engine has the images. It returns an error if the engine reports one in its reply, or if reading
// archive fails.
//
// There is no time limit for the whole. LoadImage ends when ctx does, when the engine reads nothing
// of the archive for two minutes, or when it has received everything and is silent for half an
// hour. The time that archive's Read takes does not count. After an error, the engine may have some
// of the images, and one last Read may still be running or about to start.
func (e *Engine) LoadImage(ctx context.Context, archive io.Reader) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	// The pipe is between them because a Read of archive cannot be cancelled: the transport must not wait for it.
	in, out := io.Pipe()
	unblock := context.AfterFunc(ctx, func() { out.CloseWithError(context.Cause(ctx)) })
	defer unblock()
	feed := &feed{out: out, stall: newStall(stallTimeout, cancel), failed: make(chan error, 1), done: make(chan struct{})}
	defer feed.stall.end()
	go feed.run(archive)
	resp, err := c.ImageLoad(ctx, in) // not quiet: the progress messages show that the engine is alive
	if err == nil {
		defer resp.Body.Close()
		err = complaint(resp.Body, feed.stall.restart)
	}
	in.Close()
	if err == nil {
		select {
		case <-feed.done:
		case <-ctx.Done():
		}
	}
	select {
	case failed := <-feed.failed:
		err = fmt.Errorf("read archive: %w", failed)
	default:
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("load image: %w", err)
	}
	return nil
}

// feed sends an archive to the engine. Its timer runs only while the engine has to read, not during
// archive's own Read.
type feed struct {
	out    *io.PipeWriter
	stall  *stall
	failed chan error    // gets the error of archive's Read
	done   chan struct{} // closed when archive is no longer read
}

// run sends the whole archive. It ends early when the engine takes no more bytes.
func (f *feed) run(archive io.Reader) {
	defer close(f.done)
	buf := make([]byte, 64<<10)
	for {
		f.stall.pause()
		n, err := archive.Read(buf)
		if err == io.EOF {
			f.stall.resume(spoolTimeout)
		} else {
			f.stall.resume(stallTimeout)
		}
		if n > 0 {
			if _, err := f.out.Write(buf[:n]); err != nil {
				return
			}
		}
		if err == io.EOF {
			f.out.Close()
			return
		}
		if err != nil {
			f.failed <- err
			f.out.CloseWithError(err)
			return
		}
	}
}

// complaint reads all of the engine's messages, and returns the first error among them. It calls
// each for every message.
func complaint(messages io.Reader, each func()) error {
	lines := bufio.NewScanner(messages)
	lines.Buffer(nil, maxReply)
	for lines.Scan() {
		each()
		var m struct {
			Stream      string `json:"stream"`
			Error       string `json:"error"`
			ErrorDetail struct {
				Message string `json:"message"`
			} `json:"errorDetail"`
		}
		if err := json.Unmarshal(lines.Bytes(), &m); err != nil {
			return fmt.Errorf("decode the engine's message: %w", err)
		}
		if m.ErrorDetail.Message != "" {
			return errors.New(m.ErrorDetail.Message)
		}
		if m.Error != "" {
			return errors.New(m.Error)
		}
		// After this message containerd's image store has a tag without an image, and reports no error.
		if strings.HasPrefix(m.Stream, "Error unpacking image ") {
			return errors.New(strings.TrimSpace(m.Stream))
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read the engine's messages: %w", err)
	}
	return nil
}

// SaveImage returns the image with this reference or ID as an archive, as docker save does. It
// waits up to half an hour for the first byte, because some engines write everything to a file
// first. A Read fails if it gets no byte for two minutes. The caller must call Close, which may end
// the transfer early. See IsNotFound.
func (e *Engine) SaveImage(ctx context.Context, ref string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	c, err := e.docker(ctx)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	stall := newStall(spoolTimeout, cancel)
	body, err := c.ImageSave(ctx, []string{ref})
	stall.pause()
	if err != nil {
		if context.Cause(ctx) == errStalled {
			err = errStalled
		}
		stall.end()
		cancel(nil)
		return nil, fmt.Errorf("save image %s: %w", ref, err)
	}
	return &saved{body, ctx, cancel, stall}, nil
}

// saved is an archive that the engine sends.
type saved struct {
	body   io.ReadCloser
	ctx    context.Context // ends with Close, or when the transfer stalls
	cancel context.CancelCauseFunc
	stall  *stall
}

func (s *saved) Read(p []byte) (int, error) {
	s.stall.resume(stallTimeout)
	n, err := s.body.Read(p)
	s.stall.pause()
	if err != nil && err != io.EOF && context.Cause(s.ctx) == errStalled {
		err = errStalled
	}
	return n, err
}

func (s *saved) Close() error {
	s.stall.end()
	s.cancel(nil)
	return s.body.Close()
}

// LacksSpace reports whether an engine has refused a request for lack of something that another host
// may have: disk space, network addresses or a port.
func LacksSpace(refusal string) bool {
	return slices.ContainsFunc([]string{
		"no space left on device", "disk quota exceeded",
		"address pools have been fully subnetted",
		"non-overlapping IPv4 address pool", // engines before 25
		"no available IPv4 addresses", "no available IPv6 addresses",
		"port is already allocated", "bind: address already in use",
	}, func(words string) bool { return strings.Contains(refusal, words) })
}

const (
	// stallTimeout is how long an engine may neither read more of an archive nor send more of one.
	stallTimeout = 2 * time.Minute
	// spoolTimeout is how long an engine may be silent while it unpacks an archive that it has
	// received completely, or before it sends the first byte of one.
	spoolTimeout = 30 * time.Minute
)

// errStalled is the cause with which a stalled transfer is cancelled.
var errStalled = errors.New("the Docker Engine has stopped reading and does not answer")

// stall is the timer of a transfer. It calls cancel with errStalled when the engine has been silent
// for too long. It is paused while the transfer waits for anything else.
type stall struct {
	mu       sync.Mutex // guards what follows
	timer    *time.Timer
	patience time.Duration
	paused   bool
	ended    bool
}

// newStall returns a running timer.
func newStall(patience time.Duration, cancel context.CancelCauseFunc) *stall {
	return &stall{patience: patience, timer: time.AfterFunc(patience, func() { cancel(errStalled) })}
}

// restart starts the time again, because the engine has answered.
func (s *stall) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.paused && !s.ended {
		s.timer.Reset(s.patience)
	}
}

// pause stops the timer until resume.
func (s *stall) pause() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused = true
	s.timer.Stop()
}

// resume starts the timer with a new limit.
func (s *stall) resume(patience time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused, s.patience = false, patience
	if !s.ended {
		s.timer.Reset(patience)
	}
}

// end stops the timer permanently.
func (s *stall) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.timer.Stop()
}
