package agent

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"ddocker/protocol"
)

// The seventh family of schedules: restore points share small disks with images and datasets, while hosts fail and are drained.

const (
	// copiesFor is how long users act on a cluster.
	copiesFor = 15 * time.Second
	// longSilence outlasts a backup's period, and the time after which the copies of a silent host are replaced.
	longSilence = 11 * time.Minute
	// backupMark is how many units of a counted disk a backup leaves free.
	backupMark = 75
)

// The faults that only this family has.
const (
	filledDisk = "filled disk" // other programs leave Nth units free
	evacuated  = "drain --move"

	// These two come only as a schedule's Finale.
	destroyedDisk = "destroyed disk" // Docker's files are lost with the agent's
	silenced      = "long silence"
)

// storage is what a simulation of copies knows. It shares the tools of the moves, whose lock guards datasets and layered.
type storage struct {
	*caravan
	owners   []*projectOwner
	datasets []*dataVersion
	layered  []string // names of images
}

// drawCopies returns the schedule of copies for a seed.
func drawCopies(seed uint64) schedule {
	const sec = time.Second
	rng := rand.New(rand.NewPCG(seed, 20))
	s := schedule{
		Seed: seed, Machines: oneOf(rng, 3, 3, 4),
		Net:    weather{200 * time.Microsecond, time.Duration(rng.IntN(4000)) * time.Microsecond, oneOf(rng, 0, 0, 0.05), 0.02},
		Engine: time.Duration(1+rng.IntN(40)) * time.Millisecond,
	}

	for range 3 {
		f := s.fault(rng, []likelihood{
			{filledDisk, 6, 12 * sec}, {evacuated, 5, 12 * sec}, {rebooted, 3, 3 * sec}, {crashed, 1, 3 * sec}, {crashedAtStep, 3, 4 * sec},
			{pairCut, 1, 3 * sec}, {reset, 1, 0},
		})
		switch f.Kind {
		case filledDisk:
			f.Nth = oneOf(rng, 0, 40, backupMark-10, backupMark+2)
		case crashedAtStep:
			f.Step, f.Nth = oneOf(rng, stepsOf(oneOf(rng, "backup", "backup", "transfer"))...), 1
		}
		s.Faults = append(s.Faults, f)
	}

	switch seed % 3 {
	case 1: // early, before the service has moved away
		s.Faults = append(s.Faults, fault{Kind: cutOff, Host: s.serviceHost(), At: between(rng, 0, 2), For: between(rng, 10, 14)})
	case 2:
		s.Faults = append(s.Faults, s.fault(rng, []likelihood{{lostDisk, 3, 0}, {left, 1, 0}}))
	}
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })

	switch {
	case seed%40 == 0: // it costs as much as several schedules
		s.Finale = &fault{Kind: silenced, Host: rng.IntN(s.Machines)}
	case seed%6 == 3:
		s.Finale = &fault{Kind: destroyedDisk, Host: rng.IntN(s.Machines)}
	}
	return s
}

// serviceHost returns the index of the machine on which the container with failover begins.
func (s *schedule) serviceHost() int { return int(s.Seed/3) % s.Machines }

func newStorage(s *simulation) *storage {
	s.caravan = &caravan{simulation: s, rng: rand.New(rand.NewPCG(s.plan.Seed, 21)), reboots: map[*simHost]time.Duration{}}
	s.storage = &storage{caravan: s.caravan}
	s.admitUsers(simUsers()...)
	return s.storage
}

// noteFault carries out the faults that only this family has. S is nil in other families.
func (s *storage) noteFault(f *fault, ends bool) {
	switch {
	case f.Kind == filledDisk && ends:
		leaveUnitsFree(s.machines[f.Host].member, backupMark+30)
	case f.Kind == filledDisk:
		leaveUnitsFree(s.machines[f.Host].member, int64(f.Nth))
	case f.Kind == evacuated && ends:
		s.end(&fault{Kind: drained, Host: f.Host, Other: f.Other})
	case f.Kind == evacuated:
		route, due := protocol.FillPath(protocol.PathEvacuation, s.machines[f.Host].name), time.Now().UTC().Format(time.RFC3339)
		_ = s.try(s.machines[f.Other], http.MethodPost, route+"?by="+due+"&typed="+due) // a fault may hit it
	}
}

