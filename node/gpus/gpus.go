package gpus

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

// Inventory has the GPUs and MIG devices of this host, as the cluster knows them.
type Inventory struct {
	*host.Host
	gpus gpuMemory
	// trying is held during a trial or a sweep, checking during a check of the CDI specification.
	trying, checking host.Mutex
}

// New returns an Inventory about which nothing is known yet.
func New(h *host.Host) *Inventory {
	return &Inventory{Host: h, trying: make(host.Mutex, 1), checking: make(host.Mutex, 1), gpus: gpuMemory{
		unavailable: map[string]*unavailability{}, doubts: map[string]doubt{}, gone: map[string]time.Time{}, warned: map[string]string{},
		unlimited: map[string]bool{}, watches: map[string]*memoryWatch{},
	}}
}

const (
	// ReopenAfter is how long a GPU stays unavailable after the last reason for it. So a GPU that is
	// used now and then costs the log at most two commands in that time.
	ReopenAfter = 30 * time.Second
	// DoubtFor is how long a use by a container that the ledger does not know must last before it
	// counts. The container may have ended just now: the reader is a second or two behind.
	DoubtFor = 5 * time.Second
	// endFor is how long a use by a process outside any container must last before it counts. A
	// process that ends may leave its container before its GPU. The next reading does not show it.
	endFor = 3 * time.Second
	// LostFor is how long an unused GPU must be missing from the driver before it is dropped.
	LostFor = time.Minute
	// RegisterEvery is the shortest time between two changes of the registered GPUs.
	RegisterEvery = 10 * time.Second
)

// reason is why a GPU is unavailable.
type reason struct {
	sched.Unavailability
	// temporary says that the GPU opens as soon as the reason is gone. Other reasons may come and go, so
	// the GPU stays unavailable for a while after them.
	temporary bool
}

func lasting(fault sched.GPUFault, why string) reason {
	return reason{Unavailability: sched.Unavailability{Fault: fault, Why: why}}
}

// unknownForNow returns a temporary reason why the state of a GPU is not known.
func unknownForNow(why string) reason {
	return reason{sched.Unavailability{Fault: sched.GPUUnknown, Why: why}, true}
}

// gpuMemory is what a node remembers of the host's GPUs from one look to the next.
type gpuMemory struct {
	mu          sync.Mutex                 // guards the fields below
	known       bool                       // everything about the GPUs has been known in this life of the agent
	unavailable map[string]*unavailability // by UUID
	doubts      map[string]doubt           // by UUID
	watches     map[string]*memoryWatch    // by UUID
	gone        map[string]time.Time       // when a registered GPU was first missing from the driver, by UUID
	warned      map[string]string          // the container of which the log warned, by UUID
	plugged     time.Time                  // when the registered GPUs were last changed
	trial       trial
	schedule    schedule
	spec        specification
	plain       bool // the engine is known to have no runtime of NVIDIA's
	// unlimited has the UUIDs of the GPUs on which the driver has not had a container's limit.
	unlimited map[string]bool
}

// unavailability says why a GPU takes no new containers.
type unavailability struct {
	why sched.Unavailability
	// told is when this reason was first reported, seen when there last was any reason.
	told, seen time.Time
	// early reasons date from before everything was known in this life of the agent, or have
	// a temporary reason. They end as soon as that has changed.
	early bool
}

// use is a use of a GPU by a process to which it was not granted. The zero value is none.
type use struct {
	why       sched.Unavailability
	doubt     time.Duration // how long it must last before it counts
	container string        // the container's name, if it is the cluster's own
	leaver    string        // the ID of the container that may have just ended
}

// doubt is since when a GPU has been in a use that may not count. Kind is that of the use: how
// long it must last before it counts.
type doubt struct {
	kind   time.Duration
	leaver string // as in use: containers may end one after the other for a long time
	since  time.Time
}

