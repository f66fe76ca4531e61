package engine

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/internal/clock"
	"ddocker/machine/freezer"
	"ddocker/protocol"
)

// The engine does not know of a pause for a backup, but its runtime takes the container for paused, and refuses an exec or a
// commit. A stop would lose a part of its grace. So requests that change a container wait for the end of its pause, and no
// pause begins in the middle of such a request.

// settleTime is how long a request is expected to keep the runtime busy. An engine answers an exec before it starts the process.
const settleTime = time.Second

// changing matches the paths of those requests.
var changing = regexp.MustCompile(`/exec/([^/]+)/start$|/containers/([^/]+)(?:/start|/stop|/restart|/kill|/pause|/unpause|/update|/archive)?$|/commit$`)

// pauses orders pauses and requests. Containers are named by their whole IDs.
type pauses struct {
	mu       sync.Mutex
	over     map[string]chan struct{} // closed at the end of the container's pause
	requests map[string]int           // in progress
	admitted time.Time                // of the latest request
}

// admit waits until a container is not paused, or ctx ends. It is not paused again before done is called.
func (p *pauses) admit(ctx context.Context, id string) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for over := p.over[id]; over != nil && ctx.Err() == nil; over = p.over[id] {
		p.mu.Unlock()
		select {
		case <-over:
		case <-ctx.Done():
		}
		p.mu.Lock()
	}
	p.requests[id]++
	p.admitted = time.Now()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.requests[id]--; p.requests[id] == 0 {
			delete(p.requests, id)
		}
	}
}

// hold makes new requests for the containers wait until release is called. It reports whether the earlier ones have ended.
func (p *pauses) hold(ctx context.Context, ids []string) (release func(), isQuiet bool) {
	p.mu.Lock()
	over, settled := make(chan struct{}), p.admitted.Add(settleTime)
	for _, id := range ids {
		p.over[id] = over
	}
	p.mu.Unlock()
	clock.Sleep(ctx, time.Until(settled))
	p.mu.Lock()
	defer p.mu.Unlock()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, id := range ids {
			delete(p.over, id)
		}
		close(over)
	}, !slices.ContainsFunc(ids, func(id string) bool { return p.requests[id] > 0 })
}

// admitRequest is [pauses.admit] for the container that a request changes, if there is one.
func (e *Engine) admitRequest(req *http.Request) (done func()) {
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		return func() {}
	}
	ctx, match := req.Context(), changing.FindStringSubmatch(req.URL.Path)
	if match == nil {
		return func() {}
	}
	session, id := match[1], match[2]
	if session == "" && id == "" {
		id = req.URL.Query().Get("container")
	}
	if session != "" {
		e.pauses.mu.Lock()
		e.pauses.admitted = time.Now()
		isAnyPaused := len(e.pauses.over) > 0
		e.pauses.mu.Unlock()
		if !isAnyPaused {
			return func() {}
		}
		if c, err := e.docker(ctx); err == nil {
			in, _ := c.ContainerExecInspect(ctx, session) // after an error the request itself fails, too
			id = in.ContainerID
		}
	}
	return e.pauses.admit(ctx, id)
}

// FindWriters returns the sorted IDs of the running containers that can write to the files of a copy: to the layer of the
// container with this whole ID and its volumes at these paths, or else to the named volume.
func (e *Engine) FindWriters(ctx context.Context, id string, paths []string, volume string) (writers []string, err error) {
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	all, err := c.ContainerList(ctx, container.ListOptions{All: true})
	if err != nil {
		return nil, fmt.Errorf("list containers: %w", err)
	}
	copied := map[string]bool{volume: true}
	for _, one := range all {
		for _, m := range one.Mounts {
			copied[m.Name] = copied[m.Name] || one.ID == id && slices.Contains(paths, m.Destination)
		}
	}
	writes := func(m container.MountPoint) bool { return m.RW && m.Name != "" && copied[m.Name] }
	for _, one := range all {
		runs := one.State == container.StateRunning || one.State == container.StatePaused
		if runs && (one.ID == id || slices.ContainsFunc(one.Mounts, writes)) {
			writers = append(writers, one.ID)
		}
	}
	slices.Sort(writers)
	return writers, nil
}

// Pause freezes containers until resume is called, at most for [freezer.Limit]. Resume may be called repeatedly. It returns how
// long they have stood still, and a [protocol.NoPause] unless that lasted until its first call. Two pauses of one container must
// not overlap.
func (e *Engine) Pause(ctx context.Context, ids []string) (resume func() (time.Duration, error), err error) {
	release, isQuiet := e.pauses.hold(ctx, ids)
	if !isQuiet {
		release()
		return nil, protocol.NoPauseDisturbed
	}
	thaw, err := e.freeze(ctx, ids)
	if err != nil {
		release()
		return nil, err
	}
	began := time.Now()
	resume = sync.OnceValues(func() (time.Duration, error) {
		defer release()
		err := thaw()
		switch took := time.Since(began); {
		case took >= freezer.Limit, errors.Is(err, freezer.ErrLate):
			return freezer.Limit, protocol.NoPauseSlow
		case err != nil:
			e.log.Warn("the pause for a backup has ended early", "err", err)
			return took, protocol.NoPauseDisturbed
		default:
			return took, nil
		}
	})
	time.AfterFunc(freezer.Limit, func() { resume() })
	return resume, nil
}

// freezeGroups is [Config.Freeze] for a real engine. It leaves out containers that have ended or that a user has paused.
func (e *Engine) freezeGroups(ctx context.Context, ids []string) (thaw func() error, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*settleTime) // requests are waiting
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	var groups []string
	for _, id := range ids {
		in, err := c.ContainerInspect(ctx, id)
		if err != nil && !IsNotFound(err) {
			return nil, fmt.Errorf("inspect container %.12s: %w", id, err)
		}
		if err != nil || in.State.Pid == 0 || in.State.Paused {
			continue
		}
		group := freezer.FindGroup(e.root, string(process{e.root, in.State.Pid}.read("cgroup")), id)
		if group == "" {
			return nil, protocol.NoPauseUnsupported
		}
		groups = append(groups, group)
	}
	return freezer.Freeze(freezer.Notes, groups)
}
