package local

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path"
	"regexp"
	"strings"
	"time"

	"ddocker/api/wire"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

const (
	// The pause after a pass is passPauseFactor times as long as the pass, within these limits.
	passPauseFactor   = 10
	shortestPassPause = 2 * time.Second
	longestPassPause  = 30 * time.Second
)

// fileChangesPath matches [protocol.PathFileChanges].
var fileChangesPath = regexp.MustCompile(`^` + strings.Replace(protocol.PathFileChanges, "{}", `([^/]+)`, 1) + `$`)

// sendFileChanges serves [protocol.PathFileChanges].
func (l *Local) sendFileChanges(w http.ResponseWriter, r *http.Request, container string) {
	query := r.URL.Query()
	l.addStamp(w, r, container)
	if query.Get(protocol.QueryStamp) == protocol.OnlyStamp {
		if _, err := l.admitCopy(r, container); err != nil {
			wire.FailWith(w, err)
		}
		return
	}

	s := newChangeWriter(w, query.Get(protocol.QueryMatch))
	known, err := io.ReadAll(http.MaxBytesReader(w, r.Body, protocol.MaxKnownFiles))
	if err := cmp.Or(err, json.Unmarshal(known, &s.known)); err != nil || s.known == nil {
		wire.Fail(w, http.StatusBadRequest, "the list of the files that were fetched before is invalid or too long: fetch a smaller directory")
		return
	}
	at := path.Join("/", query.Get("path"))
	if wire.ParseBool(query.Get("follow")) {
		err = l.followFiles(r.Context(), s, container, at)
	} else {
		err = s.pass(func() error { return l.walkArchive(r.Context(), s, container, at) })
	}
	switch {
	case err == nil:
		s.out.Close()
	case s.hasBegun():
		l.Cfg.Logger.Debug("the changes of files broke off", "container", container, "err", err)
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	default:
		wire.FailWith(w, err)
	}
}

// followFiles sends changes until the container has ended.
func (l *Local) followFiles(ctx context.Context, s *changeWriter, container, at string) error {
	for {
		var in struct {
			State struct{ Running, Paused bool }
		}
		if err := cmp.Or(l.admitEntry(ctx, container), l.Inspect(ctx, container, &in)); err != nil || !in.State.Running {
			return err
		}
		began := time.Now()
		err := s.pass(func() error {
			if in.State.Paused {
				return nil
			}
			return l.walkRunning(ctx, s, container, at)
		})
		if err != nil {
			return err
		}
		if !clock.Sleep(ctx, min(max(passPauseFactor*time.Since(began), shortestPassPause), longestPassPause)) {
			return ctx.Err()
		}
	}
}

// walkRunning looks at a container's files from inside, where unchanged files need not be read. If the agent cannot enter containers,
// the engine must read everything. So it must for a colleague, who would otherwise get all mounts and /proc.
func (l *Local) walkRunning(ctx context.Context, s *changeWriter, container, at string) error {
	done, err := l.admitWay(ctx, container, false)
	if err != nil {
		return err
	}
	defer done()
	if !isForColleague(ctx) {
		if c, err := l.Cfg.Engine.Enter(ctx, container); err == nil {
			defer c.Close()
			return c.Walk(at, s.visit)
		}
	}
	err = l.walkArchive(ctx, s, container, at)
	if refusal, is := errors.AsType[*wire.StatusError](err); is && refusal.Status == http.StatusNotFound {
		return nil
	}
	return err
}

func (l *Local) walkArchive(ctx context.Context, s *changeWriter, container, at string) error {
	archive, err := wire.OpenArchive(ctx, l, container, at)
	if err != nil {
		return err
	}
	defer archive.Close()
	if opened, _ := archive.(wire.Archive); opened.Incomplete != "" {
		s.w.Header().Set(protocol.HeaderIncomplete, opened.Incomplete)
		defer func() { _ = s.beat() }() // it flushes the last files, and the walk fails anyway
	}
	return wire.WalkArchive(archive, func(h *tar.Header, content io.Reader) error {
		h.ChangeTime = time.Time{} // an engine's times are too coarse to show that a file is unchanged
		return s.visit(h, func() (io.ReadCloser, error) { return io.NopCloser(content), nil })
	})
}
