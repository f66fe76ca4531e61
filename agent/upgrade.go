package agent

import (
	"context"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ddocker/internal/clock"
	"ddocker/protocol"
)

// "ddocker setup --upgrade" tells the agents of a restart by files in this directory.
const (
	upgradeDir = "/run/ddocker-setup"
	filePaused = "paused" // an agent of the cluster restarts
	fileHeld   = "held"   // it is not this one
)

const (
	// noticeLife is the age at which such a file counts no more: its setup hangs.
	noticeLife = time.Minute
	// finishTime is how long the requests under way may take before the restart.
	finishTime = 5 * time.Second
	// sequelTime is how long after fileHeld a command that has begun may still start its process.
	sequelTime = 2 * time.Second
)

// upgradeGate keeps clients' requests from failing while an upgrade restarts an agent.
type upgradeGate struct {
	dir    string // empty: there are no upgrades
	active atomic.Int64
}

// notice reports whether a file counts, and its age.
func (g *upgradeGate) notice(name string) (age time.Duration, counts bool) {
	if g.dir == "" {
		return 0, false
	}
	file, err := os.Stat(filepath.Join(g.dir, name))
	if err != nil {
		return 0, false
	}
	age = time.Since(file.ModTime()).Abs()
	return age, age < noticeLife
}

// handler lets requests wait while another agent restarts, which they may need.
func (g *upgradeGate) handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for g.holds(r.URL.Path) {
			if !clock.Sleep(r.Context(), 50*time.Millisecond) {
				return
			}
		}
		g.active.Add(1)
		defer g.active.Add(-1)
		h.ServeHTTP(w, r)
	})
}

func (g *upgradeGate) holds(route string) bool {
	age, held := g.notice(fileHeld)
	if !held || path.Base(route) == "_ping" || route == protocol.PathNodes { // setup watches the nodes
		return false
	}
	sequel := strings.Contains(route, "/exec/") || slices.Contains([]string{"attach", "wait", "start", "resize"}, path.Base(route))
	return !sequel || age > sequelTime
}

// grace returns how long a stopping agent serves the requests under way.
func (g *upgradeGate) grace() time.Duration {
	if _, paused := g.notice(filePaused); paused {
		return finishTime
	}
	return stopTimeout
}

// outlast returns a context that ends with stop, but during an upgrade only after the requests under
// way: they need the log and the other nodes.
func (g *upgradeGate) outlast(stop context.Context) context.Context {
	if g.dir == "" {
		return stop
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	context.AfterFunc(stop, func() {
		defer cancel()
		_, busy := g.notice(filePaused)
		for end := time.Now().Add(finishTime); busy && time.Now().Before(end); busy = g.active.Load() > 0 {
			time.Sleep(2 * requestTimeout) // new connections have sent their requests by then
		}
	})
	return ctx
}
