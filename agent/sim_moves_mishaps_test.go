package agent

import (
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

// A move takes a fraction of a second, so a fault at a random time seldom meets one. A mishap is a fault that waits until
// a move reaches its Step for the Nth time, and then lasts for Down.
const (
	sourceDies    = "source dies"
	targetDies    = "target dies"
	leaderDies    = "leader dies"
	sourceReboots = "source reboots"
	targetReboots = "target reboots"
	sourceCut     = "source cut off"
	targetCut     = "target cut off"
	cableCut      = "cable cut" // between the two
	targetFull    = "target full"
	cancelled     = "cancel"
	meddled       = "meddling" // any other request of the owner
)

// rebooted is a fault at a time: the machine loses power, and its agent is back after For.
const rebooted = "reboot"

func mishaps() []string {
	return []string{sourceDies, targetDies, leaderDies, sourceReboots, targetReboots, sourceCut, targetCut, cableCut, targetFull, cancelled, meddled}
}

func isMishap(kind string) bool { return slices.Contains(mishaps(), kind) }

// stepsOf returns the steps whose first word is way.
func stepsOf(way string) []crash.Step {
	return slices.DeleteFunc(crash.Steps(), func(s crash.Step) bool { return !strings.HasPrefix(string(s), way+".") })
}

// ambush is a mishap that has not happened yet.
type ambush struct {
	*fault
	left int // how often its step must still be reached
}

// outage is the time for which a mishap keeps an agent down.
type outage struct {
	host  *simHost
	until time.Time
}

// noteFault carries out the faults that only this family has. C may be nil.
func (c *caravan) noteFault(f *fault, ends bool) {
	switch {
	case c == nil:
	case f.Kind == rebooted && ends:
		c.wake(c.machines[f.Host])
	case f.Kind == rebooted:
		c.reboot(c.machines[f.Host])
	case f.Kind == lostDisk && ends:
		c.abandon(c.machines[f.Host])
	case isMishap(f.Kind) && ends:
		c.change(func() { c.ambushes = slices.DeleteFunc(c.ambushes, func(a *ambush) bool { return a.fault == f }) })
	case isMishap(f.Kind):
		c.change(func() { c.ambushes = append(c.ambushes, &ambush{f, f.Nth}) })
	}
}

// abandon records that a machine loses its agent's disk.
func (c *caravan) abandon(m *simHost) { c.change(func() { c.abandoned = append(c.abandoned, m) }) }

func (c *caravan) listAbandoned() (machines []*simHost) {
	c.change(func() { machines = slices.Clone(c.abandoned) })
	return machines
}

func (c *caravan) reboot(m *simHost) {
	m.kill()
	c.change(func() { c.reboots[m] = c.now() })
	m.twin.Reboot()
}

// meetStep lets the mishaps happen that wait for a step of a move. While users act, it sometimes holds the agent up, so that
// their requests meet every stage.
func (c *caravan) meetStep(h *member, step crash.Step) {
	if !ofMoves(step) {
		return
	}
	c.judgePoints()
	var due []*fault
	var dawdle time.Duration
	c.change(func() {
		c.ambushes = slices.DeleteFunc(c.ambushes, func(a *ambush) bool {
			if a.Step == step {
				if a.left--; a.left == 0 {
					due = append(due, a.fault)
				}
			}
			return a.left == 0
		})
		if c.busy && c.rng.IntN(12) == 0 {
			dawdle = between(c.rng, 0, 0.4)
		}
	})
	for _, f := range due {
		t, source, target := c.findMove(h)
		c.change(func() {
			if at := slices.IndexFunc(c.travellers, func(t *traveller) bool { return t.Backup && t.host != nil }); at >= 0 && !strings.HasPrefix(string(step), "migrate.") {
				t, source, target = c.travellers[at], c.travellers[at].host, c.hostNamed(h.name)
			}
		})
		if t != nil {
			c.note(-1, "%s at %s of %s, from %s to %s, for %v", f.Kind, step, t.name, source.name, target.name, f.Down)
			c.tookEffect(f)
			c.count("mishaps at " + string(step))
			c.strike(f, t, source, target)
		}
	}
	time.Sleep(dawdle)
}

// findMove returns a move in which the machine takes part, or else the last one that has ended there.
func (c *caravan) findMove(h *member) (t *traveller, source, target *simHost) {
	a := h.inside()
	if a == nil {
		return nil, nil, nil
	}
	var name, from, to string
	last := uint64(0)
	placed := placedBy(a)
	a.Log.View(func(l *ledger.Ledger) {
		for _, p := range placed {
			m := p.Migrated
			if p.IsMigrating() && l.Node(p.Source()) != nil && l.Node(p.Target()) != nil {
				m = &ledger.Migrated{ID: never, From: l.Node(p.Source()).Name, To: l.Node(p.Target()).Name}
			}
			if m != nil && m.ID > last && (m.From == h.name || m.To == h.name) {
				name, from, to, last = p.Name, m.From, m.To, m.ID
			}
		}
	})
	if source, target = c.hostNamed(from), c.hostNamed(to); source != nil && target != nil {
		c.change(func() { t = c.find(name) })
	}
	return t, source, target
}

// hostNamed returns the machine with this name, or nil.
func (c *caravan) hostNamed(name string) *simHost {
	if at := slices.IndexFunc(c.machines, func(m *simHost) bool { return m.name == name }); at >= 0 {
		return c.machines[at]
	}
	return nil
}

// strike begins a mishap. The agent that has reached its step waits meanwhile.
func (c *caravan) strike(f *fault, t *traveller, source, target *simHost) {
	victim, until := target, time.Now().Add(f.Down)
	switch f.Kind {
	case sourceDies, sourceReboots, sourceCut:
		victim = source
	case leaderDies:
		victim = c.leaderHost()
	case cancelled, meddled:
		c.meddle(f.Kind, t)
		return
	}
	if victim == nil || victim.inside() == nil {
		return
	}
	c.change(func() { c.outages = append(c.outages, outage{victim, until}) })
	switch f.Kind {
	case sourceDies, targetDies, leaderDies:
		victim.kill()
	case sourceReboots, targetReboots:
		c.reboot(victim)
	case targetFull:
		victim.disks.SetFull(true)
	case cableCut:
		if source != target {
			c.net.Cut(source.ip, target.ip)
			c.net.Cut(target.ip, source.ip)
		}
	default:
		c.split(victim.member)
	}
}

// meddle sends a request of the owner, and waits a moment for its answer: it may need a lock that the agent holds.
func (c *caravan) meddle(kind string, t *traveller) {
	var u *mover
	c.change(func() { u = c.newMover(slices.Index(simUsers(), t.owner), c.rng.Uint64()) })
	do := u.cancel
	if kind == meddled {
		do = oneOf(u.rng, u.stop, u.stop, u.start, u.start, u.restart, u.copyIn, u.copyIn, u.remove, u.prune, u.prune, u.join, u.move)
	}
	select {
	case <-c.meanwhile(func() { do(t) }):
	case <-time.After(300 * time.Millisecond):
	}
}

// meanwhile calls do in the background, as a mishap that lasts until it returns. The channel is closed then.
func (c *caravan) meanwhile(do func()) <-chan struct{} {
	done := make(chan struct{})
	c.change(func() { c.meddling++ })
	go func() {
		defer close(done)
		do()
		c.change(func() { c.meddling-- })
	}()
	return done
}

// endOutages ends the mishaps whose time is over, and reports whether none is left. C may be nil.
func (c *caravan) endOutages() (none bool) {
	if c == nil {
		return true
	}
	var over []outage
	c.change(func() {
		c.outages = slices.DeleteFunc(c.outages, func(o outage) bool {
			if time.Now().Before(o.until) {
				return false
			}
			over = append(over, o)
			return true
		})
		none = len(c.outages)+c.meddling == 0
	})
	for _, o := range over {
		c.note(-1, "the mishap of %s is over", o.host.name)
		c.net.Heal() // of all cuts, so some end early
		o.host.disks.SetFull(false)
		c.wake(o.host)
	}
	return none
}

// awaitMishaps waits until all that have happened are over.
func (c *caravan) awaitMishaps() {
	for ; !c.endOutages(); c.supervise() {
		time.Sleep(100 * time.Millisecond)
	}
}
