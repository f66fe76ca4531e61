package agent

import (
	"context"
	"net/http"
	"path"
	"strings"
	"time"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/node/gpus"
)

const (
	// readyTimeout is how long a starting agent waits for its GPUs, because a driver or an engine may hang.
	readyTimeout = 15 * time.Second
	readyPause   = 20 * time.Millisecond
)

// serveClient serves the API. Requests that would get a wrong answer from a starting agent wait until it is ready.
func (a *agent) serveClient(w http.ResponseWriter, r *http.Request) {
	if !a.waiting.isOver() && a.serveWhileWaiting(w, r) {
		return
	}

	if a.gpus != nil && needsReadyAgent(r.URL.Path, a.Cfg.IsFirstStart) {
		select {
		case <-a.ready:
		case <-r.Context().Done():
			return
		}
	}
	a.api.ServeHTTP(w, r)
}

// needsReadyAgent reports whether a route must wait. After a restart the ledger knows the host already, so only
// requests that may claim a GPU wait. Pings never do, because Docker's client gives them only two seconds.
func needsReadyAgent(route string, isFirstStart bool) bool {
	switch path.Base(route) {
	case "_ping":
		return false
	case "create", "start", "restart":
		return isFirstStart || strings.Contains(route, "/containers/")
	}
	return isFirstStart
}

// becomeReady waits until the cluster can grant this host's GPUs, and then lets all requests through.
func (a *agent) becomeReady(ctx context.Context) {
	defer close(a.ready)
	if a.gpus == nil { // the machine is simulated
		return
	}
	if _, hasLeader := a.Log.Leader(); !hasLeader && !a.Cfg.IsFirstStart {
		return // nothing can be granted or reported
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := a.engine.Ping(ctx); err != nil {
		a.Cfg.Logger.Warn("this host takes no containers until its Docker Engine answers: start Docker, or set --docker-host", "err", err)
		return
	}
	a.node.GPUs.Verify(ctx, gpus.AnyAge)
	for a.members.IsFounding() || !a.isRegistered() {
		if !clock.Sleep(ctx, readyPause) {
			break
		}
	}
	if ctx.Err() != nil || !a.gpus.State().Known {
		a.Cfg.Logger.Warn(`this host's GPUs are not known yet: see "ddocker doctor"`)
		return
	}
	a.warnOfRole()
	a.warnOfFirstSettings()
}

// isRegistered reports whether the ledger has this host, its first observation, and all GPUs that it can offer.
func (a *agent) isRegistered() bool {
	n := ledger.See(a.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(a.ID.NodeID()) })
	if n == nil || n.IsJoining() {
		return false
	}
	return len(n.Capacity.GPUs) >= len(a.node.GPUs.ToRegister(n.Capacity.GPUs))
}

// warnOfFirstSettings logs what the only host of a new cluster cannot satisfy of the file of --config.
func (a *agent) warnOfFirstSettings() {
	if !a.Cfg.IsFirstStart || a.Cfg.Join != "" {
		return
	}
	unmet := ledger.See(a.Log, func(l *ledger.Ledger) request.UnmetSettings { return request.FindUnmetSettings(l, l.Settings()) })
	for _, warning := range unmet.Warnings() {
		a.Cfg.Logger.Warn(warning + `; add a host, or run "ddocker config set NAME VALUE"`)
	}
}
