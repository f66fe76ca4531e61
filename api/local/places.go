package local

import (
	"context"
	"net/http"
	"regexp"
	"strconv"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// PathFree makes a node free the places of its containers that have ended.
const PathFree = "/ddocker/local/free"

// FreePatience is how long a request waits for that.
const FreePatience = time.Second

// stopPath matches the routes that may end a container.
var stopPath = regexp.MustCompile(`^/containers/([^/]+)/(stop|kill)$`)

func (l *Local) freePlaces(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, FreePatience)
	defer cancel()
	l.Cfg.Node.FreePlaces(ctx)
}

// makeReady is [Node.Ready], and takes the places of containers that have just ended if there is no other room.
func (l *Local) makeReady(ctx context.Context, container string) (id string, done func(), err error) {
	if id, done, err = l.Cfg.Node.Ready(ctx, container); !wire.IsRefused(err, ledger.Full) {
		return id, done, err
	}
	l.freePlaces(ctx)
	return l.Cfg.Node.Ready(ctx, container)
}

// mayOutlastGrace reports whether the stop of a restart may take longer than the grace that the limits give. A container
// cannot be preempted during a restart, so such a stop must come before.
func (l *Local) mayOutlastGrace(restart *http.Request, container string) bool {
	var grace time.Duration
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		if p := lg.PlacementOf(container); p != nil && lg.Settings().Limits != nil {
			grace = lg.Settings().Limits.Of(p.Owner).Grace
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

// noteStop returns a writer that tells the node of a successful stop before the client hears of it.
func (l *Local) noteStop(ctx context.Context, w http.ResponseWriter, container string) http.ResponseWriter {
	return &AfterSuccess{ResponseWriter: w, Then: func() error {
		ctx, cancel := context.WithTimeout(ctx, FreePatience)
		defer cancel()
		l.Cfg.Node.Stopped(ctx, container)
		return nil
	}}
}
