package cards

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/node/host"
	"ddocker/sched"
)

// Cards are the GPUs and MIG devices of this host, as the cluster knows them.
type Cards struct {
	*host.Host
	cards cardMemory
	// trying is held during a trial or a sweep, checking during a check of the CDI specification.
	trying, checking host.Mutex
}

// New returns Cards about which nothing is known yet.
func New(h *host.Host) *Cards {
	return &Cards{Host: h, trying: make(host.Mutex, 1), checking: make(host.Mutex, 1), cards: cardMemory{
		closed: map[string]*closure{}, doubts: map[string]doubt{}, gone: map[string]time.Time{}, warned: map[string]string{},
		unlimited: map[string]bool{},
	}}
}

const (
	// ReopenAfter is how long a card stays closed after the last reason for it. So a card that is
	// used now and then costs the log at most two commands in that time.
	ReopenAfter = 30 * time.Second
	// DoubtFor is how long a use by a container that the ledger does not know must last before it
	// counts. The container may have ended just now: the reader is a second or two behind.
	DoubtFor = 5 * time.Second
	// endFor is how long a use by a process outside any container must last before it counts. A
	// process that ends may leave its container before its card. The next reading does not show it.
	endFor = 3 * time.Second
	// LostFor is how long an unused card must be missing from the driver before it is dropped.
	LostFor = time.Minute
	// RegisterEvery is the shortest time between two changes of the registered cards.
	RegisterEvery = 10 * time.Second
)

// reason is why a card is closed.
type reason struct {
	sched.Closure
	// temporary says that the card opens as soon as the reason is gone. Other reasons may come and go, so
	// the card stays closed for a while after them.
	temporary bool
}

func lasting(fault sched.CardFault, why string) reason {
	return reason{Closure: sched.Closure{Fault: fault, Why: why}}
}

// unknownForNow returns a temporary reason why the state of a card is not known.
func unknownForNow(why string) reason {
	return reason{sched.Closure{Fault: sched.CardUnknown, Why: why}, true}
}

// cardMemory is what a node remembers of the host's cards from one look to the next.
type cardMemory struct {
	mu       sync.Mutex           // guards the fields below
	known    bool                 // everything about the cards has been known in this life of the agent
	closed   map[string]*closure  // by UUID
	doubts   map[string]doubt     // by UUID
	gone     map[string]time.Time // when a registered card was first missing from the driver, by UUID
	warned   map[string]string    // the container of which the log warned, by UUID
	plugged  time.Time            // when the registered cards were last changed
	trial    trial
	schedule schedule
	spec     specification
	plain    bool // the engine is known to have no runtime of NVIDIA's
	// unlimited has the UUIDs of the GPUs on which the driver has not had a container's limit.
	unlimited map[string]bool
}

// closure says why a card takes no new containers.
type closure struct {
	why sched.Closure
	// told is when this reason was first reported, seen when there last was any reason.
	told, seen time.Time
	// early closures date from before everything was known in this life of the agent, or have
	// a temporary reason. They end as soon as that has changed.
	early bool
}

// use is a use of a card by a process to which it was not granted. The zero value is none.
type use struct {
	why       sched.Closure
	doubt     time.Duration // how long it must last before it counts
	container string        // the container's name, if it is the cluster's own
	leaver    string        // on a shared GPU, the ID of the container that may have just ended
}

// doubt is since when a card has been in a use that may not count. Kind is that of the use: how
// long it must last before it counts.
type doubt struct {
	kind   time.Duration
	leaver string // as in use: shares may end one after the other for a long time
	since  time.Time
}

// cardView is everything that one look at the cards shows.
type cardView struct {
	state      gpu.State
	registered []sched.Card
	names      map[string]string          // names of the containers that the ledger knows here, by ID
	placed     map[string]bool            // IDs of those that are the cluster's own
	holders    map[string]map[string]bool // IDs of the containers that were given a card, by its UUID
	shared     map[string]bool            // UUIDs of the GPUs of which a placement has or had a share
}

// viewCards reads the ledger first, so that the state of the GPUs is not older.
func (n *Cards) viewCards() *cardView {
	v := &cardView{names: map[string]string{}, placed: map[string]bool{}, holders: map[string]map[string]bool{}, shared: map[string]bool{}}
	hold := func(container, name string, g *sched.Grant) {
		v.names[container] = name
		for _, uuid := range g.GPUs {
			if v.holders[uuid] == nil {
				v.holders[uuid] = map[string]bool{}
			}
			v.holders[uuid][container] = true
		}
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		m := l.Node(n.Cfg.ID)
		if m == nil {
			return
		}
		v.registered = m.Capacity.Cards
		for i := range m.Observed.Containers {
			o := &m.Observed.Containers[i]
			hold(o.ID, o.Name, &o.Grant)
		}
		for _, p := range l.Placed(n.Cfg.ID) {
			hold(p.Container, p.Name, &p.Grant) // under "" where it is not confirmed yet
			v.placed[p.Container] = true
			if place := p.Place(); !place.Share.IsZero() {
				v.shared[place.GPUs[0]] = true
			}
		}
	})
	v.state = n.Cfg.Machine.GPUs()
	return v
}

