package agent

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"ddocker/internal/crash"
	"ddocker/test/vnet"
)

// siege is what a simulation of failovers knows. It shares the tools of the moves, whose lock guards its fields.
type siege struct {
	*caravan
	wards []*ward

	breaks    []*breakdown            // those that are active
	calmFrom  time.Duration           // the end of the last breakdown
	armed     *fault                  // waits for its step
	kernels   map[*simHost]*vnet.Host // of the machines that run without an agent
	dark      map[*simHost]bool       // machines without power
	booting   *simHost                // its engine starts containers by their restart policy
	expelled  *simHost
	severed   map[[2]*simHost]bool          // from, to
	unheard   map[[2]*simHost]*span         // the latest time in which the first did not reach the second's machine
	lastHeard map[[2]*simHost]time.Duration // when that time began, apart from answers that a probe may have missed
	overdue   map[*simHost][]time.Duration  // moments at which the machine's containers may fail over
	isolated  map[*simHost]time.Duration    // when its agent last lacked a quorum
}

// breakdown is a fault that has begun.
type breakdown struct {
	span
	kind        string
	host, other *simHost
	// alone says that the cluster had recovered before, and that nothing else has broken since.
	alone bool
}

const (
	// tick is how often the schedule looks at the machines.
	tick = 250 * time.Millisecond
	// probeGap is the longest time for which a machine may answer without meeting a probe.
	probeGap = 3 * time.Second
)

func newSiege(s *simulation) *siege {
	g := &siege{
		caravan:  &caravan{simulation: s, rng: rand.New(rand.NewPCG(s.plan.Seed, 14))},
		calmFrom: -recovery, kernels: map[*simHost]*vnet.Host{}, dark: map[*simHost]bool{}, overdue: map[*simHost][]time.Duration{},
		severed: map[[2]*simHost]bool{}, unheard: map[[2]*simHost]*span{}, lastHeard: map[[2]*simHost]time.Duration{},
		isolated: map[*simHost]time.Duration{},
	}
	s.admitUsers(simUsers()...)
	s.siege, s.onStep = g, g.meetStep
	return g
}

// lasts returns when the last fault of the schedule ends, from the beginning of the faults.
func (s *schedule) lasts() (end time.Duration) {
	for _, f := range s.Faults {
		end = max(end, f.At+f.For)
	}
	return end
}

// playOutages begins and ends the faults, and returns when all machines have their power and their cables again.
func (g *siege) playOutages() {
	began, faults := g.now(), g.plan.Faults
	// The repairs after the last fault have steps, too.
	for quiet := time.Duration(0); len(faults) > 0 || quiet < 2*time.Second; time.Sleep(tick) {
		for ; len(faults) > 0 && began+faults[0].At <= g.now(); faults = faults[1:] {
			g.beginFault(&faults[0])
		}
		g.endBreakdowns()
		g.supervise()
		g.glance()
		g.change(func() {
			g.noteOverdue()
			g.judgeProgress()
			if quiet += tick; len(g.breaks)+g.meddling > 0 {
				quiet = 0
			}
			if len(faults) == 0 && quiet >= 2*time.Second {
				g.armed = nil
			}
		})
	}
}

// findVictim returns the machine that a fault aims at.
func (g *siege) findVictim(f *fault) *simHost {
	victim := g.machines[f.Host]
	switch f.Nth {
	case atLeader:
		return cmp.Or(g.leaderHost(), victim)
	case atBusiest:
		runs := map[*simHost]int{}
		g.change(func() {
			for _, w := range g.wards {
				if r := w.lastRun(); r != nil && r.isOpen() {
					runs[r.host]++
				}
			}
		})
		return slices.MaxFunc(g.machines, func(a, b *simHost) int { return cmp.Compare(runs[a], runs[b]) })
	}
	return victim
}

func (g *siege) beginFault(f *fault) {
	if f.Step != "" {
		g.change(func() { g.armed = f })
		return
	}
	g.tookEffect(f)
	victim, other := g.findVictim(f), g.machines[f.Other]
	if other == victim {
		other = g.machines[f.Host]
	}
	switch f.Kind {
	case flapping:
		rng := rand.New(rand.NewPCG(g.plan.Seed, uint64(f.At)))
		g.meanwhile(func() {
			for end := g.now() + f.For; g.now() < end; {
				down := between(rng, 1, 9)
				g.breakDown(cutOff, victim, nil, down)
				time.Sleep(down + between(rng, 0.5, 4))
			}
		})
	case expelled:
		wait := between(rand.New(rand.NewPCG(g.plan.Seed, 15)), 0.3, 0.9).Seconds()
		g.breakDown([]string{cutOff, powerLost}[f.Other%2], victim, nil, f.For)
		g.meanwhile(func() {
			time.Sleep(time.Duration(wait * float64(f.For)))
			g.expel(victim, other)
		})
	default:
		g.breakDown(f.Kind, victim, other, f.For)
	}
}

