package agent

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

// The fifth family of schedules: volumes follow containers, move and are restored, while programs and users write to them.

const (
	// lodgeFor is how long users and faults act on a cluster.
	lodgeFor = 1500 * time.Millisecond
	// lease is how many schedules run on one cluster, one after the other.
	lease = 10
)

// stepsOfVolumes returns the steps at which the schedules crash a machine, seed after seed.
func stepsOfVolumes() []crash.Step {
	return slices.Concat(stepsOf("transfer"), stepsOf("lend"), []crash.Step{crash.MigrateReceived, crash.MigrateRecorded}, stepsOf("backup"), stepsOf("freeze"))
}

// drawVolumes returns the schedule of volumes for a seed.
func drawVolumes(seed uint64) schedule {
	rng, steps := rand.New(rand.NewPCG(seed, 16)), stepsOfVolumes()
	s := schedule{
		Seed: seed, Archives: true, Machines: 3, GPUs: [][]int{{1, 1, 0}, {0, 1, 1}, {1, 1, 1}, {1, 0, 1}}[(seed-1)/lease%4],
		Net:    weather{200 * time.Microsecond, time.Duration(rng.IntN(4000)) * time.Microsecond, oneOf(rng, 0, 0, 0.05), 0.02},
		Engine: time.Duration(1+rng.IntN(40)) * time.Millisecond,
		Crash:  &fault{Kind: oneOf(rng, targetDies, targetReboots), Step: steps[(seed-1)%uint64(len(steps))], Nth: 1, Down: between(rng, 0.1, 2)},
	}
	isOfRestores := slices.Contains([]crash.Step{crash.TransferSwitched, crash.TransferInstalling, crash.TransferInstalled}, s.Crash.Step)
	if rng.IntN(30) == 0 || isOfRestores && rng.IntN(4) == 0 {
		s.Rescue = &fault{Kind: oneOf(rng, sourceDies, sourceReboots, sourceCut), Down: between(rng, 7, 12)}
	}
	s.RollsBack = s.Rescue == nil && (seed%6 == 2 || isOfRestores && seed%3 == 0)
	if s.Rescue == nil && rng.IntN(10) == 0 {
		s.Crash.Kind = lostDisk
		return s // another fault could start its agent meanwhile
	}
	if rng.IntN(2) == 0 {
		step := oneOf(rng, oneOf(rng, steps...), oneOf(rng, stepsOf("transfer")...), oneOf(rng, stepsOf("migrate")...))
		s.Faults = append(s.Faults, fault{Kind: oneOf(rng, mishaps()...), For: lodgeFor, Step: step, Nth: oneOf(rng, 1, 1, 2), Down: between(rng, 0.1, 2)})
		if rng.IntN(30) == 0 {
			s.Faults[0].Down = longOutage
		}
	}
	const sec = time.Second
	kinds := []likelihood{
		{crashed, 3, 2 * sec}, {beheaded, 4, 2 * sec}, {stopped, 2, sec}, {crashedAtStep, 4, sec}, {rebooted, 4, sec},
		{cutOff, 3, 3 * sec}, {deaf, 1, 3 * sec}, {mute, 1, 3 * sec}, {pairCut, 2, 3 * sec}, {reset, 3, 0},
		{hung, 2, 3 * sec}, {newEngine, 3, 0}, {diskFull, 1, sec}, {lostDisk, 6, 0},
	}
	if s.Rescue == nil && rng.IntN(3) == 0 {
		f := s.fault(rng, kinds)
		if f.At = between(rng, 0, lodgeFor.Seconds()/2); f.Kind == crashedAtStep {
			f.Step = oneOf(rng, crash.LogAsked, crash.LogCommitted, crash.LogApplied, crash.QueueDispatched, crash.CreateMaking, crash.CreateMade)
		}
		s.Faults = append(s.Faults, f)
	}
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	return s
}

// meetStep judges the disks at a step, and lets the mishaps happen that wait for it. While users act, it sometimes holds the
// agent up, so that their requests meet every stage.
func (d *depot) meetStep(h *member, step crash.Step) {
	if !ofMoves(step) {
		return
	}
	d.judgeWriters()
	d.judgePoints()
	var due []*fault
	var dawdle time.Duration
	d.change(func() {
		d.ambushes = slices.DeleteFunc(d.ambushes, func(a *ambush) bool {
			if a.Step == step {
				if a.left--; a.left == 0 {
					due = append(due, a.fault)
				}
			}
			return a.left == 0
		})
		isSlowCopy := step == crash.TransferCopied && (d.rng.IntN(3) == 0 || slices.Contains(stepsOf("lend"), d.plan.Crash.Step))
		if d.busy && (isSlowCopy || d.rng.IntN(12) == 0) {
			dawdle = between(d.rng, 0.05, 0.4)
		}
	})
	m := d.hostNamed(h.name)
	life := m.lifeNow()
	for _, f := range due {
		d.struck.Add(1)
		volume, source, target := d.findJourney(m)
		if f == d.plan.Crash {
			target = m
			d.count("crashes at " + string(step))
		} else {
			d.tookEffect(f)
		}
		d.note(-1, "%s at %s of %q, from %s to %s, for %v", f.Kind, step, volume, source.name, target.name, f.Down)
		switch f.Kind {
		case cancelled, meddled:
			d.meddle(f.Kind, volume)
		case lostDisk:
			m.kill()
			d.meanwhile(func() {
				time.Sleep(f.Down)
				if d.loseDisk(m) {
					d.abandon(m)
				}
			})
		default:
			d.strike(f, nil, source, target)
		}
	}
	if m.lifeNow() != life {
		d.hideDisk(m)
		return
	}
	time.Sleep(dawdle)
}