// gpuView is everything that one look at the GPUs shows.
type gpuView struct {
	state      gpu.State
	registered []sched.GPU
	names      map[string]string          // names of the containers that the ledger knows here, by ID
	placed     map[string]bool            // IDs of those that are the cluster's own
	holders    map[string]map[string]bool // IDs of the containers that were given a GPU, by its UUID
	shared     map[string]bool            // UUIDs of the GPUs of which a placement has or had a share
	shares     map[string]int64           // in bytes, by the IDs of their containers
	granted    map[string]bool            // IDs of the cluster's containers that have or had any GPU
}

// viewGPUs reads the ledger first, so that the state of the GPUs is not older.
func (n *Inventory) viewGPUs() *gpuView {
	v := &gpuView{
		names: map[string]string{}, placed: map[string]bool{}, holders: map[string]map[string]bool{},
		shared: map[string]bool{}, shares: map[string]int64{}, granted: map[string]bool{},
	}
	hold := func(container, name string, g *sched.Grant) {
		v.names[container] = name
		v.shares[container] = g.Share.Bytes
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
		v.registered = m.Capacity.GPUs
		for i := range m.Observed.Containers {
			o := &m.Observed.Containers[i]
			hold(o.ID, o.Name, &o.Grant)
		}
		for _, p := range l.Live(n.Cfg.ID) {
			hold(p.Container, p.Name, &p.Grant) // under "" where it is not confirmed yet
			v.placed[p.Container] = true
			v.granted[p.Container] = len(p.Place().GPUs) > 0
			if place := p.Place(); !place.Share.IsZero() {
				v.shared[place.GPUs[0]] = true
			}
		}
	})
	v.state = n.Cfg.Machine.GPUs()
	return v
}

// foreign returns the use of the GPU by a process to which it was not granted, if there is one.
func (v *gpuView) foreign(g *gpu.GPU) use {
	for _, p := range slices.SortedFunc(slices.Values(g.Processes), func(a, b gpu.Process) int { return cmp.Compare(a.PID, b.PID) }) {
		name, known := v.names[p.Container]
		switch {
		case p.Bystander():
		case p.Container == "":
			return use{why: sched.BusyWithProcess(fmt.Sprintf("%s (pid %d, %s)", cmp.Or(p.Command, "a process"), p.PID, cmp.Or(p.User, "unknown user"))), doubt: endFor}
		case v.holders[g.UUID][p.Container]:
		case !known && v.holders[g.UUID][""]: // probably a container that is not confirmed yet
		default:
			u := use{why: sched.BusyWithContainer("container " + name + ", which was not granted it")}
			if !known {
				u = use{why: sched.BusyWithContainer("container " + ledger.Short(p.Container) + ", which the cluster does not know"), doubt: DoubtFor}
			}
			if v.placed[p.Container] {
				u.container = name
			}
			if v.shared[g.UUID] || v.granted[p.Container] { // the reading may be older than the container's end
				u.doubt, u.leaver = DoubtFor, p.Container
			}
			return u
		}
	}
	return use{}
}