// expel removes a machine from the cluster. When its agent learns that, it ends and joins again.
func (g *siege) expel(victim, by *simHost) {
	g.change(func() {
		g.expelled = victim
		for _, b := range g.breaks {
			b.alone = false
		}
	})
	g.markOut(victim, g.history.now())
	if g.try(by, http.MethodDelete, "/ddocker/nodes/"+victim.name+"?force=1") == nil {
		g.count("hosts removed")
	}
}

// meetStep lets the fault that waits for a step befall the machine that reaches it.
func (g *siege) meetStep(h *member, step crash.Step) {
	if ofMoves(step) {
		g.judgePoints()
	}
	var f *fault
	g.change(func() {
		if g.armed != nil && g.armed.Step == step {
			f, g.armed = g.armed, nil
		}
	})
	if f != nil {
		g.tookEffect(f)
		g.count("mishaps at " + string(step))
		g.breakDown(map[string]string{agentAtStep: crashed, powerAtStep: powerLost, cutAtStep: cutOff}[f.Kind], g.hostNamed(h.name), nil, f.Down)
	}
}

// breakDown begins a fault now.
func (g *siege) breakDown(kind string, m, other *simHost, lasts time.Duration) {
	g.note(-1, "%s begins on %s, for %v", kind, m.name, lasts)
	g.change(func() {
		for _, b := range g.breaks {
			b.alone = false
		}
		alone := len(g.breaks) == 0 && g.now()-g.calmFrom >= recovery && g.expelled == nil
		g.breaks = append(g.breaks, &breakdown{span{g.now(), g.now() + lasts}, kind, m, other, alone})
	})
	if kind == stopped || kind == shutDown {
		g.terminate(m)
	}
	switch kind {
	case crashed, stopped:
		m.kill()
		g.change(func() {
			if g.kernels[m] == nil && !g.dark[m] {
				g.kernels[m] = g.net.Boot(m.ip) // refuses connections
			}
		})
	case powerLost, shutDown:
		g.change(func() { g.dark[m] = true; g.rewire() }) // first, so that no reset of a connection gets out
		m.kill()
		g.dropKernel(m)
		g.endRuns(m, map[string]int{powerLost: 255, shutDown: 143}[kind])
	}
	g.change(g.rewire)
}

func (g *siege) dropKernel(m *simHost) {
	g.change(func() {
		if k := g.kernels[m]; k != nil {
			g.net.Kill(k)
			delete(g.kernels, m)
		}
	})
}

// endRuns ends the containers of a machine that goes down.
func (g *siege) endRuns(m *simHost, code int) {
	var ids []string
	g.change(func() {
		for _, w := range g.wards {
			for _, r := range w.runs {
				if r.host == m && r.isOpen() {
					ids = append(ids, r.id)
				}
			}
		}
	})
	for _, id := range ids {
		m.twin.Exit(id, code)
	}
}

// endBreakdowns ends those whose time is over. An engine that gets its power back starts containers before the agent runs.
func (g *siege) endBreakdowns() {
	for {
		var over *breakdown
		needsPower, needsAgent := false, false
		g.change(func() {
			at := slices.IndexFunc(g.breaks, func(b *breakdown) bool { return b.to <= g.now() })
			if at < 0 {
				return
			}
			over, g.calmFrom = g.breaks[at], g.now()
			g.breaks = slices.Delete(g.breaks, at, at+1)
			needsPower = g.dark[over.host] && !g.suffers(over.host, powerLost, shutDown)
			needsAgent = !g.suffers(over.host, powerLost, shutDown, crashed, stopped)
		})
		if over == nil {
			return
		}
		m := over.host
		g.note(-1, "%s ends on %s", over.kind, m.name)
		g.judgeCopies()
		if needsPower {
			g.endRuns(m, 255) // a slow start may have come after the power cut
			g.change(func() { g.booting = m })
			m.twin.Reboot()
			var agentAfter time.Duration
			g.change(func() { g.booting, g.dark[m], agentAfter = nil, false, between(g.rng, 0, 2) })
			g.breakDown(crashed, m, nil, agentAfter)
		} else if needsAgent && !m.isUp() {
			g.dropKernel(m)
			g.wake(m)
		}
		g.change(g.rewire)
	}
}