// playCopies runs the phases of a schedule until a promise is broken. After each, it repairs the cluster and reads all points.
func (s *storage) playCopies() {
	defer s.report()
	s.populate()

	phases := []func(){s.playFaults}
	if s.plan.Finale != nil {
		phases = append(phases, s.playFinale)
	}
	for _, phase := range phases {
		phase()

		// A full host never counts as repaired.
		for _, m := range s.machines {
			leaveUnitsFree(m.member, 2*backupMark)
		}
		if !s.heal(time.Second) {
			return
		}

		// Copies need not be readable until settledWithin after all faults are repaired.
		s.awaitNone(s.listUnreadable)
		s.judgeLastCopies()
		if len(s.outcome.Wrong) > 0 {
			return
		}
	}

	if p := s.machines[0].placement(string(projectService)); p != nil && len(p.Failovers) > 0 {
		s.count("failovers on small disks")
	}

	s.awaitNone(func() []string { return s.removeContainers(func(string) bool { return true }) })
	s.judgePlaces()
	s.judgeReplicas()
}

// populate gives each project its first points and all hosts spare copies, and then makes the disks short.
func (s *storage) populate() {
	for i, kind := range []projectKind{projectService, projectNotebook, projectVolume} {
		owner := s.newProjectOwner(i, kind)
		s.owners = append(s.owners, owner)
		s.meanwhile(func() {
			owner.bringUp(s.machines[(s.plan.serviceHost()+i)%len(s.machines)].name)
			owner.work()
		})
	}

	colleague := s.newMover(1, 900)
	s.spreadDataset(colleague)
	s.spreadImage(colleague)
	s.awaitMishaps()

	for _, m := range s.machines {
		leaveUnitsFree(m.member, backupMark+oneOf[int64](s.rng, 3, 10, 20, 100))
	}
}

func (s *storage) playFaults() {
	until := time.Now().Add(copiesFor)
	for _, owner := range s.owners {
		s.meanwhile(func() { owner.act(until) })
	}
	s.meanwhile(func() {
		for colleague := s.newMover(1, 901); time.Now().Before(until); {
			oneOf(colleague.rng, s.spreadDataset, s.spreadImage)(colleague)
			time.Sleep(min(between(colleague.rng, 4, 10), time.Until(until)))
		}
	})

	s.change(func() { s.busy = true })
	s.play()
	s.awaitMishaps()
	s.change(func() { s.busy = false })
}

// playFinale begins just after the judge has found each point on a disk, so it knows which points a destroyed disk takes along.
func (s *storage) playFinale() {
	m := s.machines[s.plan.Finale.Host]
	s.note(-1, "%s of %s", s.plan.Finale.Kind, m.name)
	s.count("schedules with a " + s.plan.Finale.Kind)

	if s.plan.Finale.Kind == silenced {
		s.split(m.member)
		time.Sleep(longSilence)
		return
	}

	m.kill()
	m.awaitEnd()
	s.excuseDisk(m)
	m.twin.SwapDisk(nil)
	m.twin.AddImage(busybox)
	s.must(nil, os.RemoveAll(m.dockerDir()))
	s.loseDisk(m)

	for _, owner := range s.owners {
		s.meanwhile(func() {
			oneOf(owner.rng, owner.restoreVolume, owner.restoreContainer)()
			owner.work()
		})
	}
	s.awaitMishaps()
}

// Under random users and faults on small disks, each restore point can be read until it expires.
func TestSimulationOfCopies(t *testing.T) {
	t.Parallel()
	for _, seed := range listSeeds(t, 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			defer forgiveRaft()
			inWorldAlone(t, 0, func(_ *testing.T, w *world) {
				s := newStorage(newSimulation(w, drawCopies(seed)))
				s.found()
				s.playCopies()
			})
		})
	}
}
