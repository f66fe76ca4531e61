package local

import (
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/api/wire"
)

// inputPath matches the routes that open the input of a program.
var inputPath = regexp.MustCompile(`^/(exec/([^/]+)/start|containers/([^/]+)/attach)$`)

const (
	// The first and the longest pause between two checks of a program whose input has broken off.
	firstPause = time.Second
	maxPause   = time.Minute
	// maxInputs bounds the connections to the engine that are kept open for such programs.
	maxInputs = 1000
)

// input is the connection to the input and output of a program in a container, at this node's
// engine.
//
// Whenever the connection ends, the engine tells the program that its input is complete. So if the
// client's side breaks off in the middle of the input, the connection is kept open. The programs of
// an exec session are killed when one of them tries to read more. A container must not end because
// of a broken cable: it waits for more input as long as this agent runs.
type input struct {
	io.ReadWriteCloser
	local           *Local
	exec, container string
	presence        *presence
	begun           atomic.Bool // a part of the input was sent
	ended           atomic.Bool // all input was sent
	over            atomic.Bool // the program's output has ended
	closing         sync.Once
	reading         chan struct{} // has an entry during a Read: keep may start while the proxy still reads
}

// watchInput wraps the connection in an engine's answer into an input, if it is one to a program.
func (l *Local) watchInput(r *http.Response) {
	_, path := wire.SplitVersion(r.Request.URL.Path)
	names := inputPath.FindStringSubmatch(path)
	way, taken := r.Body.(*wire.HijackedConn)
	if names == nil || !taken || r.Header.Get("Upgrade") != "tcp" {
		return
	}
	in := &input{ReadWriteCloser: way.ReadWriteCloser, local: l, exec: names[2], container: names[3], reading: make(chan struct{}, 1)}
	if in.presence = (&presence{local: l, exec: in.exec}); in.exec == "" {
		in.presence = l.presenceIn(in.container)
	}
	l.inputs.Store(in, nil)
	way.ReadWriteCloser = in
}

// Write sends a part of the input. If the program has ended, Write drops the rest without an error,
// so that the client reads first that the program has ended.
func (in *input) Write(p []byte) (int, error) {
	in.begun.Store(true)
	in.presence.noteInput(p)
	n, err := in.ReadWriteCloser.Write(p)
	if err != nil && in.over.Load() {
		return len(p), nil
	}
	return n, err
}

// CloseWrite tells the program that its input is complete.
func (in *input) CloseWrite() error {
	in.ended.Store(true)
	if half, ok := in.ReadWriteCloser.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Read reads the program's output. At its end the program takes no more input, so the connection
// is closed: a Write under way would otherwise block forever.
func (in *input) Read(p []byte) (int, error) {
	in.reading <- struct{}{}
	n, err := in.ReadWriteCloser.Read(p)
	<-in.reading
	in.presence.noteOutput(n)
	if err != nil {
		in.over.Store(true)
		if n == 0 {
			in.Close()
		}
	}
	return n, err
}

// Close closes the connection, unless the program would take that for the end of its input. Then
// keep closes it later.
func (in *input) Close() (err error) {
	in.closing.Do(func() {
		if in.broken() {
			if in.local.kept.Add(1) <= maxInputs {
				go in.keep()
				return
			}
			in.local.kept.Add(-1)
		}
		err = in.end()
	})
	return err
}

func (in *input) end() error {
	in.local.inputs.Delete(in)
	return in.ReadWriteCloser.Close()
}

func (in *input) broken() bool { return in.begun.Load() && !in.ended.Load() && !in.over.Load() }

// keep holds the connection open until no program waits for more input.
func (in *input) keep() {
	defer in.local.kept.Add(-1)
	defer in.end()
	over := make(chan struct{})
	go func() {
		io.Copy(io.Discard, in) // a program whose output is not read would block
		close(over)
	}()
	for pause := firstPause; in.waits(in.local.life); pause = min(2*pause, maxPause) {
		select {
		case <-over:
			return
		case <-in.local.life.Done():
			return
		case <-time.After(pause):
		}
	}
}

// waits reports whether a program may still want more of an input that has broken off. In an exec
// session it also kills the programs that do.
func (in *input) waits(ctx context.Context) bool {
	var waits, over bool
	var err error
	if in.exec != "" {
		over, err = in.local.Cfg.Engine.KillReaders(ctx, in.exec)
		waits = !over
	} else {
		waits, err = in.local.Cfg.Engine.TakesInput(ctx, in.container)
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		in.local.Cfg.Logger.Debug("cannot check the reader of an interrupted input", "exec", in.exec, "container", in.container, "err", err)
		return true
	}
	return waits
}

// Stop kills the programs that would take the end of this agent for the end of their input, and
// ends what this package does in the background.
func (l *Local) Stop() {
	ctx, cancel := context.WithTimeout(context.Background(), wire.ShutdownTimeout)
	defer cancel()
	var parting sync.WaitGroup
	l.inputs.Range(func(key, _ any) bool {
		if in := key.(*input); in.exec != "" && in.broken() {
			parting.Go(func() { in.waits(ctx) })
		}
		return true
	})
	parting.Wait()
	l.stop()
}
