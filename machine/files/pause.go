package files

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
	"ddocker/machine/freezer"
	"ddocker/protocol"
)

const (
	// restFactor is how many times as long as its last pause a container runs before the next one.
	restFactor = 9
	// pausePatience is how long a source tries to begin a pause. It is less than the receiver's stallTimeout.
	pausePatience = 20 * time.Second
)

// Pauser is the part of [engine.Engine] that pauses containers.
type Pauser interface {
	FindWriters(ctx context.Context, id string, paths []string, volume string) ([]string, error)
	Pause(ctx context.Context, ids []string) (resume func() (time.Duration, error), err error)
}

// Pause is the source's verdict on a pass for which it was asked to pause the writers.
type Pause struct {
	// Took is how long they have stood still.
	Took time.Duration `json:"took,omitempty"`
	// Failure is empty if no file has changed from before the first read until after the last.
	Failure protocol.NoPause `json:"failure,omitempty"`
}

// withoutLog returns the parts of a paused pass. The log need not fit the other files, and would be read whole.
func withoutLog(parts []part) []part {
	return slices.DeleteFunc(parts, func(p part) bool { return p.name == partLog })
}

// sendPaused is send with the writers paused, if they can be. The receiver then asks for the verdict with one byte.
func (s *Store) sendPaused(ctx context.Context, conn io.ReadWriter, dirs engine.Directories, q question) {
	parts := withoutLog(partsOf(q.Volumes))
	resume, failure := s.pauseWriters(ctx, q)
	began := tree.Now()
	if failure == nil {
		defer resume()
		s.cfg.Crash.At(crash.FreezeBegun)
		clock.Sleep(ctx, tick) // so a change after a file was read gets a later ctime
	}
	for _, p := range parts {
		if tree.Send(conn, sourceOf(dirs, p)) != nil {
			return
		}
	}
	var verdict Pause
	if failure == nil {
		failure = checkUnchanged(ctx, dirs, parts, began)
		s.cfg.Crash.At(crash.FreezeRead)
		var broken error
		verdict.Took, broken = resume()
		failure = errors.Join(broken, failure)
	}
	if failure != nil && !errors.As(failure, &verdict.Failure) {
		s.cfg.Logger.Warn("containers were not paused for a backup", "err", failure)
		verdict.Failure = protocol.NoPauseFailed
	}
	if _, err := io.ReadFull(conn, make([]byte, 1)); err == nil {
		json.NewEncoder(conn).Encode(verdict)
	}
}

// pauseWriters pauses all containers that can write to the files, or none.
func (s *Store) pauseWriters(ctx context.Context, q question) (resume func() (time.Duration, error), err error) {
	ctx, cancel := context.WithTimeout(ctx, pausePatience)
	defer cancel()
	writers, err := s.cfg.Pauser.FindWriters(ctx, q.Container, q.Volumes, q.Volume)
	if err != nil {
		return nil, err
	}
	if err := s.cfg.CheckPause(ctx, Source{Node: s.cfg.Self, Container: q.Container, Volume: q.Volume}, writers); err != nil {
		return nil, err
	}
	var turns []func()
	endTurns := func() {
		for _, done := range turns {
			done()
		}
	}
	for _, id := range writers {
		done, err := s.turns.Lock(ctx, "pause of "+id) // no stage has such a name
		if err != nil {
			endTurns()
			return nil, protocol.NoPauseRecent
		}
		turns = append(turns, done)
	}
	thaw, err := s.cfg.Pauser.Pause(ctx, writers)
	if err != nil {
		endTurns()
		return nil, err
	}
	resume = sync.OnceValues(func() (time.Duration, error) {
		took, err := thaw()
		time.AfterFunc(restFactor*took, endTurns)
		return took, err
	})
	time.AfterFunc(freezer.Limit, func() { resume() }) // whatever the receiver does
	return resume, nil
}

// checkUnchanged finds the writers that were not paused: a container that has started meanwhile, or a process of the host.
func checkUnchanged(ctx context.Context, dirs engine.Directories, parts []part, since time.Time) error {
	for _, p := range parts {
		if changed, err := tree.HasChanged(ctx, sourceOf(dirs, p), since); err != nil {
			return err
		} else if changed {
			return protocol.NoPauseDisturbed
		}
	}
	return nil
}

// receivePaused makes one more pass, during which the source pauses the writers, unless the last one was too slow for that.
func (in *intake) receivePaused(ctx context.Context) error {
	if in.reading > freezer.Limit {
		in.pulled.Pause.Failure = protocol.NoPauseSlow
		return nil
	}
	in.pausing = true
	_, err := in.receive(ctx, nil)
	if err == nil && in.pulled.Pause.Failure == "" {
		in.pulled.Change = nil
	}
	return err
}

// askVerdict ends a paused pass.
func (in *intake) askVerdict(from *stream) error {
	_, err := from.Write([]byte{'?'})
	if err == nil {
		err = json.NewDecoder(io.LimitReader(from, maxMessage)).Decode(&in.pulled.Pause)
	}
	if err != nil {
		return fmt.Errorf("ask whether the files stood still while they were copied to %s: %w", in.cfg.Name, err)
	}
	return nil
}
