package apiclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/moby/term"

	"ddocker/cli/console"
)

// errStalled ends a transfer in which no data moves.
var errStalled = fmt.Errorf(`no data was transferred for %v: check the hosts with "ddocker nodes" and try again`, ChangeTimeout)

// Transfer calls do, which transfers images. There is no limit on the whole transfer. But do must
// read through the readers that watch returns: its context ends when they read nothing for
// ChangeTimeout.
func Transfer(ctx context.Context, do func(ctx context.Context, watch func(io.Reader) io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := time.AfterFunc(ChangeTimeout, func() { cancel(errStalled) })
	defer patience.Stop()
	err := do(ctx, func(r io.Reader) io.Reader { return watched{r, patience} })
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// watched restarts the timer whenever data arrives. It hides the Close method of the reader, so
// that only the reader's owner closes it.
type watched struct {
	io.Reader
	patience *time.Timer
}

func (w watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if n > 0 {
		w.patience.Reset(ChangeTimeout)
	}
	return n, err
}

// ShowProgress prints docker's progress messages on out: as bars on a terminal, otherwise as lines
// without the bars. If one of the messages is an error, it returns that error.
func ShowProgress(messages io.Reader, out io.Writer) error {
	out = console.Raw(out) // it draws bars
	fd, terminal := term.GetFdInfo(out)
	err := jsonmessage.DisplayJSONMessagesStream(messages, out, fd, terminal, nil)
	var reported *jsonmessage.JSONError
	if err == nil || errors.As(err, &reported) {
		return err
	}
	return fmt.Errorf(`the ddocker agent broke off the transfer (%w): check the result with "ddocker images"`, err)
}