// suffers reports whether a machine has a breakdown of one of these kinds. The caller must hold the lock, as for all below.
func (g *siege) suffers(m *simHost, kinds ...string) bool {
	return slices.ContainsFunc(g.breaks, func(b *breakdown) bool { return b.host == m && slices.Contains(kinds, b.kind) })
}

// severs reports whether the breakdown blocks the path from one machine to another.
func (b *breakdown) severs(from, to *simHost) bool {
	inside := func(m *simHost) bool { return m == b.host || m == b.other }
	switch b.kind {
	case cutOff:
		return from == b.host || to == b.host
	case deaf:
		return to == b.host
	case mute:
		return from == b.host
	case pairCut:
		return inside(from) && inside(to)
	case twoCutOff:
		return inside(from) != inside(to)
	}
	return b.kind == scattered
}

// rewire cuts the paths that the breakdowns block, opens the others, and notes who does not reach whom.
func (g *siege) rewire() {
	var pairs [][2]*simHost
	for _, from := range g.machines {
		for _, to := range g.machines {
			if from != to {
				pairs = append(pairs, [2]*simHost{from, to})
			}
		}
	}
	for _, pair := range pairs {
		from, to := pair[0], pair[1]
		cut := g.dark[from] || g.dark[to] || slices.ContainsFunc(g.breaks, func(b *breakdown) bool { return b.severs(from, to) })
		if cut && !g.severed[pair] {
			g.net.Cut(from.ip, to.ip)
		} else if !cut && g.severed[pair] {
			g.net.Uncut(from.ip, to.ip)
		}
		g.severed[pair] = cut
	}
	for _, pair := range pairs {
		last := g.unheard[pair]
		switch wasApart, apart := last != nil && last.isOpen(), !g.connects(pair[0], pair[1]); {
		case wasApart && !apart:
			last.to = g.now()
		case apart && !wasApart:
			if g.unheard[pair] = (&span{g.now(), never}); last == nil || g.now()-last.to > probeGap {
				g.lastHeard[pair] = g.now()
			}
		}
	}
}

func (g *siege) connects(a, b *simHost) bool {
	return !g.severed[[2]*simHost{a, b}] && !g.severed[[2]*simHost{b, a}]
}

// isApartSince reports whether nothing has passed between two machines from that time until now.
func (g *siege) isApartSince(a, b *simHost, since time.Duration) bool {
	last := g.unheard[[2]*simHost{a, b}]
	return last != nil && last.isOpen() && last.from <= since
}

// hasQuorum reports whether a machine's agent reaches an agent that can lead.
func (g *siege) hasQuorum(m *simHost) bool {
	a := m.inside()
	if a == nil {
		return false
	}
	voters := a.Log.Status().Voters
	return slices.ContainsFunc(g.machines, func(leader *simHost) bool {
		votes := 0
		for _, o := range g.machines {
			if its := o.inside(); its != nil && g.connects(leader, o) && slices.Contains(voters, its.ID.NodeID()) {
				votes++
			}
		}
		return leader.isUp() && g.connects(m, leader) && 2*votes > len(voters)
	})
}

// wasIsolated reports whether a machine has lacked a quorum so recently that it may not have caught up.
// A request that it answers then may conflict with one through the quorum. Either may win, since no host knows which was later.
func (g *siege) wasIsolated(m *simHost) bool {
	at, was := g.isolated[m]
	return was && g.now()-at < 2*time.Second
}

// noteOverdue records the machines that a host with a quorum has not reached for the delay of a failover, and those
// without a quorum.
func (g *siege) noteOverdue() {
	for _, m := range g.machines {
		if len(g.breaks) > 0 && !g.hasQuorum(m) {
			g.isolated[m] = g.now()
		}
		if slices.ContainsFunc(g.machines, func(witness *simHost) bool {
			pair := [2]*simHost{witness, m}
			return !g.connects(witness, m) && g.now()-g.lastHeard[pair] >= failoverDelay-2*tick && g.hasQuorum(witness)
		}) {
			g.overdue[m] = append(g.overdue[m], g.now())
		}
	}
}