// foreign returns the use of the card by a process to which it was not granted, if there is one.
func (v *cardView) foreign(c *gpu.Card) use {
	for _, p := range slices.SortedFunc(slices.Values(c.Processes), func(a, b gpu.Process) int { return cmp.Compare(a.PID, b.PID) }) {
		name, known := v.names[p.Container]
		switch {
		case p.Bystander():
		case p.Container == "":
			return use{why: sched.BusyWithProcess(fmt.Sprintf("%s (pid %d, %s)", cmp.Or(p.Command, "a process"), p.PID, cmp.Or(p.User, "unknown user"))), doubt: endFor}
		case v.holders[c.UUID][p.Container]:
		case !known && v.holders[c.UUID][""]: // probably a container that is not confirmed yet
		default:
			u := use{why: sched.BusyWithContainer("container " + name + ", which was not granted it")}
			if !known {
				u = use{why: sched.BusyWithContainer("container " + ledger.Short(p.Container) + ", which the cluster does not know"), doubt: DoubtFor}
			}
			if v.placed[p.Container] {
				u.container = name
			}
			if v.shared[c.UUID] {
				u.doubt, u.leaver = DoubtFor, p.Container
			}
			return u
		}
	}
	return use{}
}

// taken returns who was given the card outside the cluster although the cluster had granted it, or
// "" if there is no such conflict. The card is then closed, but the cluster's own container may
// still start.
func (v *cardView) taken(uuid string) string {
	var ours, others []string
	for id := range v.holders[uuid] {
		if v.placed[id] {
			ours = append(ours, v.names[id])
		} else {
			others = append(others, v.names[id])
		}
	}
	if len(ours) == 0 || len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("container %s, made outside the cluster, though %s was granted it", slices.Min(others), slices.Min(ours))
}

// Closed returns the cards of this host that take no new containers, in the form that the
// ledger stores. A card is closed at once, and opens when there has been no reason for a while.
func (n *Cards) Closed() []ledger.ClosedCard {
	v, now := n.viewCards(), time.Now()
	n.cards.mu.Lock()
	defer n.cards.mu.Unlock()
	return n.cards.settle(n.reasons(v, now), n.cards.knows(v.state), now)
}

// reasons returns why cards are closed at present, by UUID. It is called with the mutex of n.cards
// held.
func (n *Cards) reasons(v *cardView, now time.Time) map[string]reason {
	why, shown := map[string]reason{}, map[string]bool{}
	for i := range v.state.Cards {
		c := &v.state.Cards[i]
		shown[c.UUID] = true
		registered := hasCard(v.registered, c.UUID)
		who, doubtful := n.judgeUse(c.UUID, v.foreign(c), now) // also for cards that are closed for another reason
		was := n.cards.closed[c.UUID]
		if c.Closed != "" {
			why[c.UUID] = reason{sched.Closure{Fault: sched.CardWithheld, Why: c.Closed}, c.Fault == gpu.FaultNoUVM}
		} else if tried := n.cards.notGiven(c.UUID); !tried.IsZero() {
			if n.cards.trial.hasResult() || registered {
				why[c.UUID] = tried
			}
		} else if !who.IsZero() {
			why[c.UUID] = reason{Closure: who}
		} else if both := v.taken(c.UUID); both != "" {
			why[c.UUID] = reason{Closure: sched.BusyWithContainer(both)}
		} else if doubtful && (!registered || !n.cards.known || was != nil && was.early) { // a doubtful use neither closes nor opens a card
			why[c.UUID] = unknownForNow("it is not known yet who uses it")
		}
	}
	for _, r := range v.registered {
		switch {
		case v.state.Fault == gpu.FaultLeftAlone:
			why[r.UUID] = unknownForNow(v.state.Reason)
		case !v.state.Known:
			why[r.UUID] = lasting(sched.CardUnknown, v.state.Reason)
		case !shown[r.UUID]:
			why[r.UUID] = lasting(sched.CardLost, cmp.Or(v.state.Reason, "the driver does not show it"))
		}
	}
	maps.DeleteFunc(n.cards.doubts, func(uuid string, _ doubt) bool { return !shown[uuid] && !hasCard(v.registered, uuid) })
	return why
}

