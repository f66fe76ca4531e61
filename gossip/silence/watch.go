package silence

import (
	"context"
	"net/netip"
	"slices"
	"sort"
	"sync"
	"time"

	"ddocker/gossip"
	"ddocker/internal/clock"
)

const (
	// A probe has many knocks, so that lost packets do not decide it. It outlasts the second after which a kernel repeats
	// an ARP request.
	knocks     = 8
	knockEvery = 200 * time.Millisecond
	// ProbeTakes is how long a probe waits for an answer.
	ProbeTakes = knocks * knockEvery

	// pingEvery is how often a host pings the next one in the ring.
	pingEvery = time.Second

	// The pause between two probes grows with the time for which a node has been watched, from minPause up to pausePerNode
	// for each node of the cluster. So all hosts together probe a machine that stays away about ten times a second.
	minPause     = time.Second
	pausePerNode = 100 * time.Millisecond

	// After a false alarm a host sends no warning for mutePerNode for each node of the cluster. Every warning makes all
	// hosts knock, so an overloaded network would otherwise get more load, growing with the square of their number.
	mutePerNode = time.Second
)

// Gossip is what a Watch needs of [gossip.Gossip].
type Gossip interface {
	Member(id string) (gossip.Member, bool)
	Members() []gossip.Member
	Changed() <-chan struct{}
	Ping(id string, addr netip.AddrPort) bool
	Warn(id string)
}

// Config connects a Watch to the network. All fields are required.
type Config struct {
	Self   string
	Gossip Gossip
	// Nodes returns the size of the cluster, and IsNode whether a node belongs to it.
	Nodes  func() int
	IsNode func(node string) bool
	// Knock makes one attempt to reach a machine, and reports whether it has answered. Each of Pings does the same in another
	// way, if the first knock gets no answer, and repeats by itself. All must return when ctx ends.
	Knock Try
	Pings []Try
}

// Try reports whether the machine of a node has answered.
type Try func(ctx context.Context, node string) bool

// Watch is the [Machines] of an agent. Its methods may be called from any goroutine, also with a view of the ledger.
type Watch struct {
	cfg     Config
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	suspects map[string]*suspect // by node; each has a goroutine
	ring     []gossip.Member     // the members by ID, beginning after this node
	changed  chan struct{}

	falseAlarm time.Time // when this host's last warning proved false
}

// suspect is a node that is being watched. Watch.mu guards it.
type suspect struct {
	began    time.Time
	gone     bool          // gossip has not taken it for alive, when last asked
	back     chan struct{} // buffered by 1: gossip has it again
	answered time.Time     // the machine's latest answer

	since   time.Time     // zero unless the machine is silent
	proved  time.Duration // the silence up to checked
	checked time.Time     // the end of the latest probe
	pause   time.Duration // from then until the next
}

// silentFor counts no more time after the latest probe than the next one should have needed.
func (s *suspect) silentFor(now time.Time) time.Duration {
	return s.proved + min(now.Sub(s.checked), s.pause+ProbeTakes)
}

// New returns a Watch. The caller must call Run.
func New(cfg Config) *Watch {
	w := &Watch{cfg: cfg, suspects: map[string]*suspect{}, changed: make(chan struct{})}
	w.life, w.end = context.WithCancel(context.Background())
	return w
}

