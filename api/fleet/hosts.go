package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
)

const (
	// Patience is how long a list waits for a host that does not answer. It waits only once, so the
	// list is complete within a second. Other short questions to a host have the same limit.
	Patience = 900 * time.Millisecond
	// lateness is how long a request waits for the only engine that can answer it: on a busy
	// machine an engine is late, and that is no failure. PingLateness is the time in which it must
	// answer a ping, to show that it works at all.
	lateness     = 30 * time.Second
	PingLateness = 5 * time.Second
	// BusyLateness is how long a question to many hosts waits for an engine that answers pings in the meantime, and so is only
	// busy. A list waits for ListLateness, because its time grows with its rows. Without the engine's containers it would be
	// wrong, and clients would create them again.
	BusyLateness = 5 * time.Second
	ListLateness = time.Minute
	// stuckFor is how long an engine that has used up that time without an answer gets only Patience for the same question.
	stuckFor = 5 * time.Minute
	// ProbeEvery is how often a host that did not answer is asked again.
	ProbeEvery = 2 * time.Second
	// maxProbing is how many silent hosts are asked at a time. If an overloaded cluster asked them all,
	// the handshakes alone would keep it overloaded.
	maxProbing = 2
	// askPause, for each host of the cluster, is the pause after AskServers.
	askPause = 200 * time.Millisecond
	// maxConnecting is how many new connections the questions to all hosts make at a time.
	maxConnecting = 64
)

// Hosts asks many engines at once, and remembers which ones did not answer. A dead or hung host
// costs one bounded wait. After that, nothing waits for it until it answers a probe.
type Hosts struct {
	api                   *Fleet
	silent                chan string   // the hosts to probe until they answer
	asking                atomic.Bool   // AskServers is running or pausing
	probing, probingAgain chan struct{} // have an entry for each probe under way: see answersProbe
	connecting            chan struct{} // see AwaitConnecting

	Mu       sync.Mutex                   // guards the fields below; the keys are IDs of nodes
	Missed   map[string]bool              // those that did not answer in time
	cut      map[string]bool              // those that could not even be connected to
	stuck    map[question]time.Time       // when they answered pings, but not the question
	Heard    map[string]time.Time         // when they answered last
	Versions map[string]APIRange          // the API versions of their engines, if known
	able     map[string]request.Abilities // the features of their engines, if known
	about    map[string]string            // what readAbout has read
}

// NewHosts returns the hosts of a, all of which are expected to answer.
func NewHosts(a *Fleet) *Hosts {
	return &Hosts{api: a, silent: make(chan string, 64), Missed: map[string]bool{}, cut: map[string]bool{}, stuck: map[question]time.Time{},
		connecting: make(chan struct{}, maxConnecting), probing: make(chan struct{}, maxProbing), probingAgain: make(chan struct{}, maxProbing),
		about: map[string]string{},
		Heard: map[string]time.Time{}, Versions: map[string]APIRange{}, able: map[string]request.Abilities{}}
}

// Host is a node of the cluster.
type Host struct{ ID, Name string }

// All returns every node of the cluster, by name. This node is always among them: after a start
// without a quorum the ledger may know no node yet.
func (h *Hosts) All() []Host {
	var list []Host
	h.api.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			list = append(list, Host{n.Node, n.Name})
		}
	})
	self := Host{h.api.Cfg.Self, h.api.Cfg.Name}
	if !slices.ContainsFunc(list, func(n Host) bool { return n.ID == self.ID }) {
		list = append(list, self)
	}
	return list
}

// Name returns the name of the node that people use.
func (h *Hosts) Name(id string) string {
	name := id
	h.api.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(id); n != nil {
			name = n.Name
		}
	})
	return name
}

// Answers reports whether the node is expected to answer.
func (h *Hosts) Answers(id string) bool {
	h.Mu.Lock()
	defer h.Mu.Unlock()
	return !h.Missed[id] && (id == h.api.Cfg.Self || h.api.Cfg.Alive(id))
}

