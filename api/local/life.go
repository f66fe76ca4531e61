package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// The requests that start, stop, rename or remove a container reach the engine in the turn of the container's runner.

const (
	// QueryRun is the number of the run that a stop or a signal means: see [ledger.Placement.Run].
	QueryRun = "ddocker.run"
	// QueryReadied marks a start that has begun with a request to PathReady. A stop between the two wins.
	QueryReadied = "ddocker.readied"
	// HeaderInService says that the asked node does not know the container as displaced. Its replica may be behind.
	HeaderInService = "Ddocker-In-Service"
	// PathReady makes a container ready that rests or was dispatched from the queue, and returns the ID of the container that will run.
	PathReady = "/ddocker/local/ready"
	// PathYield makes a container rest that cannot start for lack of its volumes.
	PathYield = "/ddocker/local/yield"
	// PathFree makes a node free the places of its containers that have ended. QueryUnstarted names a placement whose
	// container does not keep its place for a first start either.
	PathFree       = "/ddocker/local/free"
	QueryUnstarted = "unstarted"

	// startTimeout limits how long an engine may take to start a container, and stopTimeout to stop one.
	startTimeout = 10 * time.Minute
	stopTimeout  = time.Hour
)

// lifePath matches the method and path of those requests, but for the removal.
var lifePath = regexp.MustCompile(`^POST /containers/([^/]+)/(start|restart|stop|kill|rename)$`)

// serveLife carries out such a request, and reports whether it was one.
func (l *Local) serveLife(w http.ResponseWriter, r *http.Request, version, path string) (served bool) {
	container, isContainer := strings.CutPrefix(path, "/containers/")
	verb := ""
	if match := lifePath.FindStringSubmatch(r.Method + " " + path); match != nil {
		container, verb = match[1], match[2]
	}
	// send passes the request on for the container that has the placement by now.
	send := func(w http.ResponseWriter, r *http.Request, id string) {
		l.passLife(w, r, version, strings.Replace(path, container, id, 1), id)
	}
	var err error
	switch {
	case verb == "start", verb == "restart":
		// The runner checks the start, too. But a refused one must not stop the container, take resources or fetch files.
		if err = l.Check(r.Context(), container, ledger.Occasion(verb)); err == nil && verb == "restart" {
			err = l.stopIfNeeded(r, version, container)
		}
		if err == nil {
			err = l.start(w, r, container, ledger.Occasion(verb), send)
		}
	case verb == "stop", verb == "kill" && AsksToEnd(r):
		err = l.stopRun(w, r, container, send)
	case verb == "rename":
		err = l.Cfg.Node.RenameContainer(r.Context(), container, func(id string) { send(w, r, id) })
	case isContainer && r.Method == http.MethodDelete && !wire.ParseBool(r.URL.Query().Get("link")):
		err = l.remove(w, r, container, send)
	default:
		return false
	}
	if err != nil {
		wire.FailWith(w, err)
	}
	return true
}

// passLife passes a request for a container to the engine. The runner stops a job's member itself, unless the request names a signal.
func (l *Local) passLife(w http.ResponseWriter, r *http.Request, version, path, id string) {
	query, isStop := r.URL.Query(), strings.HasSuffix(path, "/stop")
	seconds, invalid := strconv.Atoi(cmp.Or(query.Get("t"), "0")) // the engine words the refusal
	if (isStop || strings.HasSuffix(path, "/restart")) && invalid == nil && query.Get("signal") == "" {
		var grace *int
		if query.Get("t") != "" {
			grace = &seconds
		}
		detach := strings.HasSuffix(r.URL.Path, "/stop") && wire.ParseBool(query.Get(protocol.QueryDetach))
		switch stopped, err := l.Cfg.Node.StopMember(id, grace, !detach); {
		case err != nil:
			wire.FailWith(w, fmt.Errorf("stop container %s on host %s: %w", ledger.Short(id), l.Cfg.Name, err))
			return
		case stopped && isStop:
			w.WriteHeader(http.StatusNoContent)
			return
		case stopped: // the grace may have used up the time for the start
			ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), startTimeout)
			defer cancel()
			r = r.WithContext(ctx)
		}
	}
	l.pass(w, r, version, path)
}

