package fleet

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/internal/clock"
)

// question is a kind of question to one host. List is the path of a list, or "" for all other questions.
type question struct{ node, list string }

func questionOf(node, path string) question {
	_, path = wire.SplitVersion(path)
	if !slices.Contains([]string{wire.PathContainers, "/images/json", "/volumes", "/networks", local.PathAudit}, path) {
		path = ""
	}
	return question{node, path}
}

// errStuck ends a question to an engine that answers pings.
var errStuck = errors.New("its Docker Engine takes too long to answer")

// WhileBusy runs ask, which requests a path from one of many hosts. Its context ends after Patience, unless the host's engine
// answers pings. The host is noted as silent if a ping or the connection fails, but never because an answer is slow.
func (h *Hosts) WhileBusy(ctx context.Context, id, path string, ask func(context.Context) error) error {
	q, began := questionOf(id, path), time.Now()
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(Patience/3, func() { cancel(h.pingUntilLate(waiting, q, began)) }).Stop()

	err := ask(waiting)
	switch {
	case err == nil, wire.IsEngineError(err):
		h.Mu.Lock()
		delete(h.stuck, q)
		h.Mu.Unlock()
	case errors.Is(context.Cause(waiting), errStuck):
		return errStuck
	case ctx.Err() == nil && !errors.Is(err, ErrSilent):
		h.NoteSilent(id)
	}
	return err
}

// pingUntilLate returns when a ping fails, or with errStuck when the question has had its time.
func (h *Hosts) pingUntilLate(ctx context.Context, q question, began time.Time) error {
	for wait := Patience - Patience/3; ; wait = PingLateness {
		soon, cancel := context.WithTimeout(ctx, wait)
		_, err := h.Do(soon, http.MethodGet, q.node, "/_ping", nil)
		cancel()
		if err != nil {
			return context.DeadlineExceeded
		}

		limit := h.limitFor(q)
		left := limit - time.Since(began)
		if !clock.Sleep(ctx, min(left, ProbeEvery)) {
			return ctx.Err()
		}
		if left > ProbeEvery {
			continue
		}

		if limit > Patience {
			h.Mu.Lock()
			h.stuck[q] = time.Now()
			h.Mu.Unlock()
		}
		return errStuck
	}
}

// limitFor returns how long an engine that answers pings may take for a question.
func (h *Hosts) limitFor(q question) time.Duration {
	h.Mu.Lock()
	isStuck := time.Since(h.stuck[q]) < stuckFor
	h.Mu.Unlock()

	switch {
	case isStuck:
		return Patience
	case q.list == "", h.api.Unschedulable(q.node): // an engine also answers pings while its containerd hangs
		return BusyLateness
	}
	return ListLateness
}
