package agent

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"ddocker/internal/crash"
	"ddocker/node/host"
)

// The third family of schedules: containers move with their files while programs and users write to them.

const (
	// travelFor is how long users and faults act on a cluster.
	travelFor = 1500 * time.Millisecond
	// longOutage lasts until a migration has given up.
	longOutage = host.MovePatience + 10*time.Second
	// journey is how many schedules run on one cluster, one after the other.
	journey = 20
	// movers is the number of users.
	movers = 2
)

// drawMoves returns the schedule of moves for a seed.
func drawMoves(seed uint64) schedule {
	rng := rand.New(rand.NewPCG(seed, 11))
	s := schedule{
		Seed: seed, Archives: true, Clients: movers, GPUs: [][]int{{2, 1, 1}, {1, 2, 1}, {1, 1, 1}, {2, 1, 1, 1}, {1, 1, 2}}[(seed-1)/journey%5],
		Net:    weather{200 * time.Microsecond, time.Duration(rng.IntN(4000)) * time.Microsecond, oneOf(rng, 0, 0, 0.05), 0.02},
		Engine: time.Duration(1+rng.IntN(40)) * time.Millisecond,
	}
	s.Machines = len(s.GPUs)
	steps, armed := stepsOf("migrate"), travelFor
	if rng.IntN(12) == 0 {
		s.Rescue = &fault{Kind: oneOf(rng, sourceDies, sourceDies, sourceReboots, sourceCut), At: between(rng, 0, 1), Down: between(rng, 2, 6)}
		steps, armed = slices.Concat(stepsOf("backup"), stepsOf("shelve"), steps[slices.Index(steps, crash.MigrateSwitched):]), 8*time.Second
	}
	for range oneOf(rng, 1, 1, 1, 2) {
		f := fault{Kind: oneOf(rng, mishaps()...), For: armed, Step: oneOf(rng, steps...), Nth: oneOf(rng, 1, 1, 1, 2), Down: between(rng, 0.1, 2)}
		if rng.IntN(30) == 0 {
			f.Down = longOutage
		}
		s.Faults = append(s.Faults, f)
	}
	const sec = time.Second
	kinds := []likelihood{
		{crashed, 4, 2 * sec}, {beheaded, 3, 2 * sec}, {stopped, 3, sec}, {transferred, 2, 0}, {crashedAtStep, 6, sec}, {rebooted, 4, sec},
		{cutOff, 3, 3 * sec}, {deaf, 2, 3 * sec}, {mute, 2, 3 * sec}, {pairCut, 2, 3 * sec}, {reset, 4, 0}, {badWeather, 2, 2 * sec},
		{hung, 3, 3 * sec}, {slowEngine, 1, 2 * sec}, {lying, 5, 0}, {newEngine, 4, 0}, {diskFull, 1, sec}, {clockJump, 2, 2 * sec}, {lostDisk, 2, 0},
	}
	if rng.IntN(3) == 0 {
		f := s.fault(rng, kinds)
		switch f.At = between(rng, 0, travelFor.Seconds()/2); f.Kind {
		case crashedAtStep:
			f.Step = oneOf(rng, crash.LogAsked, crash.LogCommitted, crash.LogApplied, crash.QueueDispatched, crash.QueueStarted, crash.RestFreed)
		case lying:
			f.Nth = oneOf(rng, 0, 1, 2, 5) // create, remove, start, stop
		}
		s.Faults = append(s.Faults, f)
	}
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	if s.hasEndedJob() {
		s.addArchiveCrash(0, travelFor, crash.ArchiveStandIn, crash.ArchiveDropped)
	}
	return s
}

// hasEndedJob reports whether a schedule of moves begins with a member for the archive.
func (s *schedule) hasEndedJob() bool { return s.Seed%3 == 2 }

// playJourney runs schedules on one cluster until a promise is broken, and takes them from the list.
func playJourney(t *testing.T, seeds *[]uint64) {
	defer forgiveRaft()
	first := drawMoves((*seeds)[0])
	*seeds = (*seeds)[1:]
	inWorldAlone(t, 0, func(t *testing.T, w *world) {
		c := newCaravan(newSimulation(w, first))
		c.found()
		for c.playMoves(); !t.Failed() && len(*seeds) > 0 && ((*seeds)[0]-1)%journey > 0; c.playMoves() {
			c.setPlan(drawMoves((*seeds)[0]))
			*seeds = (*seeds)[1:]
			c.setSpeeds()
		}
	})
}

// playMoves runs the schedule, judges the cluster, and removes some of its containers.
func (c *caravan) playMoves() {
	defer c.report()
	c.change(func() { c.rng, c.busy = rand.New(rand.NewPCG(c.plan.Seed, 12)), true })
	var users sync.WaitGroup
	var all []*mover
	var rescued, ended *traveller
	for id := range c.plan.Clients {
		u := c.newMover(id)
		all = append(all, u)
		users.Go(func() {
			if id == 0 && c.plan.Rescue != nil {
				k := u.drawKit()
				k.Backup = true
				rescued = u.addTraveller(k)
			}
			if id == 1 && c.plan.hasEndedJob() {
				ended = u.addEndedJob()
			}
			for range max(0, 2-id-len(u.listOwn())) {
				u.addTraveller(u.drawKit())
			}
		})
	}
	users.Wait()
	c.resumePrograms()
	until := time.Now().Add(travelFor)
	done, cancel := context.WithCancel(context.Background())
	cancel() // they do not go on while something is broken
	for _, u := range all {
		users.Go(func() {
			if slices.Contains(u.listOwn(), ended) {
				u.useEndedJob(ended)
			}
			u.client.run(done, until, u.actions())
		})
	}
	if u := c.newMover(0, 100); rescued != nil {
		c.meanwhile(func() {
			u.backUp(rescued)
			time.Sleep(c.plan.Rescue.At)
			u.rescue(rescued, c.plan.Rescue)
		})
	}
	users.Go(c.newMover(c.plan.Clients).administer)
	c.play()
	c.awaitMishaps()
	users.Wait()
	c.change(func() { c.busy = false })
	if c.probes.Wait(); c.heal(time.Second) {
		c.judge()
		c.judgeReplicas()
	}
	if len(c.outcome.Wrong) == 0 {
		c.clear(func(t *traveller) bool {
			wasEndedJob := t.Job && t.Rests
			return !t.Backup && !wasEndedJob && c.rng.IntN(8) > 0
		})
	}
}

// Under random users and faults, a container never runs twice, loses no file, and moves only when asked.
func TestSimulationOfMoves(t *testing.T) {
	t.Parallel()
	for seeds := listSeeds(t, 2); len(seeds) > 0; {
		before := len(seeds)
		if t.Run(fmt.Sprint("from seed ", seeds[0]), func(t *testing.T) { playJourney(t, &seeds) }); len(seeds) == before {
			seeds = seeds[1:] // the flag -run has left it out
		}
	}
}