// taken returns who was given the GPU outside the cluster although the cluster had granted it, or
// "" if there is no such conflict. The GPU is then unavailable, but the cluster's own container may
// still start.
func (v *gpuView) taken(uuid string) string {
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

// Unavailable returns the GPUs of this host that take no new containers, in the form that the
// ledger stores. A GPU is unavailable at once, and is available again when there has been no reason for a while.
func (n *Inventory) Unavailable() []ledger.UnavailableGPU {
	v, now := n.viewGPUs(), time.Now()

	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	n.gpus.watchMemory(v, now)
	list := n.gpus.settle(n.reasons(v, now), n.gpus.knows(v.state), now)

	for i := range list {
		if is := n.gpus.unavailable[list[i].UUID]; is.why == sched.BusyWithOveruse() {
			list[i].OverusedSince = is.told.Unix()
		}
	}
	return list
}

// reasons returns why GPUs are unavailable at present, by UUID. It is called with the mutex of n.gpus
// held.
func (n *Inventory) reasons(v *gpuView, now time.Time) map[string]reason {
	why, shown := map[string]reason{}, map[string]bool{}
	for i := range v.state.GPUs {
		g := &v.state.GPUs[i]
		shown[g.UUID] = true
		registered := hasGPU(v.registered, g.UUID)
		who, doubtful := n.judgeUse(g.UUID, v.foreign(g), now) // also for GPUs that are unavailable for another reason
		was, leak := n.gpus.unavailable[g.UUID], n.gpus.watches[g.UUID].leak
		doubtful = doubtful || leak == leakSuspected
		if g.Unavailable != "" {
			isUsualAtBoot := g.Fault == gpu.FaultNoUVM || g.Fault == gpu.FaultNoFabric
			why[g.UUID] = reason{sched.Unavailability{Fault: sched.GPUWithheld, Why: g.Unavailable}, isUsualAtBoot}
		} else if tried := n.gpus.notGiven(g.UUID); !tried.IsZero() {
			if n.gpus.trial.hasResult() || registered {
				why[g.UUID] = tried
			}
		} else if !who.IsZero() {
			why[g.UUID] = reason{Unavailability: who}
		} else if both := v.taken(g.UUID); both != "" {
			why[g.UUID] = reason{Unavailability: sched.BusyWithContainer(both)}
		} else if leak == leakConfirmed {
			why[g.UUID] = reason{Unavailability: sched.BusyWithLeak(), temporary: true}
		} else if leak == leakOrOveruse {
			why[g.UUID] = reason{Unavailability: sched.BusyWithOveruse()}
		} else if doubtful && (!registered || !n.gpus.known || was != nil && was.early) { // a doubtful use does not change whether a GPU is available
			why[g.UUID] = unknownForNow("it is not known yet who uses it")
		}
	}
	for _, r := range v.registered {
		switch {
		case v.state.Fault == gpu.FaultLeftAlone:
			why[r.UUID] = unknownForNow(v.state.Reason)
		case !v.state.Known:
			why[r.UUID] = lasting(sched.GPUUnknown, v.state.Reason)
		case !shown[r.UUID]:
			why[r.UUID] = lasting(sched.GPULost, cmp.Or(v.state.Reason, "the driver does not show it"))
		}
	}
	maps.DeleteFunc(n.gpus.doubts, func(uuid string, _ doubt) bool { return !shown[uuid] && !hasGPU(v.registered, uuid) })
	return why
}

// judgeUse returns who uses a GPU to which it was not granted, if any. Doubtful reports whether a
// use has not lasted long enough to count. If a container of the cluster is the user, judgeUse logs
// that once.
func (n *Inventory) judgeUse(uuid string, u use, now time.Time) (who sched.Unavailability, doubtful bool) {
	if was := n.gpus.doubts[uuid]; was.kind != u.doubt || was.leaver != u.leaver {
		n.gpus.doubts[uuid] = doubt{u.doubt, u.leaver, now}
	}
	if now.Sub(n.gpus.doubts[uuid].since) < u.doubt {
		return sched.Unavailability{}, true
	}
	if u.container != "" && n.gpus.warned[uuid] != u.container {
		n.gpus.warned[uuid] = u.container
		n.Log.Warn("container uses a GPU that it was not granted", "container", u.container, "gpu", uuid)
	}
	return u.why, false
}

// settle updates the reasons to the present reasons, and returns the unavailable GPUs. Known says that
// the GPUs, and the way to give them to containers, are known.
func (c *gpuMemory) settle(why map[string]reason, known bool, now time.Time) []ledger.UnavailableGPU {
	c.known = c.known || known
	for uuid, reason := range why {
		was := c.unavailable[uuid]
		if was == nil || was.why != reason.Unavailability && (c.known && was.early || now.Sub(was.told) >= ReopenAfter) {
			was = &unavailability{why: reason.Unavailability, told: now}
			c.unavailable[uuid] = was
		}
		was.seen, was.early = now, !c.known || reason.temporary
	}
	var out []ledger.UnavailableGPU
	for _, uuid := range slices.Sorted(maps.Keys(c.unavailable)) {
		was := c.unavailable[uuid]
		if why[uuid].IsZero() && (c.known && was.early || now.Sub(was.seen) >= ReopenAfter) {
			delete(c.unavailable, uuid)
			delete(c.warned, uuid)
			continue
		}
		out = append(out, ledger.UnavailableGPU{UUID: uuid, Why: strings.Join(strings.Fields(was.why.String()), " ")})
	}
	return out
}

// Unusable returns which of the granted GPUs must not be used now, and why, or nil if all can be.
func (n *Inventory) Unusable(uuids []string) ledger.Sentence {
	if len(uuids) == 0 {
		return nil
	}
	for _, c := range n.Unavailable() {
		if slices.Contains(uuids, c.UUID) {
			return ledger.Sentencef("GPU %s of %s is %s", c.UUID, n.Cfg.Name, ledger.NameUnowned(c.Why, c.Unavailability().Nameless().String()))
		}
	}
	return nil
}

// Run tests how the engine gives GPUs to containers, and reports changes of the GPUs to the
// cluster, until ctx ends.
func (n *Inventory) Run(ctx context.Context) {
	var unused map[string]bool
	var intrusions map[intrusion]time.Time
	for {
		n.watchSpecification()
		n.tryGPUs()
		n.Report(ctx)
		unused = n.reportUnused(unused)
		intrusions = n.reportIntruders(intrusions)
		if n.plugs() {
			n.Kick()
		}
		if !clock.Tick(ctx, host.SampleEvery) {
			return
		}
	}
}

// Report reports the unavailable GPUs to the cluster, if the ledger has others.
func (n *Inventory) Report(ctx context.Context) {
	known, registered := []ledger.UnavailableGPU(nil), false
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			known, registered = m.Observed.GPUs, true
		}
	})
	if !registered || slices.Equal(known, n.Unavailable()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	if err := n.AmendObservation(ctx, func(o *ledger.Observe) { o.GPUs = n.Unavailable() }); err != nil {
		n.Log.Debug("unavailable GPUs not reported yet", "err", err)
	}
}

