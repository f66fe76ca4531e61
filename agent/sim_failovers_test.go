package agent

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"ddocker/internal/crash"
)

// The fourth family of schedules: machines fall silent and come back, while their containers fail over or are given up.

const (
	// failoverDelay is the delay of all containers with failover.
	failoverDelay = 5 * time.Second
	// failoverWithin is how soon after that delay such a container must run again.
	failoverWithin = 10 * time.Second
	// recovery is how long nothing must have been broken until every container with failover has its standby.
	recovery = 10 * time.Second
)

// The kinds of faults that only this family has. It also has cutOff, deaf, mute, pairCut, scattered, and for an agent
// whose machine stays, crashed and stopped.
const (
	powerLost   = "power cut"
	shutDown    = "shutdown" // the agent ends, then the containers
	flapping    = "flapping" // the cable is cut several times
	twoCutOff   = "two cut off"
	expelled    = "node rm" // of a machine that has lost power or is cut off; it joins again at the end
	agentAtStep = "agent dies at a step"
	powerAtStep = "power cut at a step"
	cutAtStep   = "cut at a step"
)

// What a fault's Nth aims at, instead of its Host.
const (
	atHost   = iota
	atLeader // if there is one
	atBusiest
)

// drawFailovers returns the schedule of failovers for a seed.
func drawFailovers(seed uint64) schedule {
	rng := rand.New(rand.NewPCG(seed, 13))
	s := schedule{
		Seed: seed, Archives: true, GPUs: oneOf(rng, []int{1, 1, 1}, []int{1, 1, 1}, []int{1, 1, 0}, []int{2, 1, 1}, []int{1, 1, 1, 0}, []int{1, 1, 1, 0}, []int{1, 0, 1, 1, 0}),
		Net:    weather{200 * time.Microsecond, time.Duration(rng.IntN(4000)) * time.Microsecond, oneOf(rng, 0, 0, 0.02), 0.02},
		Engine: time.Duration(1+rng.IntN(40)) * time.Millisecond,
	}
	s.Machines = len(s.GPUs)
	kinds := []likelihood{
		{cutOff, 8, 0}, {powerLost, 6, 0}, {shutDown, 3, 0}, {expelled, 2, 0}, {flapping, 2, 0}, {twoCutOff, 2, 0},
		{deaf, 1, 0}, {mute, 1, 0}, {pairCut, 1, 0}, {scattered, 2, 0}, {crashed, 2, 0}, {stopped, 2, 0},
	}
	at := between(rng, 1.5, 4)
	for range oneOf(rng, 1, 2, 2, 2, 3) {
		f := s.fault(rng, kinds)
		f.At, f.Nth = at, oneOf(rng, atHost, atLeader, atBusiest, atBusiest)
		f.For = oneOf(rng, between(rng, 1, 5), between(rng, 5, 10), between(rng, 5, 10), between(rng, 16, 18), between(rng, 16, 18))
		if len(s.Faults) == 0 && rng.IntN(3) == 0 { // the first fault is the likeliest to stay alone
			f.For = between(rng, 16, 18)
		}
		if f.Kind == expelled && slices.ContainsFunc(s.Faults, func(o fault) bool { return o.Kind == expelled }) {
			f.Kind = powerLost
		}
		s.Faults = append(s.Faults, f)
		at += oneOf(rng, between(rng, 0, f.For.Seconds()), f.For+between(rng, 0, 3), f.For+recovery+time.Second)
	}
	if rng.IntN(2) == 0 {
		steps := slices.Concat(stepsOf("backup"), stepsOf("shelve"), stepsOf("shelve"), stepsOf("turn"), []crash.Step{
			crash.MigrateSwitched, crash.MigrateMade, crash.MigrateInstalled, crash.MigrateArrived, crash.MigrateDone,
			crash.LogAsked, crash.LogCommitted, crash.RestFreed, crash.WakeGranted,
		})
		s.Faults = append(s.Faults, fault{
			Kind: oneOf(rng, agentAtStep, agentAtStep, powerAtStep, cutAtStep), At: s.Faults[0].At + between(rng, 0, 5),
			Step: oneOf(rng, steps...), Down: oneOf(rng, between(rng, 0.2, 3), between(rng, 7, 12)),
		})
	}
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	return s
}

// besiege runs a schedule of failovers, and judges the cluster afterwards.
func besiege(t *testing.T, plan schedule) {
	defer forgiveRaft()
	inWorld(t, 0, func(t *testing.T, w *world) {
		g := newSiege(newSimulation(w, plan))
		defer g.report()
		g.found()
		g.deploy()
		var users sync.WaitGroup
		for _, w := range g.wards {
			users.Go(w.live)
		}
		g.playOutages()
		if users.Wait(); g.heal(time.Second) {
			g.judgeWards()
			if len(g.outcome.Wrong) == 0 && slices.ContainsFunc(g.wards, (*ward).goBack) {
				g.judgeWards()
			}
			g.judgeReplicas()
		}
		if len(g.outcome.Wrong) == 0 {
			g.removeAll()
		}
	})
}

// Under partitions and power cuts, a container ends with at most one instance, stays stopped, and loses no file.
func TestSimulationOfFailovers(t *testing.T) {
	for _, seed := range listSeeds(t, 2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { besiege(t, drawFailovers(seed)) })
	}
}