// checkInService refuses a change to a displaced container if the client means its successor, or does not know that it was given up.
func (l *Local) checkInService(r *http.Request, container string) (err error) {
	if r.Header.Get(HeaderInService) == "" || r.Method == http.MethodGet || r.Method == http.MethodHead {
		return nil
	}
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		if d := lg.Record(ledger.Target{Node: l.Cfg.Self, Container: container}); d.Past.Name != "" {
			err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
				`container %s was removed or replaced while host %s was unreachable: see "ddocker ps -a", and repeat this if you mean a newer container of that name`, d.Past.Name, d.Host)}
		}
	})
	return err
}

// sender passes a request to the engine, for the container with this ID.
type sender func(w http.ResponseWriter, r *http.Request, id string)

func (l *Local) start(w http.ResponseWriter, r *http.Request, container string, cause ledger.Occasion, send sender) error {
	check := func() error {
		if err := l.checkInService(r, container); err != nil || !r.URL.Query().Has(QueryReadied) {
			return err
		}
		return l.Cfg.Node.CheckUnstopped(container)
	}
	if err := check(); err != nil { // before any volume is fetched
		return err
	}
	done, sent := func() {}, false
	defer func() { done() }()
	admit := func() error {
		if err := check(); err != nil { // the start may have waited for a leader, a volume, or the container's stop
			return err
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), startTimeout)
		defer cancel()
		release, err := l.Alone(ctx, container)
		if err == nil {
			done = release
		}
		return err
	}
	err := l.Cfg.Node.StartContainer(r.Context(), container, cause, admit, func(id string) {
		sent = true
		// An engine starts the container even if the client has gone. Until it answers, the container must keep its place.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), startTimeout)
		defer cancel()
		l.WriteJobFiles(ctx, id)
		send(w, r.WithContext(ctx), id)
	})
	if err == nil && !sent {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// ready makes a container ready to start: see PathReady.
func (l *Local) ready(w http.ResponseWriter, r *http.Request) {
	container := r.URL.Query().Get("container")
	// A start that will be refused takes no resources, and does not recreate a job's member, which would lose its exit code.
	if ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) bool { return lg.PlacementOf(container).State() == ledger.StateResting }) {
		if err := l.Check(r.Context(), container, ledger.OnStart); err != nil {
			wire.FailWith(w, err)
			return
		}
	}
	id, err := l.Cfg.Node.ReadyContainer(r.Context(), container)
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	wire.Reply(w, http.StatusOK, map[string]string{"Id": id})
}

// stopIfNeeded stops a container that a restart recreates, or that may be slow to stop, with the terms of that request.
func (l *Local) stopIfNeeded(restart *http.Request, version, container string) error {
	must, err := l.Cfg.Node.MustStopFirst(restart.Context(), container)
	if err != nil || (!must && !l.mayOutlastGrace(restart, container)) {
		return err
	}
	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	err = l.Cfg.Node.StopForRestart(restart.Context(), container, func(id string) { l.passLife(answer, restart, version, "/containers/"+id+"/stop", id) })
	if err == nil && answer.Status >= http.StatusBadRequest {
		return wire.ReadError(answer.Response(nil))
	}
	return err
}

