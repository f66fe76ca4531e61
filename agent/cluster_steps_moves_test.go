package agent

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// shortTour says how many passages one stands for with -short. No tour has a multiple of it as its number of mishaps.
const shortTour = 7

// tour moves one container again and again, with other mishaps each time. The judges are those of the simulator.
type tour struct {
	kit
	resizes bool
	// mishaps happen at every step. More are further passages.
	mishaps []string
	more    [][]fault
}

func tours() map[string]tour {
	full := kit{Always: true, Port: true, Network: true, Volume: volumeNamed}
	deaths := []string{sourceDies, targetDies, leaderDies}
	var commands, outages, aborts [][]fault
	for _, step := range stepsOf("log") {
		for nth := range 7 {
			commands = append(commands, []fault{{Kind: crashedAtStep, Step: step, Nth: nth + 1}})
		}
	}
	for _, step := range []crash.Step{crash.MigrateBegun, crash.MigrateCopied, crash.MigrateAside, crash.MigrateMade, crash.MigrateArrived} {
		for _, kind := range []string{sourceDies, targetDies, cableCut} {
			outages = append(outages, []fault{{Kind: kind, Step: step, Down: longOutage}})
		}
	}
	for _, step := range []crash.Step{crash.MigrateRemoved, crash.MigrateSwept} { // of the unfinished container
		aborts = append(aborts, []fault{{Kind: cancelled, Step: crash.MigrateInstalled}, {Kind: targetDies, Step: step}})
	}
	return map[string]tour{
		"running":     {kit: full, mishaps: deaths, more: aborts},
		"resting":     {kit: kit{Rests: true, GPU: true, Volume: volumeAnonymous}, mishaps: deaths},
		"job":         {kit: kit{Job: true, Volume: volumeNamed}, mishaps: deaths},
		"resized":     {kit: full, resizes: true, mishaps: []string{targetDies, leaderDies, cancelled}},
		"rebooted":    {kit: full, mishaps: []string{sourceReboots, targetReboots}},
		"obstructed":  {kit: full, mishaps: []string{cableCut, targetFull, cancelled}},
		"log":         {kit: full, more: commands},
		"long outage": {kit: full, more: outages},
	}
}

func TestWhateverHappensToAMoveAtWhicheverStepOneWholeContainerIsLeft(t *testing.T) {
	t.Parallel()
	for name, of := range tours() {
		t.Run(name, func(t *testing.T) {
			defer forgiveRaft()
			inWorld(t, 0, func(t *testing.T, w *world) {
				c := newCaravan(newSimulation(w, schedule{Machines: 3, GPUs: []int{1, 1, 1}, Net: weather{Delay: time.Millisecond}}))
				c.found()
				u := c.newMover(0)
				u.addTraveller(kit{Network: true}) // so the network spreads
				moved, passages := u.addTraveller(of.kit), of.more
				if moved.id == "" {
					t.Fatal(c.trace.String())
				}
				for _, step := range stepsOf("migrate") {
					for _, kind := range of.mishaps {
						passages = append(passages, []fault{{Kind: kind, Step: step}})
					}
				}
				for i, faults := range passages {
					if testing.Short() && i%shortTour != len(name)%shortTour {
						continue
					}
					if u.pass(moved, of.resizes, faults); len(c.outcome.Wrong) > 0 {
						t.Fatalf("%+v: %q\n%s", faults, c.outcome.Wrong, c.trace.String())
					}
					c.trace.Reset()
				}
				c.judgeReplicas()
				c.clear(func(*traveller) bool { return false })
				c.report()
			})
		})
	}
}

func TestWhoeverDiesAtWhicheverStepOfABackupNothingIsOverwrittenAndOneCopyRuns(t *testing.T) {
	defer forgiveRaft()
	inWorld(t, 0, func(t *testing.T, w *world) {
		c := newCaravan(newSimulation(w, schedule{Machines: 3, GPUs: []int{1, 1, 1}, Net: weather{Delay: time.Millisecond}}))
		c.found()
		u, moves := c.newMover(0), stepsOf("migrate")
		for _, step := range slices.Concat(stepsOf("backup"), moves[slices.Index(moves, crash.MigrateSwitched):slices.Index(moves, crash.MigrateRemoved)], stepsOf("shelve")) {
			saved := u.addTraveller(kit{Always: true, Backup: true, Volume: volumeNamed})
			c.noteFault(&fault{Kind: targetDies, Step: step, Nth: 1, Down: away}, false)
			c.meanwhile(func() {
				u.backUp(saved)
				for time.Sleep(2 * away); saved.saved == nil; time.Sleep(time.Second) {
					u.backUp(saved)
				}
				if step == crash.BackupDropping {
					u.request(http.MethodDelete, "/ddocker/containers/"+saved.name+"/backup", nil, nil)
				} else {
					u.rescue(saved, &fault{Kind: sourceDies, Down: 5 * time.Second})
				}
			})
			if c.awaitMishaps(); u.awaitAmbushes(nil) {
				c.judge()
				c.clear(func(*traveller) bool { return false })
			}
			if len(c.outcome.Wrong) > 0 {
				t.Fatalf("%s: %q\n%s", step, c.outcome.Wrong, c.trace.String())
			}
			c.trace.Reset()
		}
	})
}

