package agent

import (
	"net/http"
	"time"

	"ddocker/agent/link"
	"ddocker/internal/clock"
)

const (
	// lapseEvery is how often the key of a running request is checked.
	lapseEvery = 500 * time.Millisecond
	// lapseGrace is how long a stream may then take to tell its client why it ends.
	lapseGrace = 250 * time.Millisecond
)

// watchKey closes the connection of a request whose user's key is revoked or expires, until stop is called. That
// also ends what is no stream of a container, such as a build or a copy.
func (a *agent) watchKey(r *http.Request) (stop func()) {
	peer := link.Caller(r.Context())
	conn, ok := r.Context().Value(connKey{}).(*limitedConn)
	if peer.Node != "" || !ok {
		return func() {}
	}
	done := make(chan struct{})
	lasts := func(d time.Duration) bool {
		select {
		case <-done:
			return false
		case <-time.After(d):
			return true
		}
	}
	first := time.AfterFunc(clock.Until(lapseEvery), func() { // most requests end before
		for {
			if _, err := a.userCaller(peer.Key, ""); err != nil {
				break
			}
			if !lasts(clock.Until(lapseEvery)) {
				return
			}
		}
		a.api.Streams.Open.Lapse(a.api.Streams)
		if lasts(lapseGrace) {
			conn.close()
		}
	})
	return func() {
		first.Stop()
		close(done)
	}
}
