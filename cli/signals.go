package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
)

// interruption is the cause of a context that a signal ended.
type interruption struct{ signal syscall.Signal }

// Error returns the name of the signal.
func (i interruption) Error() string { return i.signal.String() }

// untilSignal returns a context that the first SIGINT or SIGTERM cancels. The next signal has its
// default effect: it kills the process.
func untilSignal(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		defer signal.Stop(signals)
		select {
		case <-ctx.Done():
		case s := <-signals:
			cancel(interruption{s.(syscall.Signal)})
		}
	}()
	return ctx, func() { cancel(nil) }
}

// interrupted returns the exit code of a program that a signal ended, or 0 if no signal did.
func interrupted(ctx context.Context) int {
	var by interruption
	if errors.As(context.Cause(ctx), &by) {
		return 128 + int(by.signal)
	}
	return 0
}

// signalGrace is how long a command may take to end by itself after a signal.
const signalGrace = 2 * time.Second

// handlesSignals reports whether a command passes signals on, or has work to finish or undo after a signal.
func handlesSignals(a *command.App, c *cobra.Command) bool {
	ofAgent := slices.Concat(append(slices.Collect(maps.Values(a.Offline)), a.Extra)...)
	if slices.Contains(ofAgent, c) || slices.Contains(ofAgent, c.Parent()) {
		return true
	}
	return slices.Contains([]string{"attach", "start", "debug", "move", "web"}, c.Name())
}

// exitIfStuck calls exit if the command is not done soon after a signal, unless the command lingers on purpose. A command cannot
// watch its context while it computes, or blocks on a pipe or a file.
func exitIfStuck(ctx context.Context, done <-chan struct{}, lingers *atomic.Bool, exit func(code int)) {
	<-ctx.Done()
	if interrupted(ctx) == 0 {
		return
	}
	select {
	case <-done:
	case <-time.After(signalGrace):
		if !lingers.Load() {
			exit(interrupted(ctx))
		}
	}
}

// exitOnThirdSignal ends the program at the third signal, like docker's main does. An attached run
// passes signals on to its container, which may ignore them.
func exitOnThirdSignal(ctx context.Context, streams dockercommand.Streams) {
	<-ctx.Done()
	if interrupted(ctx) == 0 {
		return
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	<-signals
	<-signals
	streams.In().RestoreTerminal()
	streams.Out().RestoreTerminal()
	fmt.Fprintln(streams.Err(), "\ngot 3 SIGTERM/SIGINTs, forcefully exiting")
	os.Exit(1)
}