func TestAStopLastsAtWhicheverStepAMoveOvertakesIt(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		c := newCaravan(newSimulation(w, schedule{Machines: 3, GPUs: []int{1, 1, 1}, Net: weather{Delay: time.Millisecond}}))
		c.found()
		u, other := c.newMover(0), c.newMover(0, 100)
		moved := u.addTraveller(kit{})
		for late := -6 * time.Millisecond; late < 60*time.Millisecond; late += 3 * time.Millisecond {
			u.start(moved)
			c.meanwhile(func() {
				time.Sleep(-late)
				other.askMove(moved, protocol.MoveRequest{})
			})
			time.Sleep(late)
			if u.record(u.post("/containers/"+moved.name+"/stop"), &moved.stops, &moved.halts) != answerYes {
				c.wrong("the stop has failed")
			}
			c.awaitMishaps()
			if c.judge(); len(c.outcome.Wrong) > 0 {
				t.Fatalf("%v after the move: %q\n%s", late, c.outcome.Wrong, c.trace.String())
			}
			c.trace.Reset()
		}
	})
}

// "docker rm $(docker ps -aq)" counts on the refusal to remove what runs.
func TestAContainerThatRanCannotBeRemovedWithoutForceAtWhicheverStepOfItsMove(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		c := newCaravan(newSimulation(w, schedule{Machines: 3, GPUs: []int{1, 1, 1}, Net: weather{Delay: time.Millisecond}, Engine: 20 * time.Millisecond}))
		c.onStep = func(_ *member, step crash.Step) {
			if step == crash.QueueDispatched {
				time.Sleep(time.Second)
			}
		}
		c.found()
		u := c.newMover(0)
		moved := u.addTraveller(kit{})
		u.askMove(moved, protocol.MoveRequest{})
		for end := time.Now().Add(3 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			if u.request(http.MethodDelete, "/containers/"+moved.name, nil, nil) != answerNo {
				t.Fatal(c.trace.String())
			}
		}
		if c.judge(); len(moved.trips) != 2 {
			c.wrong("it has run %d times", len(moved.trips))
		}
		c.report()
	})
}

// awaitAmbushes waits until all mishaps have happened, and a machine has died in a trap unless that is nil. It reports whether
// the cluster is whole again afterwards.
func (c *caravan) awaitAmbushes(trap <-chan *member) bool {
	for _, missed := range c.await(func() (missed []string) {
		c.endOutages()
		c.change(func() {
			for _, a := range c.ambushes {
				missed = append(missed, string(a.Step))
			}
		})
		if trap != nil && len(trap) == 0 {
			missed = append(missed, "the step of the log")
		}
		return missed
	}) {
		c.wrong("no machine reaches %s", missed)
	}
	c.awaitMishaps()
	return c.heal(time.Second)
}

// awaitRoom checks that all hosts open again in time after their disks were freed.
func (c *caravan) awaitRoom() {
	isAnyFull := func(l *ledger.Ledger) bool { return slices.ContainsFunc(l.NodeIDs(), l.HasFullDisk) }
	seesFull := func(h *simHost) bool { return ledger.See(h.inside().Log, isAnyFull) }
	for end := time.Now().Add(15 * time.Second); slices.ContainsFunc(c.up(), seesFull); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			c.wrong("a host is still closed 15 s after its disk was freed")
			return
		}
	}
}

// pass moves a container to the next host or gives it another size, lets the faults happen, and judges the cluster.
func (u *mover) pass(t *traveller, resizes bool, faults []fault) {
	from := t.host
	ask := protocol.MoveRequest{Host: u.machines[(slices.Index(u.machines, from)+1)%len(u.machines)].name}
	if resizes {
		ask.Host, ask.Memory = from.name, new(3*firstMemory-t.memory)
	}
	var dead <-chan *member
	for i := range faults {
		f := &faults[i]
		if f.Nth, f.Down = max(f.Nth, 1), max(f.Down, away); f.Kind == crashedAtStep {
			dead = u.crashAt(f.Step, f.Nth, u.hosts...)
		}
		u.noteFault(f, false)
	}
	u.change(func() { t.requests = nil })
	w := u.askMove(t, ask)
	if !u.awaitAmbushes(dead) {
		return
	}
	u.awaitRoom()
	u.judge()
	// A cancel is in time until the new container is confirmed, and a short cut only delays a move.
	order := stepsOf("migrate")
	switch f := faults[0]; {
	case f.Kind == cancelled && w.failed != (slices.Index(order, f.Step) < slices.Index(order, crash.MigrateArrived)),
		f.Kind == cableCut && f.Down == away && !w.done,
		w.id != 0 && w.done == w.failed:
		u.wrong("the move of %s has ended as %+v", t.name, *w)
	}
}