// judgeUse returns who uses a card to which it was not granted, if any. Doubtful reports whether a
// use has not lasted long enough to count. If a container of the cluster is the user, judgeUse logs
// that once.
func (n *Cards) judgeUse(uuid string, u use, now time.Time) (who sched.Closure, doubtful bool) {
	if was := n.cards.doubts[uuid]; was.kind != u.doubt || was.leaver != u.leaver {
		n.cards.doubts[uuid] = doubt{u.doubt, u.leaver, now}
	}
	if now.Sub(n.cards.doubts[uuid].since) < u.doubt {
		return sched.Closure{}, true
	}
	if u.container != "" && n.cards.warned[uuid] != u.container {
		n.cards.warned[uuid] = u.container
		n.Log.Warn("container uses a GPU that it was not granted", "container", u.container, "gpu", uuid)
	}
	return u.why, false
}

// settle updates the closures to the present reasons, and returns the closed cards. Known says that
// the cards, and the way to give them to containers, are known.
func (c *cardMemory) settle(why map[string]reason, known bool, now time.Time) []ledger.ClosedCard {
	c.known = c.known || known
	for uuid, reason := range why {
		was := c.closed[uuid]
		if was == nil || was.why != reason.Closure && (c.known && was.early || now.Sub(was.told) >= ReopenAfter) {
			was = &closure{why: reason.Closure, told: now}
			c.closed[uuid] = was
		}
		was.seen, was.early = now, !c.known || reason.temporary
	}
	var out []ledger.ClosedCard
	for _, uuid := range slices.Sorted(maps.Keys(c.closed)) {
		was := c.closed[uuid]
		if why[uuid].IsZero() && (c.known && was.early || now.Sub(was.seen) >= ReopenAfter) {
			delete(c.closed, uuid)
			delete(c.warned, uuid)
			continue
		}
		out = append(out, ledger.ClosedCard{UUID: uuid, Why: strings.Join(strings.Fields(was.why.String()), " ")})
	}
	return out
}

// Unusable returns which of the granted cards must not be used now, and why, or nil if all can be.
func (n *Cards) Unusable(uuids []string) ledger.Sentence {
	if len(uuids) == 0 {
		return nil
	}
	for _, c := range n.Closed() {
		if slices.Contains(uuids, c.UUID) {
			return ledger.Sentencef("GPU %s of %s is %s", c.UUID, n.Cfg.Name, ledger.NameUnowned(c.Why, c.Closure().Nameless().String()))
		}
	}
	return nil
}

// Run tests how the engine gives GPUs to containers, and reports changes of the cards to the
// cluster, until ctx ends.
func (n *Cards) Run(ctx context.Context) {
	for {
		n.watchSpecification()
		n.tryGPUs()
		n.Report(ctx)
		if n.plugs() {
			n.Kick()
		}
		if !clock.Tick(ctx, host.SampleEvery) {
			return
		}
	}
}

// Report reports the closed cards to the cluster, if the ledger has others.
func (n *Cards) Report(ctx context.Context) {
	known, registered := []ledger.ClosedCard(nil), false
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			known, registered = m.Observed.Cards, true
		}
	})
	if !registered || slices.Equal(known, n.Closed()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	if err := n.AmendObservation(ctx, func(o *ledger.Observe) { o.Cards = n.Closed() }); err != nil {
		n.Log.Debug("unavailable GPUs not reported yet", "err", err)
	}
}

// plugs reports whether the registered cards should be changed now.
func (n *Cards) plugs() bool {
	registered, ok := n.Registered()
	return ok && n.mayPlug(registered, n.ToRegister(registered))
}

// mayPlug reports whether cards may replace the registered ones now.
func (n *Cards) mayPlug(registered, cards []sched.Card) bool {
	if !n.knowsCards() || host.Equal(registered, cards) {
		return false
	}
	n.cards.mu.Lock()
	defer n.cards.mu.Unlock()
	return time.Since(n.cards.plugged) >= RegisterEvery
}

// Registered returns the cards that this host has registered. Ok reports whether the ledger
// knows this host.
func (n *Cards) Registered() (cards []sched.Card, ok bool) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			cards, ok = m.Capacity.Cards, true
		}
	})
	return cards, ok
}

// Register registers the cards, if others are registered. They must be those among which the GPUs of
// the last observation's outsiders were looked up. So the ledger knows who holds a card, and why it
// is closed, before it can grant it.
func (n *Cards) Register(ctx context.Context, cards []sched.Card) error {
	if registered, ok := n.Registered(); !ok || !n.mayPlug(registered, cards) {
		return nil
	}
	now := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) ledger.Register { return l.Node(n.Cfg.ID).Register })
	now.Capacity.Cards = cards
	if err := n.ProposeRegister(ctx, now); err != nil {
		return err
	}
	n.cards.mu.Lock()
	defer n.cards.mu.Unlock()
	n.cards.plugged = time.Now()
	return nil
}

