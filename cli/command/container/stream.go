package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/moby/term"

	"ddocker/cli/command"
	"ddocker/cli/console"
)

// stream connects the user's terminal or pipes to a process in a container.
type stream struct {
	conn       types.HijackedResponse
	stdin      bool // pass standard input on to the process
	tty        bool
	detachKeys []byte // detach when the user types these
	resize     func(ctx context.Context, height, width uint) error
}

// detachKeys parses a key sequence such as "ctrl-p,ctrl-q", which is docker's default.
func detachKeys(text string) ([]byte, error) {
	keys, err := term.ToBytes(cmp.Or(text, "ctrl-p,ctrl-q"))
	if err != nil {
		return nil, command.ExitError{Code: 125, Err: fmt.Errorf("understand --detach-keys %q: %w", text, err)}
	}
	return keys, nil
}

// errDetached means that the user detached and the process keeps running.
var errDetached error = term.EscapeError{}

// join copies in both directions until the process closes its output, the user detaches
// (errDetached), or ctx ends. A pending read of standard input cannot be canceled: its goroutine
// stays behind.
func join(ctx context.Context, a *command.App, s stream) error {
	ctx, cancel := context.WithCancel(ctx)
	var resizing sync.WaitGroup
	defer resizing.Wait()
	defer cancel()
	defer s.conn.Close()
	if s.tty && s.stdin {
		restore, err := a.RawTerminal()
		if err != nil {
			return err
		}
		defer restore()
	}
	if s.tty {
		resizing.Go(func() { a.FollowSize(ctx, s.resize) })
	}
	output, input := make(chan error, 1), make(chan error, 1)
	go func() { output <- copyOutput(a, s) }()
	if s.stdin {
		go func() { input <- copyInput(a, s) }()
	}
	for {
		select {
		case err := <-output:
			return err
		case err := <-input:
			if errors.Is(err, errDetached) {
				return errDetached
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func copyOutput(a *command.App, s stream) error {
	var err error
	if s.tty {
		_, err = io.Copy(console.Raw(a.Stdout), s.conn.Reader)
	} else {
		_, err = stdcopy.StdCopy(console.Raw(a.Stdout), console.Raw(a.Stderr), s.conn.Reader)
	}
	if err != nil {
		return fmt.Errorf("read the container's output: %w", err)
	}
	return nil
}

// copyInput copies standard input to the process, and then closes that direction. join ignores its
// errors: a broken connection also shows in copyOutput.
func copyInput(a *command.App, s stream) error {
	in := a.Stdin
	if s.tty && console.IsTerminal(in) {
		in = a.System.ReadKeys(in)
	}
	if s.tty {
		in = term.NewEscapeProxy(in, s.detachKeys)
	}
	if _, err := io.Copy(s.conn.Conn, in); err != nil {
		return err
	}
	return s.conn.CloseWrite()
}
