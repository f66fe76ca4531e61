package agent

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
)

// archivesOn reports whether a host archives its ended members at once. In every third cluster, one host keeps its last members as usual.
func (s *schedule) archivesOn(host string) bool {
	isUsual := s.Seed%3 == 0 && host == "n2"
	return s.Archives && !isUsual
}

// addArchiveCrash lets a machine die at one of the steps in some schedules. It has its own random numbers, so that a seed keeps
// its other faults.
func (s *schedule) addArchiveCrash(from, lasts time.Duration, steps ...crash.Step) {
	rng := rand.New(rand.NewPCG(s.Seed, 33))
	hasTrap := slices.ContainsFunc(s.Faults, func(f fault) bool { return f.Kind == crashedAtStep }) // a machine has only one
	if hasTrap || rng.IntN(2) == 0 {
		return
	}

	s.Faults = append(s.Faults, fault{Kind: crashedAtStep, At: from, For: lasts, Step: oneOf(rng, steps...), Nth: 1, Down: time.Second})
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
}

// archiveCounter counts what enters and leaves a machine's archive, for the summary.
type archiveCounter struct {
	*simulation
	host *member

	lock    sync.Mutex        // guards members
	members map[string]string // the placement of each container
}

// archiveEarly makes a machine archive every member as soon as that has ended.
func (s *simulation) archiveEarly(h *member) {
	counter := &archiveCounter{simulation: s, host: h, members: map[string]string{}}
	h.adjust = func(c *link.Config) {
		next := c.Crash
		c.ArchivesAll = true
		c.Crash = func(step crash.Step) {
			if step == crash.ArchiveStored || step == crash.ArchiveDropped {
				counter.look()
			}
			next(step)
		}
	}
}

func (c *archiveCounter) look() {
	c.lock.Lock()
	defer c.lock.Unlock()
	a := c.host.inside()
	if a == nil {
		return
	}

	gone := c.members
	c.members = map[string]string{}
	for _, row := range c.host.listArchived() {
		if gone[row.ID] == "" {
			c.note(-3, "%s (%.12s) is archived on %s", row.Names[0], row.ID, c.host.name)
			c.count("archived members")
		}
		c.members[row.ID] = row.Labels[engine.LabelPlacement]
		delete(gone, row.ID)
	}

	for id, placement := range gone {
		p := ledger.See(a.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(placement) })
		switch {
		case p == nil || p.Container == id:
			c.count("archived members removed")
		case p.Node != a.ID.NodeID():
			c.count("archived members moved")
		default:
			c.count("archived members retried or resized")
		}
	}
}

// useArchived retries or removes an archived member, if there is one.
func (c *submitter) useArchived() {
	removes := c.rng.IntN(4) == 0
	var archived []*task
	for _, m := range c.machines {
		for _, row := range m.listArchived() {
			c.batch.change(func() {
				t := c.batch.tasks[row.Names[0][1:]]
				if t == nil {
					return // it has another name while it is recreated
				}
				if last := t.lastRun(); removes || last == nil || !last.succeeded() {
					archived = append(archived, t)
				}
			})
		}
	}

	switch {
	case len(archived) == 0:
	case removes:
		c.removeTask(oneOf(c.rng, archived...))
	default:
		c.retryJobOf(oneOf(c.rng, archived...))
	}
}

// addEndedJob creates and stops a job, and gives its host the time to archive it.
func (u *mover) addEndedJob() *traveller {
	k := u.drawKit()
	k.Job, k.Rests, k.Always = true, true, false
	t := u.addTraveller(k)
	time.Sleep(between(u.rng, 0.3, 1))
	return t
}

// useEndedJob takes a member out of the archive, sometimes after changing it there.
func (u *mover) useEndedJob(t *traveller) {
	if u.rng.IntN(2) == 0 {
		u.copyIn(t)
	}
	oneOf(u.rng, u.move, u.move, u.move, u.resize, u.start, u.join)(t)
}
