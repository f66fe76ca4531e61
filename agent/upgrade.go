package agent

import (
	"context"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// "ddocker setup --upgrade" writes this file on each host while it restarts the agents.
const filePaused = "/run/ddocker-setup/paused"

const (
	// pauseLife is the age at which that file counts no more: its setup hangs.
	pauseLife = time.Minute
	// finishTime is how long the requests under way may take before the restart.
	finishTime = 5 * time.Second
)

// upgradeGate keeps clients' requests from failing while an upgrade restarts the agents.
type upgradeGate struct {
	file   string // empty: there are no upgrades
	active atomic.Int64
}

// isPaused reports whether setup is restarting the agents.
func (g *upgradeGate) isPaused() bool {
	file, err := os.Stat(g.file)
	return err == nil && time.Since(file.ModTime()).Abs() < pauseLife
}

// handler counts the requests under way.
func (g *upgradeGate) handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.active.Add(1)
		defer g.active.Add(-1)
		h.ServeHTTP(w, r)
	})
}

// grace returns how long a stopping agent serves the requests under way.
func (g *upgradeGate) grace() time.Duration {
	if g.isPaused() {
		return finishTime
	}
	return stopTimeout
}

// outlast returns a context that ends with stop, but during an upgrade only after the requests under
// way: they need the log and the other nodes.
func (g *upgradeGate) outlast(stop context.Context) context.Context {
	if g.file == "" {
		return stop
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	context.AfterFunc(stop, func() {
		defer cancel()
		busy := g.isPaused()
		for end := time.Now().Add(finishTime); busy && time.Now().Before(end); busy = g.active.Load() > 0 {
			time.Sleep(2 * requestTimeout) // new connections have sent their requests by then
		}
	})
	return ctx
}