// Run follows gossip until ctx ends, and then ends all knocking.
func (w *Watch) Run(ctx context.Context) {
	w.running.Go(w.pingRing)
	for ctx.Err() == nil {
		changed := w.cfg.Gossip.Changed()
		w.mu.Lock()
		members := w.cfg.Gossip.Members()
		for _, m := range members {
			w.noteGossip(m.ID, m.Alive)
		}
		after := sort.Search(len(members), func(i int) bool { return members[i].ID > w.cfg.Self })
		w.ring = slices.Concat(members[after:], members[:after])
		w.announce()
		w.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	w.mu.Lock()
	w.end()
	w.mu.Unlock()
	w.running.Wait()
}

// pingRing pings the next member that is not in doubt. Gossip pings at random, so by itself it may leave a machine out for many seconds.
func (w *Watch) pingRing() {
	var took time.Duration
	for clock.Tick(w.life, pingEvery) {
		w.mu.Lock()
		ring := w.ring
		at := slices.IndexFunc(ring, func(m gossip.Member) bool { return m.Alive && m.ID != w.cfg.Self && w.suspects[m.ID] == nil })
		w.mu.Unlock()
		if at < 0 {
			continue
		}
		next, began := ring[at], time.Now()
		addr, _ := netip.ParseAddrPort(next.Addr)
		// The last ping's time is allowed for, or a slow link would cause a warning each second.
		late := time.AfterFunc(knockEvery+took, func() { w.DoubtFirst(next.ID) })
		if w.cfg.Gossip.Ping(next.ID, addr) {
			late.Stop()
		}
		took = time.Since(began)
	}
}

// noteGossip watches a node that gossip misses, and takes its return for an answer. The caller must hold mu.
func (w *Watch) noteGossip(node string, alive bool) {
	if !alive {
		w.suspect(node, false).gone = true
	} else if s := w.suspects[node]; s != nil && s.gone {
		s.gone, s.answered, s.since = false, time.Now(), time.Time{}
		select {
		case s.back <- struct{}{}:
		default:
		}
	}
}

// announce wakes those who wait for a change. The caller must hold mu.
func (w *Watch) announce() {
	close(w.changed)
	w.changed = make(chan struct{})
}

// Changed implements [Machines].
func (w *Watch) Changed() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

// Of implements [Machines]. A node that gossip has never seen is watched from the first question about it.
func (w *Watch) Of(node string) Verdict {
	if node == w.cfg.Self {
		return Verdict{Witnessed: true}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	m, known := w.cfg.Gossip.Member(node)
	w.noteGossip(node, m.Alive)
	v := Verdict{Gone: !m.Alive, Witnessed: known}
	switch s := w.suspects[node]; {
	case s != nil && !s.since.IsZero():
		v.State, v.Since, v.For = Silent, s.since, s.silentFor(time.Now())
	case v.Gone:
		v.State, v.Since = AgentAway, s.began
	}
	return v
}

// Probe implements [Machines].
func (w *Watch) Probe(ctx context.Context, node string) Verdict {
	if node != w.cfg.Self && w.cfg.IsNode(node) && !w.probe(ctx, node, knocks, false) && ctx.Err() == nil {
		return w.Of(node)
	}
	v := w.Of(node)
	if v.State == Silent {
		v.State, v.For = AgentAway, 0
	}
	return v
}

// Doubt implements [Machines].
func (w *Watch) Doubt(node string) { w.doubt(node, false) }

// DoubtFirst is Doubt for a node that has missed a ping. In a large cluster few hosts notice that, so the others
// are warned if the first knock gets no answer either.
func (w *Watch) DoubtFirst(node string) { w.doubt(node, true) }

func (w *Watch) doubt(node string, warn bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if node != w.cfg.Self {
		w.suspect(node, warn)
	}
}

// Heard implements [Machines].
func (w *Watch) Heard(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s := w.suspects[node]; s != nil && !s.since.IsZero() {
		s.answered, s.since = time.Now(), time.Time{}
		w.announce()
	}
}

// suspect returns the record of a node, and begins to watch the node if there is none. The caller must hold mu.
func (w *Watch) suspect(node string, warn bool) *suspect {
	s := w.suspects[node]
	if s == nil {
		s = &suspect{began: time.Now(), back: make(chan struct{}, 1)}
		if w.suspects[node] = s; w.life.Err() == nil {
			w.running.Go(func() { w.watch(node, s, warn) })
		}
	}
	return s
}

// watch probes a machine until it and its agent answer, or its node is removed.
func (w *Watch) watch(node string, s *suspect, warn bool) {
	for count := knocks; w.life.Err() == nil; warn = false {
		isNode := w.cfg.IsNode(node)
		if isNode {
			w.probe(w.life, node, count, warn && w.mayWarn())
		}
		longest := time.Duration(w.cfg.Nodes()) * pausePerNode
		pause := max(minPause, min(time.Since(s.began)/8, longest))
		w.mu.Lock()
		if !isNode || s.since.IsZero() && !s.gone {
			delete(w.suspects, node)
			w.mu.Unlock()
			return
		}
		s.pause = pause
		w.mu.Unlock()
		select {
		case <-time.After(pause):
		case <-s.back:
		case <-w.life.Done():
		}
		if count = knocks; w.isSilent(s) {
			count = 1 // enough to go on being silent
		}
	}
}

func (w *Watch) mayWarn() bool {
	mute := time.Duration(w.cfg.Nodes()) * mutePerNode
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.falseAlarm) >= mute
}

func (w *Watch) isSilent(s *suspect) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !s.since.IsZero()
}

// probe knocks count times, records the result unless ctx has ended, and reports whether the machine has answered.
func (w *Watch) probe(ctx context.Context, node string, count int, warn bool) (answered bool) {
	began := time.Now()
	answered, warned := w.knock(ctx, node, count, warn)
	w.mu.Lock()
	defer w.mu.Unlock()
	if warned && answered {
		w.falseAlarm = time.Now()
	}
	if ctx.Err() != nil || answered && w.suspects[node] == nil {
		return answered
	}
	s, now := w.suspect(node, false), time.Now()
	wasSilent := !s.since.IsZero()
	switch {
	case answered:
		s.answered, s.since = now, time.Time{}
	case wasSilent:
		s.proved, s.checked = s.silentFor(now), now
	case count == knocks && !s.answered.After(began): // another probe may have got an answer meanwhile
		s.since, s.proved, s.checked = began, ProbeTakes, now
	}
	if wasSilent == s.since.IsZero() {
		w.announce()
	}
	return answered
}

// knock reports whether a machine answers any of count knocks, or a ping, and whether the other hosts were warned. It waits in steps,
// and a late answer to any knock counts: so neither a slow network nor a stall of this agent lets an answer go unnoticed.
func (w *Watch) knock(ctx context.Context, node string, count int, warn bool) (answered, warned bool) {
	var trying sync.WaitGroup
	defer trying.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan struct{}, count+len(w.cfg.Pings))
	start := func(try Try) {
		trying.Go(func() {
			if try(ctx, node) {
				answers <- struct{}{}
			}
		})
	}
	for step := range knocks {
		if step < count {
			start(w.cfg.Knock)
		}
		if step == 1 {
			for _, ping := range w.cfg.Pings {
				start(ping)
			}
			if warn {
				w.cfg.Gossip.Warn(node)
				warned = true
			}
		}
		select {
		case <-answers:
			return true, warned
		case <-ctx.Done():
			return false, warned
		case <-time.After(knockEvery):
		}
	}
	return len(answers) > 0, warned
}
