package engine

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/machine/engine/inside"
)

// Signalled says which programs of a container have got the signal of [Engine.Terminate]. The values are stored.
type Signalled int

// The steps of a termination.
const (
	SignalledNone   Signalled = iota
	SignalledOthers           // all but the first process
	SignalledAll              // the engine is asked for the stop, and ends it also without the caller
)

// Terminate is [Engine.Stop] with a grace that all programs of the container can use. An engine signals only the first
// process, which may be a shell. Terminate also signals the others that handle the stop signal, as far as it can see
// them. It calls note with each step. When it is repeated with the last of those as done, it does not signal them again.
//
// The container ends with its first process. So if the engine's signal may end that, it comes after the others have
// ended: at the latest after half of the grace for a program that handles it, and else at the end. The workers of a launcher
// and the program of a wrapper have the whole grace. A container in which no program would get the signal has none.
func (e *Engine) Terminate(ctx context.Context, id string, grace time.Duration, done Signalled, note func(Signalled)) error {
	return e.stopAll(ctx, id, grace, ifHeard, done, note)
}

// Interrupt is [Engine.Terminate] for a container that is to run again at once. Its grace ends when all programs that
// handle the stop signal have ended: a shell or a sleep at the top would let all of it pass.
func (e *Engine) Interrupt(ctx context.Context, id string, grace time.Duration) error {
	return e.stopAll(ctx, id, grace, untilSaved, SignalledNone, func(Signalled) {})
}

// AbandonStop is for a container that runs on although an earlier life of the agent may have begun one of these stops, as after
// a preemption that is called off or a move that is aborted. It lets the launchers go on that such a stop has left paused.
func (e *Engine) AbandonStop(id string) {
	switch {
	case e.resume != nil:
		e.resume(id)
	case e.local:
		inside.ResumeLaunchers(id)
	}
}

// patience says how much of the grace a first process gets that does not handle the stop signal.
type patience int

const (
	ifHeard    patience = iota // all if another program handles it, so that a script can copy the checkpoint
	untilSaved                 // as much as the other programs take
)

func (e *Engine) stopAll(ctx context.Context, id string, grace time.Duration, patient patience, done Signalled, note func(Signalled)) error {
	defer e.pauses.admit(ctx, id)() // frozen programs could not use their grace
	if others := e.findUnreached(ctx, id); others != nil {
		defer others.Close()
		if done == SignalledNone && !others.IsEmpty() {
			others.Signal()
			done = SignalledOthers
			note(done)
		}
		began, before := time.Now(), map[inside.Hearing]time.Duration{inside.Handled: grace / 2, inside.Fatal: grace}[others.First]
		if others.HasLaunchers() || patient == untilSaved && others.First == inside.Dropped {
			before = grace
		}
		waiting, cancel := context.WithTimeout(ctx, before)
		defer cancel()
		others.Wait(waiting)
		grace = max(0, grace-time.Since(began))
		switch {
		case patient == untilSaved: // a shell may have a trap for its end
			grace = map[inside.Hearing]time.Duration{inside.Handled: grace, inside.Fatal: time.Second}[others.First]
		case others.First == inside.Dropped && done == SignalledNone:
			grace = 0
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	note(SignalledAll)
	err := e.Stop(ctx, id, new(int((grace+time.Second-1)/time.Second)))
	if err != nil && ctx.Err() == nil {
		note(min(done, SignalledOthers))
	}
	return err
}

// findUnreached returns the programs that the engine's stop signal would miss, or nil if they are hidden.
// It lets a paused container go on, as the engine's stop would.
func (e *Engine) findUnreached(ctx context.Context, id string) (others *inside.Unreached) {
	if !e.local {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil
	}
	in, err := c.ContainerInspect(ctx, id)
	if err != nil || in.State == nil || in.Config == nil {
		return nil
	}
	signal := parseSignal(cmp.Or(in.Config.StopSignal, "TERM"))
	if signal <= 0 {
		return nil
	}
	if others = inside.FindUnreached(in.ID, in.State.Pid, signal); others != nil && in.State.Paused {
		c.ContainerUnpause(ctx, id) // after an error, the stop does it
	}
	return others
}

// parseSignal reads a signal as --stop-signal takes it. It returns 0 for the names of real-time signals, which are
// meant for systemd.
func parseSignal(text string) unix.Signal {
	if n, err := strconv.Atoi(text); err == nil {
		return unix.Signal(n)
	}
	return unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(text), "SIG"))
}
