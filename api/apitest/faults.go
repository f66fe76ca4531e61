package apitest

import (
	"net"
	"net/http"
	"sync"
	"syscall"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/internal/crash"
)

// Fail makes the host unreachable, its machine silent, and gossip believe that it is dead.
func (h *Host) Fail() { h.setDown(true, silence.Answers) }

// StopAgent is Fail for a machine that still answers.
func (h *Host) StopAgent() { h.setDown(true, silence.AgentAway) }

// Return undoes Fail and StopAgent.
func (h *Host) Return() { h.setDown(false, silence.Answers) }

func (h *Host) setDown(down bool, machine silence.State) {
	h.w.Mu.Lock()
	defer h.w.Mu.Unlock()
	h.w.Down[h.ID] = down
	h.w.Machines.Set(h.ID, machine)
}

// KillEngine closes the connections to the host's engine, and makes it refuse new ones.
func (h *Host) KillEngine() {
	h.engineDead.Store(true)
	h.Twin.Restart()
}

// PauseAt makes the host's node wait at a step until resume is called, or the test ends.
func (h *Host) PauseAt(step crash.Step) (resume func()) {
	goOn := make(chan struct{})
	h.pauses.Store(step, goOn)
	resume = sync.OnceFunc(func() { close(goOn) })
	h.w.Cleanup(resume)
	return resume
}

func (h *Host) pause(step crash.Step) {
	if goOn, ok := h.pauses.Load(step); ok {
		<-goOn.(chan struct{})
	}
}

// FailAndSettle is Fail, and waits until the cluster has settled.
func (h *Host) FailAndSettle() {
	h.Fail()
	h.w.Settle()
}

// ForgetHeard makes all hosts forget when they last heard from the others.
func (w *World) ForgetHeard() {
	for _, h := range w.Hosts {
		h.API.Hosts.Mu.Lock()
		clear(h.API.Hosts.Heard)
		h.API.Hosts.Mu.Unlock()
	}
}

// LoseMoveAnswers makes the host lose the answers to its first n proposals of a move, though the ledger
// carries them out. between is called after the first one, unless it is nil.
func (h *Host) LoseMoveAnswers(n int, between func(*ledger.Move)) {
	other, attempt := h.w.Log.Replica(), 0
	h.Replica.Before(func(c ledger.Command) {
		if c.Move == nil {
			return
		}
		other.Propose(h.w.Context(), c)
		if attempt++; attempt == 1 && between != nil {
			between(c.Move)
		}
		h.Replica.Cut(attempt <= n)
	})
}

// Unplugged is the transport to a machine that is off: every request fails at once.
type Unplugged struct{}

// RoundTrip returns the error of a host that cannot be reached.
func (Unplugged) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.EHOSTUNREACH}
}

// Deaf is the transport to a machine that was unplugged: no request gets an answer.
type Deaf struct{}

// RoundTrip waits until the client gives up.
func (Deaf) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// RoundTripFunc is a function that serves as an http.RoundTripper.
type RoundTripFunc func(*http.Request) (*http.Response, error)

// RoundTrip calls f.
func (f RoundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// ReplaceAnswer makes the host's engine answer requests for one path with body.
func (h *Host) ReplaceAnswer(path, body string) {
	local := h.API.Local.Proxy
	h.API.Local.Proxy = wire.Forward(OnePath{path, body, local.Transport}, "the Docker Engine", h.API.Log, new(wire.Buffers))
}

// OnePath answers requests for one path itself, and passes the others on to Rest.
type OnePath struct {
	Path, Body string
	Rest       http.RoundTripper
}

// RoundTrip answers the request or passes it on.
func (o OnePath) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, path := wire.SplitVersion(r.URL.Path); path != o.Path {
		return o.Rest.RoundTrip(r)
	}
	w := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	w.Body.WriteString(o.Body)
	return w.Response(r), nil
}
