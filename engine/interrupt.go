package engine

import (
	"cmp"
	"context"
	"time"

	"ddocker/engine/inside"
)

// Interrupt is [Engine.Terminate] for a container that is to run again at once. Its grace ends when all programs that
// handle the stop signal have ended: a shell or a sleep at the top would let all of it pass.
func (e *Engine) Interrupt(ctx context.Context, id string, grace time.Duration) error {
	hearing := e.findHearing(ctx, id)
	if hearing == inside.Handled {
		return e.Terminate(ctx, id, grace)
	}
	if others, _ := e.findUnreached(ctx, id); others != nil {
		defer others.Close()
		others.Signal()
		waiting, cancel := context.WithTimeout(ctx, grace)
		defer cancel()
		others.Wait(waiting)
	}
	seconds := 0
	if hearing == inside.Fatal { // a shell may have a trap for its end
		seconds = 1
	}
	return e.Stop(ctx, id, &seconds)
}

// findHearing returns what the engine's stop signal does to a container, and Handled if that is unknown.
func (e *Engine) findHearing(ctx context.Context, id string) inside.Hearing {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil || !e.local {
		return inside.Handled
	}
	in, err := c.ContainerInspect(ctx, id)
	if err != nil || in.State == nil || in.Config == nil {
		return inside.Handled
	}
	if signal := parseSignal(cmp.Or(in.Config.StopSignal, "TERM")); signal > 0 {
		return inside.FindHearing(in.ID, in.State.Pid, signal)
	}
	return inside.Handled
}