// AgentAnswers reports whether the node is expected to answer a question that does not need its engine.
func (h *Hosts) AgentAnswers(id string) bool {
	return id == h.api.Cfg.Self || h.Answers(id) || h.api.Unschedulable(id) && !h.api.Gone(id) && h.api.Reachable(id)
}

// NoteSilent notes that the node did not answer in time. From then on it is probed until it answers.
func (h *Hosts) NoteSilent(id string) {
	h.Mu.Lock()
	known := h.Missed[id]
	h.Missed[id] = true
	h.Mu.Unlock()
	if known {
		return
	}
	select {
	case h.silent <- id:
	default:
		h.restore(id) // too many silent hosts to probe: the next request asks it again
	}
}

// Unreached notes that the node could not be connected to.
func (h *Hosts) Unreached(id string) {
	h.Mu.Lock()
	h.cut[id] = true
	h.Mu.Unlock()
	h.NoteSilent(id)
}

// NoteAnswer notes that the node has answered.
func (h *Hosts) NoteAnswer(id string) {
	h.api.Cfg.Machines.Heard(id)

	h.Mu.Lock()
	defer h.Mu.Unlock()
	h.Heard[id] = time.Now()
}

// restore notes that the node answers again.
func (h *Hosts) restore(id string) {
	h.Mu.Lock()
	defer h.Mu.Unlock()
	delete(h.Missed, id)
	delete(h.cut, id)
}

// CheckAlive returns an error unless the node answers now. It is for requests that must not be sent
// twice: on an old connection to a machine that was unplugged, a request gets neither an error nor
// an answer.
func (h *Hosts) CheckAlive(ctx context.Context, id string) error {
	h.Mu.Lock()
	lately := time.Since(h.Heard[id]) < time.Second
	h.Mu.Unlock()
	if lately || id == h.api.Cfg.Self {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	_, err := h.Do(ctx, http.MethodGet, id, local.PathHere, nil)
	return err
}

// AskServers finds out which of raft's servers that are expected to answer do not. It does nothing if
// it did so a moment ago: all nodes of an overloaded cluster call it all the time.
func (h *Hosts) AskServers(ctx context.Context) {
	if !h.asking.CompareAndSwap(false, true) {
		return
	}
	defer time.AfterFunc(time.Duration(len(h.All()))*askPause, func() { h.asking.Store(false) })
	var asking sync.WaitGroup
	servers := h.api.Cfg.Raft.Servers()
	for _, one := range h.All() {
		isServer := slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == one.ID })
		if isServer && one.ID != h.api.Cfg.Self && h.Answers(one.ID) {
			asking.Go(func() {
				if _, err := h.Get(ctx, one.ID, local.PathHere, nil); err != nil && ctx.Err() == nil {
					h.Unreached(one.ID)
				}
			})
		}
	}
	asking.Wait()
}

// Run probes the hosts that do not answer, until ctx ends.
func (h *Hosts) Run(ctx context.Context, running *sync.WaitGroup) {
	for {
		select {
		case id := <-h.silent:
			running.Go(func() { h.probe(ctx, id) })
		case <-ctx.Done():
			return
		}
	}
}

func (h *Hosts) probe(ctx context.Context, id string) {
	tick := time.NewTicker(ProbeEvery)
	defer tick.Stop()
	for turns := h.probing; ; turns = h.probingAgain {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		gone := ledger.See(h.api.Cfg.Log, func(l *ledger.Ledger) bool { return l.GoneNode(id) != nil }) // removed from the cluster
		if gone || !h.api.Gone(id) && h.answersProbe(ctx, id, turns) {
			h.restore(id)
			return
		}
	}
}

// answersProbe pings a host in its turn. First probes have turns of their own, so that a host that was
// late once does not wait behind those that hang.
func (h *Hosts) answersProbe(ctx context.Context, id string, turns chan struct{}) bool {
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return false
	}
	_, err := h.Get(ctx, id, "/_ping", nil)
	return err == nil
}

// Get sends a GET request to one node's engine and returns the body of the answer. It waits no
// longer than a list does.
func (h *Hosts) Get(ctx context.Context, id, path string, query url.Values) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	return h.Do(ctx, http.MethodGet, id, path, query)
}

