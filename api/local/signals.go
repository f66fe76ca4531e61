package local

import (
	"bufio"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/engine/inside"
)

// sessionTimeout is how long a signal waits for its exec session to start.
const sessionTimeout = 10 * time.Second

// signals returns a stream that takes the names of signals for an exec session, one a line. When the
// stream ends, for whatever reason, the session is hung up.
func (l *Local) signals(exec string) (net.Conn, error) {
	if _, taken := l.attended.LoadOrStore(exec, nil); taken {
		return nil, errors.New("it has a stream for signals already")
	}
	ours, theirs := net.Pipe()
	go func() {
		defer l.attended.Delete(exec)
		var s inside.Session
		var gone error
		for names := bufio.NewScanner(ours); names.Scan(); {
			if gone == nil {
				s, gone = l.started(exec)
			}
			if gone == nil {
				s.Signal(unix.SignalNum("SIG" + names.Text())) // an unknown name is 0, which has no effect
			}
		}
		ours.Close()
		if s, err := l.started(exec); err == nil {
			l.hangUp(s)
		}
	}()
	return theirs, nil
}

// started returns the process of an exec session, as soon as there is one.
func (l *Local) started(exec string) (inside.Session, error) {
	ctx, cancel := context.WithTimeout(l.life, sessionTimeout)
	defer cancel()
	for pause := 20 * time.Millisecond; ; pause *= 2 {
		s, err := l.Cfg.Engine.Session(ctx, exec)
		if !errors.Is(err, engine.ErrNotStarted) || !clock.Sleep(ctx, pause) {
			return s, err
		}
	}
}

// HangUpOrphans hangs up the ssh sessions whose connections ended with the previous agent. It looks
// three times: a busy engine may not answer at first, or not know yet the process of a new session.
func (l *Local) HangUpOrphans(ctx context.Context) {
	for _, pause := range []time.Duration{0, 2 * time.Second, sessionTimeout} {
		if clock.Sleep(ctx, pause) {
			l.hangUpUnattended(ctx)
		}
	}
}

// hangUpUnattended hangs up the ssh sessions without a stream for signals. A client opens that stream
// before it starts its session.
func (l *Local) hangUpUnattended(ctx context.Context) {
	sessions, err := l.Cfg.Engine.Sessions(ctx)
	if err != nil {
		l.Cfg.Logger.Debug("cannot look for ssh sessions of the previous agent", "err", err) // they also end with the engine
	}
	sessions = slices.DeleteFunc(sessions, func(s inside.Session) bool { return !s.OfSSH() })
	for exec := range l.attended.Range {
		if len(sessions) == 0 {
			return
		}
		switch attended, err := l.started(exec.(string)); {
		case err == nil:
			sessions = slices.DeleteFunc(sessions, func(s inside.Session) bool { return s == attended })
		case !errors.Is(err, engine.ErrNotStarted) && !errors.Is(err, engine.ErrEnded) && !engine.IsNotFound(err):
			return // it may be any of them
		}
	}
	for _, s := range sessions {
		l.hangUp(s)
	}
}

// hangUp hangs a session up in the background, unless that is under way.
func (l *Local) hangUp(s inside.Session) {
	if _, begun := l.hungUp.LoadOrStore(s, nil); !begun {
		go func() {
			defer l.hungUp.Delete(s)
			s.HangUp(l.life, &l.watches)
		}()
	}
}
