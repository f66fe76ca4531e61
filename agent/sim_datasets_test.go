package agent

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// The sixth family of schedules: datasets are made, copied, evicted and removed, while jobs and containers mount them.

// dataFor is how long users act on a cluster.
const dataFor = 2 * time.Second

// The faults that only this family has.
const (
	shortDisk   = "short disk"   // Nth bytes are free, until the host deletes or fetches a copy
	shortDisks  = "short disks"  // the same on all hosts, whose evictions then compete
	damagedCopy = "damaged copy" // before the users come, because no check can see damage just before a start
)

// library is what a simulation of datasets knows. It shares the tools of the moves, whose lock guards its fields.
// Versions stay for the next schedule on the same cluster, so that old copies can be evicted.
type library struct {
	*caravan
	versions  []*dataVersion
	workloads []*workload
	dataDisks map[*simHost]*dataDisk
}

// drawDatasets returns the schedule of datasets for a seed.
func drawDatasets(seed uint64) schedule {
	rng := rand.New(rand.NewPCG(seed, 18))
	s := schedule{
		Seed: seed, Archives: true, GPUs: [][]int{{1, 1, 1}, {1, 1, 1, 1}, {0, 2, 1}, {2, 1, 1}}[(seed-1)/lease%4],
		Net:    weather{200 * time.Microsecond, time.Duration(rng.IntN(4000)) * time.Microsecond, oneOf(rng, 0, 0, 0.05), 0.02},
		Engine: time.Duration(1+rng.IntN(40)) * time.Millisecond,
	}
	s.Machines = len(s.GPUs)
	if rng.IntN(3) == 0 {
		s.Faults = append(s.Faults, fault{Kind: damagedCopy})
	}
	for range oneOf(rng, 1, 1, 2) {
		s.Faults = append(s.Faults, fault{
			Kind: oneOf(rng, sourceDies, sourceDies, targetDies, targetDies, leaderDies, leaderDies, sourceReboots, targetReboots, sourceCut, targetCut, cableCut, targetFull),
			Step: oneOf(rng, stepFetching, stepFetching, stepSyncing), Nth: oneOf(rng, 1, 1, 2, 3), For: dataFor,
			Down: between(rng, 0.1, oneOf(rng, 2.0, 2, 2, 15)),
		})
	}
	if rng.IntN(2) == 0 {
		s.Faults = append(s.Faults, fault{
			Kind: oneOf(rng, shortDisk, shortDisks), Host: rng.IntN(s.Machines), At: between(rng, 0, 1), For: between(rng, 3, 16),
			Nth: dataDiskSize/1000*oneOf(rng, 40, 50, 60, 75) + rng.IntN(30_000), // around the marks of a full disk
		})
	}
	if rng.IntN(2) == 0 {
		const sec = time.Second
		f := s.fault(rng, []likelihood{
			{crashed, 4, 2 * sec}, {stopped, 2, sec}, {rebooted, 3, sec}, {transferred, 1, 0}, {drained, 2, 2 * sec}, {hung, 2, 3 * sec}, {newEngine, 2, 0},
			{cutOff, 3, 3 * sec}, {deaf, 1, 3 * sec}, {mute, 1, 3 * sec}, {pairCut, 2, 3 * sec}, {reset, 3, 0},
		})
		f.At = between(rng, 0, dataFor.Seconds())
		s.Faults = append(s.Faults, f)
	}
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	return s
}

func newLibrary(s *simulation) *library {
	s.caravan = &caravan{simulation: s, book: ledger.New(), rng: rand.New(rand.NewPCG(s.plan.Seed, 19)), reboots: map[*simHost]time.Duration{}}
	s.library = &library{caravan: s.caravan, dataDisks: map[*simHost]*dataDisk{}}
	s.admitUsers(simUsers()...)
	return s.library
}

// playLibrary runs schedules on one cluster until a promise is broken, and takes them from the list.
func playLibrary(t *testing.T, seeds *[]uint64) {
	defer forgiveRaft()
	first := drawDatasets((*seeds)[0])
	*seeds = (*seeds)[1:]
	inWorldAlone(t, 0, func(t *testing.T, w *world) {
		b := newLibrary(newSimulation(w, first))
		b.found()
		for b.playDatasets(); !t.Failed() && len(*seeds) > 0 && ((*seeds)[0]-1)%lease > 0; b.playDatasets() {
			b.setPlan(drawDatasets((*seeds)[0]))
			*seeds = (*seeds)[1:]
			b.setSpeeds()
		}
	})
}

// playDatasets runs the schedule, judges the cluster, and removes all containers and the oldest versions.
func (b *library) playDatasets() {
	defer b.report()
	b.change(func() { b.rng = rand.New(rand.NewPCG(b.plan.Seed, 19)) })
	watching, stop := context.WithCancel(context.Background())
	defer stop()
	go func() {
		for clock.Sleep(watching, 100*time.Millisecond) {
			b.change(b.judgeEvictions)
		}
	}()
	first := b.newDataUser(0)
	if len(b.listVersions()) == 0 {
		first.addVersion()
		b.awaitNone(b.listCopyFaults)
	}
	if b.plan.Faults[0].Kind == damagedCopy {
		b.change(b.damageCopy)
	}
	b.change(func() { b.busy = true })
	b.meanwhile(func() { b.newDataUser(0, 100).runOnDamage() })
	until := time.Now().Add(dataFor)
	b.meanwhile(func() { first.addVersion(); first.act(until) })
	b.meanwhile(func() { b.newDataUser(1).act(until) })
	b.play()
	b.awaitMishaps()
	b.change(func() { b.busy = false })
	if b.heal(time.Second) {
		b.judge()
	}
	b.drains = nil
}

// Under random users and faults, a container starts only with the files of its version, and no version is lost.
func TestSimulationOfDatasets(t *testing.T) {
	t.Parallel()
	for seeds := listSeeds(t, 2); len(seeds) > 0; {
		before := len(seeds)
		if t.Run(fmt.Sprint("from seed ", seeds[0]), func(t *testing.T) { playLibrary(t, &seeds) }); len(seeds) == before {
			seeds = seeds[1:] // the flag -run has left it out
		}
	}
}