// GetOf is like Get, but waits longer if there are no others that could answer.
func (h *Hosts) GetOf(ctx context.Context, id, path string, others int) ([]byte, error) {
	if others > 0 {
		return h.Get(ctx, id, path, nil)
	}
	ctx, cancel := context.WithTimeout(ctx, lateness)
	defer cancel()
	return h.Do(ctx, http.MethodGet, id, path, nil)
}

// Do sends a request without a body to a node's engine, and returns the body of the answer. The
// error of a refusal is a *wire.StatusError.
func (h *Hosts) Do(ctx context.Context, method, id, path string, query url.Values) ([]byte, error) {
	_, body, err := h.Exchange(ctx, method, id, path, query)
	return body, err
}

// Exchange is like Do, and also returns the headers of the answer.
func (h *Hosts) Exchange(ctx context.Context, method, id, path string, query url.Values) (http.Header, []byte, error) {
	if version, _ := wire.SplitVersion(path); version == "" && !unversioned(path) {
		path = "/v" + wire.OwnVersion + path
	}
	u := url.URL{Scheme: "http", Host: "ddocker", Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), nil)
	if err != nil {
		return nil, nil, err
	}
	resp, err := h.Transport(id).RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	h.NoteAnswer(id)
	h.upgraded(id, resp.Header.Get("Api-Version"))
	body, err := wire.ReadAnswer(path, resp.Body)
	if err != nil {
		return nil, nil, err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		var m struct{ Message string }
		if json.Unmarshal(body, &m); m.Message == "" {
			m.Message = http.StatusText(resp.StatusCode)
		}
		return nil, nil, &wire.StatusError{Status: resp.StatusCode, Message: m.Message}
	}
	return resp.Header, body, nil
}

// unversioned reports whether the path has the same answer in all versions of the API, or is not
// Docker's.
func unversioned(path string) bool {
	return path == "/_ping" || path == "/version" || strings.HasPrefix(path, "/ddocker/")
}

// Transport returns what carries requests to the Local of a node.
func (h *Hosts) Transport(id string) http.RoundTripper {
	if id == h.api.Cfg.Self {
		return inProcess{h.api.Local}
	}
	return h.api.Cfg.Peer(id)
}

// ErrSilent is the error of a host that was not asked, because it did not answer before.
var ErrSilent = errors.New("does not answer")

// Answer is the answer of one host.
type Answer struct {
	Host
	Header http.Header
	Body   []byte
	Err    error
}

// Each asks all hosts the same question at once, and returns one answer for each host, by name.
func (h *Hosts) Each(ctx context.Context, path string, query url.Values) []Answer {
	list := h.All()
	answers := make([]Answer, len(list))
	var asking sync.WaitGroup
	for i, one := range list {
		answers[i] = Answer{Host: one, Err: ErrSilent}
		if !h.Answers(one.ID) && !(strings.HasPrefix(path, "/ddocker/") && h.AgentAnswers(one.ID)) {
			continue
		}
		if h.api.IsMachineSilent(one.ID) {
			continue
		}
		asking.Go(func() {
			defer h.AwaitConnecting(ctx, one.ID)()
			a := &answers[i]
			a.Err = h.WhileBusy(ctx, one.ID, path, func(ctx context.Context) (err error) {
				a.Header, a.Body, err = h.Exchange(ctx, http.MethodGet, one.ID, path, query)
				return err
			})
		})
	}
	asking.Wait()
	return answers
}

// AwaitConnecting delays a question that probably needs a new connection while many others are
// being made. A thousand handshakes at once would all be late, and their hosts count as silent. The
// caller calls done when it has the answer; a silent host yields to the next before that.
func (h *Hosts) AwaitConnecting(ctx context.Context, id string) (done func()) {
	h.Mu.Lock()
	connected := time.Since(h.Heard[id]) < time.Minute
	h.Mu.Unlock()
	if !connected {
		select {
		case h.connecting <- struct{}{}:
			done = sync.OnceFunc(func() { <-h.connecting })
			time.AfterFunc(Patience/3, done)
			return done
		case <-ctx.Done():
		}
	}
	return func() {}
}