// ToRegister returns the cards that should be registered, given the registered ones. While the
// driver's cards are not known, these stay as they are. A new card is added when a trial has shown
// that the engine gives GPUs to containers. A card that the driver does not show any more is
// closed. It stays, at the end of the list, until no container holds it and it has been missing for
// LostFor.
func (n *Cards) ToRegister(known []sched.Card) []sched.Card {
	state, t := n.Cfg.Machine.GPUs(), n.Cfg.Machine.Topology()
	if !state.Known {
		return known
	}
	held, keepsTraits, keepsShares := map[string]bool{}, false, false
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		keepsTraits, keepsShares = l.KeepsTraits(), l.KeepsShares()
		for _, c := range known {
			held[c.UUID] = l.Host(n.Cfg.ID).Held.HasGPU(c.UUID)
		}
	})
	n.cards.mu.Lock()
	defer n.cards.mu.Unlock()
	given := n.cards.trial.way != engine.NoWay
	out := cards(state.Cards, t, func(c *gpu.Card) bool { return given || hasCard(known, c.UUID) })
	if keepsTraits {
		addTraits(out, &state)
	}
	for _, c := range state.Cards {
		if at := slices.IndexFunc(out, func(s sched.Card) bool { return s.UUID == c.UUID }); keepsShares && at >= 0 && c.Profile == "" {
			out[at].Sharing = n.cards.sharingOf(&c)
		}
	}
	for _, c := range known {
		switch since, missing := n.cards.gone[c.UUID]; {
		case hasCard(out, c.UUID):
			delete(n.cards.gone, c.UUID)
			continue
		case !missing:
			n.cards.gone[c.UUID] = time.Now()
		case time.Since(since) >= LostFor && !held[c.UUID]:
			continue
		}
		out = append(out, sched.Card{UUID: c.UUID, Model: c.Model, Profile: c.Profile, Of: c.Of, Memory: c.Memory, Traits: c.Traits, Sharing: c.Sharing})
	}
	maps.DeleteFunc(n.cards.gone, func(uuid string, _ time.Time) bool { return !hasCard(known, uuid) })
	for i := range out { // a card that the driver does not show is far from all others
		for out[i].Far != nil && len(out[i].Far) < len(out) {
			out[i].Far = append(out[i].Far, gpu.System)
		}
	}
	return out
}

// knowsCards reports whether this life of the agent has found out which cards exist, and how
// containers get them. Until then, the registered cards that this replica shows may be outdated.
func (n *Cards) knowsCards() bool {
	state := n.Cfg.Machine.GPUs()
	n.cards.mu.Lock()
	defer n.cards.mu.Unlock()
	return n.cards.knows(state)
}

// knows reports whether everything about the cards is known: which exist, and how containers get
// them.
func (c *cardMemory) knows(state gpu.State) bool {
	return state.Known && (len(state.Cards) == 0 || c.trial.hasResult())
}

func hasCard(list []sched.Card, uuid string) bool {
	return slices.ContainsFunc(list, func(c sched.Card) bool { return c.UUID == uuid })
}

// cards returns the wanted cards in the form that the scheduler uses, each UUID once: the ledger
// accepts no cards from a host that has a UUID twice.
func cards(list []gpu.Card, t sched.Topology, wanted func(*gpu.Card) bool) (out []sched.Card) {
	var at []int // indices into list
	for i := range list {
		if wanted(&list[i]) && !slices.ContainsFunc(at, func(j int) bool { return list[j].UUID == list[i].UUID }) {
			at = append(at, i)
		}
	}
	for _, i := range at {
		c := &list[i]
		s := sched.Card{UUID: c.UUID, Index: c.Index, Model: c.Model, Profile: c.Profile, Of: c.Of, Memory: c.Memory}
		for _, j := range at {
			if j < len(c.Far) {
				s.Far = append(s.Far, c.Far[j])
			}
		}
		if c.NUMA >= 0 && c.NUMA < len(t.Nodes) {
			s.Near = t.Nodes[c.NUMA]
		}
		out = append(out, s)
	}
	return out
}

// addTraits gives the cards, which the state must show, what decides which images they can run.
func addTraits(cards []sched.Card, state *gpu.State) {
	for i := range cards {
		c := &state.Cards[slices.IndexFunc(state.Cards, func(c gpu.Card) bool { return c.UUID == cards[i].UUID })]
		cards[i].Traits = sched.Traits{Driver: state.Driver, CUDA: state.CUDA, Brand: c.Brand, Arch: c.Arch, Unchecked: state.Unchecked}
	}
}

// Files returns the UUIDs of this host's cards by their device files, as far as the driver
// reports these.
func (n *Cards) Files() map[string]string {
	files := map[string]string{}
	for _, c := range n.Cfg.Machine.GPUs().Cards {
		if c.Node != "" {
			files[c.Node] = c.UUID
		}
	}
	return files
}