// mayOutlastGrace reports whether the stop of a restart may take longer than the grace that the limits give. A container
// cannot be preempted during a restart, so such a stop must come before. With --rm it is never preempted, and a stop would remove it.
func (l *Local) mayOutlastGrace(restart *http.Request, container string) bool {
	var grace time.Duration
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		if p := lg.PlacementOf(container); p != nil && !p.AutoRemove && (p.Spare || lg.Settings().Limits != nil) {
			grace = lg.Settings().Limits.Of(p.CountsFor()).Grace
		}
	})
	if grace == 0 {
		return false
	}
	seconds, err := strconv.Atoi(restart.URL.Query().Get("t"))
	if err != nil {
		var in struct{ Config struct{ StopTimeout int } }
		l.Inspect(restart.Context(), container, &in) // after an error the restart fails, too
		seconds = in.Config.StopTimeout
	}
	return seconds < 0 || seconds > int(grace/time.Second)
}

// SignalOf returns the name or number of the signal of a kill, without "SIG". It is KILL for any other request.
func SignalOf(r *http.Request) string {
	signal := strings.TrimPrefix(strings.ToUpper(r.URL.Query().Get("signal")), "SIG")
	if signal == "" || signal == "9" || !strings.HasSuffix(r.URL.Path, "/kill") {
		return "KILL"
	}
	return signal
}

// AsksToEnd reports whether a stop or a kill is meant to end a program. Docker's command passes on other signals, too, such as
// that of a resized terminal.
func AsksToEnd(r *http.Request) bool {
	return slices.Contains([]string{"KILL", "HUP", "1", "INT", "2", "QUIT", "3", "TERM", "15"}, SignalOf(r))
}

// stopRun passes a stop or a signal on, and acknowledges it when it will last.
func (l *Local) stopRun(w http.ResponseWriter, r *http.Request, container string, send sender) (err error) {
	var run *uint64
	if number, err := strconv.ParseUint(r.URL.Query().Get(QueryRun), 10, 64); err == nil {
		run = &number
	}
	answer := &wire.Recorder{Headers: http.Header{}}
	deliver := func(id string) bool {
		// An engine goes on with a stop whose client has gone, and the runner must know for how long.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), stopTimeout)
		defer cancel()
		defer context.AfterFunc(l.life, cancel)()
		send(answer, r.WithContext(ctx), id)
		return answer.Status == http.StatusNoContent
	}
	prevented := false
	if signal := SignalOf(r); signal == "KILL" {
		prevented, err = l.Cfg.Node.StopContainer(r.Context(), container, run, deliver)
	} else {
		err = l.Cfg.Node.SignalContainer(r.Context(), container, run, signal == "HUP" || signal == "1", deliver)
	}
	wasIdle := slices.Contains([]int{http.StatusNotModified, http.StatusNotFound, http.StatusConflict}, answer.Status)
	switch {
	case err != nil:
		return err
	case prevented && wasIdle:
		w.WriteHeader(http.StatusNoContent)
	default:
		maps.Copy(w.Header(), answer.Headers)
		w.WriteHeader(cmp.Or(answer.Status, http.StatusBadGateway))
		w.Write(answer.Body.Bytes())
	}
	return nil
}

// remove tells the cluster about a removal before the client gets the answer.
func (l *Local) remove(w http.ResponseWriter, r *http.Request, container string, send sender) error {
	ctx, query := r.Context(), r.URL.Query()
	return l.Cfg.Node.RemoveContainer(ctx, container, wire.ParseBool(query.Get("force")), func(id string) {
		l.Cfg.Crash.At(crash.RemoveBegun)
		absent := func() error { return l.Cfg.Node.ReleaseAbsent(ctx, id) }
		keep := l.watchVolumes(context.WithoutCancel(ctx), id, r.URL)
		send(&AfterSuccess{ResponseWriter: w, Then: func() error { return errors.Join(keep(), l.removed(ctx, id)) }, NotFound: absent}, r, id)
	})
}

// removed tells the cluster about a removal before the client gets the answer.
func (l *Local) removed(ctx context.Context, container string) error {
	l.Cfg.Crash.At(crash.RemoveDone)
	err := l.Cfg.Node.Removed(ctx, container)
	l.Cfg.Crash.At(crash.RemoveReleased)
	return err
}