// isCrashDue reports whether the schedule's crash has yet to happen.
func (d *depot) isCrashDue() (is bool) {
	d.change(func() { is = slices.ContainsFunc(d.ambushes, func(a *ambush) bool { return a.fault == d.plan.Crash }) })
	return is
}

// hideDisk takes the engine's directory away until virtual time goes on. The goroutine of a killed agent would otherwise do
// what follows its step, and run its deferred calls.
func (d *depot) hideDisk(m *simHost) {
	dir := must(m.disks.Storage(d.on)).Data
	d.change(func() {
		if !d.hidden[m] {
			d.must(nil, os.Rename(dir, dir+".hidden"))
			d.hidden[m] = true
			time.AfterFunc(time.Nanosecond, func() {
				d.change(func() {
					d.must(os.RemoveAll(dir), os.Rename(dir+".hidden", dir))
					delete(d.hidden, m)
				})
			})
		}
	})
}

// findJourney returns a volume that travels from or to the machine, and the two ends. Without one, the machine is both.
func (d *depot) findJourney(m *simHost) (volume string, source, target *simHost) {
	source, target = m, m
	a := m.inside()
	if a == nil {
		return "", m, m
	}
	a.Log.View(func(l *ledger.Ledger) {
		see := func(name, from, to string) {
			if self := a.ID.NodeID(); l.Node(from) != nil && l.Node(to) != nil && (from == self || to == self) {
				volume, source, target = name, d.hostNamed(l.Node(from).Name), d.hostNamed(l.Node(to).Name)
			}
		}
		for _, p := range l.Migrating() {
			see(cmp.Or(p.Volumes...), p.Source(), p.Target())
		}
		for _, o := range l.Transferring() {
			see(o.Name, o.Transfer.From, o.Transfer.To)
		}
	})
	return volume, source, target
}

// meddle sends a request of a volume's owner, and waits a moment for its answer.
func (d *depot) meddle(kind, volume string) {
	var u *volumeUser
	var v *stash
	d.change(func() {
		v = cmp.Or(d.findStash(volume), d.stashes[0])
		u = d.newVolumeUser(slices.Index(simUsers(), v.owner), d.rng.Uint64())
	})
	do := u.cancelMove
	if kind == meddled {
		do = oneOf(u.rng, u.withLodger(u.start), u.withLodger(u.startOutside), u.withLodger(u.copyIn), u.withLodger(u.remove), u.lodge, u.moveVolume, u.removeVolume)
	}
	select {
	case <-d.meanwhile(func() { do(v) }):
	case <-time.After(300 * time.Millisecond):
	}
}

// playLease runs schedules on one cluster until a promise is broken, and takes them from the list.
func playLease(t *testing.T, seeds *[]uint64) {
	defer forgiveRaft()
	first := drawVolumes((*seeds)[0])
	*seeds = (*seeds)[1:]
	inWorldAlone(t, 0, func(t *testing.T, w *world) {
		d := newDepot(newSimulation(w, first))
		d.found()
		for d.playVolumes(); !t.Failed() && len(*seeds) > 0 && ((*seeds)[0]-1)%lease > 0; d.playVolumes() {
			d.setPlan(drawVolumes((*seeds)[0]))
			*seeds = (*seeds)[1:]
			d.setSpeeds()
		}
	})
}

// playVolumes runs the schedule, judges the cluster, and removes all containers and volumes.
func (d *depot) playVolumes() {
	defer d.report()
	d.change(func() { d.rng = rand.New(rand.NewPCG(d.plan.Seed, 17)) })
	first, second, other := d.newVolumeUser(0), d.newVolumeUser(0, 100), d.newVolumeUser(1)
	v := first.addStash()
	oneOf(first.rng, second, other).addStash()
	d.count("crashes planned at " + string(d.plan.Crash.Step))
	d.change(func() { d.busy, d.ambushes = true, []*ambush{{d.plan.Crash, d.plan.Crash.Nth}} })
	d.resumePrograms()
	until := time.Now().Add(lodgeFor)
	opened := d.meanwhile(func() { first.open(v) })
	for _, u := range []*volumeUser{first, second, other} {
		d.meanwhile(func() {
			var headStart <-chan time.Time
			if u == other || u == second && !slices.Contains(stepsOf("freeze"), d.plan.Crash.Step) { // a pause needs a writer
				headStart = time.After(between(u.rng, 0.1, 0.8))
			}
			select {
			case <-opened:
			case <-headStart:
			}
			u.act(until)
		})
	}
	d.meanwhile(d.newVolumeUser(movers).administer)
	d.play()
	d.awaitMishaps()
	d.change(func() { d.busy, d.ambushes = false, nil })
	if d.probes.Wait(); d.heal(time.Second) {
		d.judge()
	}
}

// Under random users and faults, a container starts only with the files of its volumes, and no write is lost.
func TestSimulationOfVolumes(t *testing.T) {
	t.Parallel()
	for seeds := listSeeds(t, 2); len(seeds) > 0; {
		before := len(seeds)
		if t.Run(fmt.Sprint("from seed ", seeds[0]), func(t *testing.T) { playLease(t, &seeds) }); len(seeds) == before {
			seeds = seeds[1:] // the flag -run has left it out
		}
	}
}