// plugs reports whether the registered GPUs should be changed now.
func (n *Inventory) plugs() bool {
	registered, ok := n.Registered()
	return ok && n.mayPlug(registered, n.ToRegister(registered))
}

// mayPlug reports whether GPUs may replace the registered ones now.
func (n *Inventory) mayPlug(registered, gpus []sched.GPU) bool {
	if !n.knowsGPUs() || host.Equal(registered, gpus) {
		return false
	}
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	return time.Since(n.gpus.plugged) >= RegisterEvery
}

// Registered returns the GPUs that this host has registered. Ok reports whether the ledger
// knows this host.
func (n *Inventory) Registered() (gpus []sched.GPU, ok bool) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			gpus, ok = m.Capacity.GPUs, true
		}
	})
	return gpus, ok
}

// Register registers the GPUs, if others are registered. They must be those among which the GPUs of
// the last observation's unmanaged containers were looked up. So the ledger knows who holds a GPU, and why it
// is unavailable, before it can grant it.
func (n *Inventory) Register(ctx context.Context, gpus []sched.GPU) error {
	if registered, ok := n.Registered(); !ok || !n.mayPlug(registered, gpus) {
		return nil
	}
	now := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) ledger.Register { return l.Node(n.Cfg.ID).Register })
	now.Capacity.GPUs = gpus
	if err := n.ProposeRegister(ctx, now); err != nil {
		return err
	}
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	n.gpus.plugged = time.Now()
	return nil
}

// ToRegister returns the GPUs that should be registered, given the registered ones. While the
// driver's GPUs are not known, these stay as they are. A new GPU is added when a trial has shown
// that the engine gives GPUs to containers. A GPU that the driver does not show any more is
// unavailable. It stays, at the end of the list, until no container holds it and it has been missing for
// LostFor.
func (n *Inventory) ToRegister(known []sched.GPU) []sched.GPU {
	v := n.viewGPUs()
	state, t := v.state, n.Cfg.Machine.Topology()
	if !state.Known {
		return known
	}
	held := map[string]bool{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, g := range known {
			held[g.UUID] = l.Host(n.Cfg.ID).Held.HasGPU(g.UUID)
		}
	})
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	n.gpus.watchMemory(v, time.Now())
	given := n.gpus.trial.way != engine.NoWay
	out := gpus(state.GPUs, t, func(g *gpu.GPU) bool { return given || hasGPU(known, g.UUID) })
	addTraits(out, &state)
	for _, g := range state.GPUs {
		at := slices.IndexFunc(out, func(s sched.GPU) bool { return s.UUID == g.UUID })
		if at < 0 {
			continue
		}
		if g.Profile == "" {
			out[at].Sharing = n.gpus.sharingOf(&g)
		}
		n.gpus.addSizes(&out[at], &g)
	}
	for _, g := range known {
		switch since, missing := n.gpus.gone[g.UUID]; {
		case hasGPU(out, g.UUID):
			delete(n.gpus.gone, g.UUID)
			continue
		case !missing:
			n.gpus.gone[g.UUID] = time.Now()
		case time.Since(since) >= LostFor && !held[g.UUID]:
			continue
		}
		g.Index, g.Near, g.Far = "", sched.CPUSet{}, nil
		out = append(out, g)
	}
	maps.DeleteFunc(n.gpus.gone, func(uuid string, _ time.Time) bool { return !hasGPU(known, uuid) })
	for i := range out { // a GPU that the driver does not show is far from all others
		for out[i].Far != nil && len(out[i].Far) < len(out) {
			out[i].Far = append(out[i].Far, gpu.System)
		}
	}
	return out
}

// knowsGPUs reports whether this life of the agent has found out which GPUs exist, and how
// containers get them. Until then, the registered GPUs that this replica shows may be outdated.
func (n *Inventory) knowsGPUs() bool {
	state := n.Cfg.Machine.GPUs()
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	return n.gpus.knows(state)
}

// knows reports whether everything about the GPUs is known: which exist, and how containers get
// them.
func (c *gpuMemory) knows(state gpu.State) bool {
	return state.Known && (len(state.GPUs) == 0 || c.trial.hasResult())
}

func hasGPU(list []sched.GPU, uuid string) bool {
	return slices.ContainsFunc(list, func(g sched.GPU) bool { return g.UUID == uuid })
}

// gpus returns the wanted GPUs in the form that the scheduler uses, each UUID once: the ledger
// accepts no GPUs from a host that has a UUID twice.
func gpus(list []gpu.GPU, t sched.Topology, wanted func(*gpu.GPU) bool) (out []sched.GPU) {
	var at []int // indices into list
	for i := range list {
		if wanted(&list[i]) && !slices.ContainsFunc(at, func(j int) bool { return list[j].UUID == list[i].UUID }) {
			at = append(at, i)
		}
	}
	for _, i := range at {
		g := &list[i]
		s := sched.GPU{UUID: g.UUID, Index: g.Index, Model: g.Model, Profile: g.Profile, Of: g.Of, Memory: g.Memory}
		for _, j := range at {
			if j < len(g.Far) {
				s.Far = append(s.Far, g.Far[j])
			}
		}
		if g.NUMA >= 0 && g.NUMA < len(t.Nodes) {
			s.Near = t.Nodes[g.NUMA]
		}
		out = append(out, s)
	}
	return out
}

// addTraits gives the GPUs, which the state must show, what decides which images they can run.
func addTraits(gpus []sched.GPU, state *gpu.State) {
	for i := range gpus {
		g := &state.GPUs[slices.IndexFunc(state.GPUs, func(g gpu.GPU) bool { return g.UUID == gpus[i].UUID })]
		gpus[i].Traits = sched.Traits{Driver: state.Driver, CUDA: state.CUDA, Brand: g.Brand, Arch: g.Arch, Unchecked: state.Unchecked}
	}
}

// Files returns the UUIDs of this host's GPUs by their device files, as far as the driver
// reports these.
func (n *Inventory) Files() map[string]string {
	files := map[string]string{}
	for _, g := range n.Cfg.Machine.GPUs().GPUs {
		if g.Node != "" {
			files[g.Node] = g.UUID
		}
	}
	return files
}
