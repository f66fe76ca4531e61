package agent

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	"ddocker/settings"
)

// The second family of schedules: users compete for a few GPUs under limits of some seconds.

// rules is one version of the limits. All users but carol have the same share.
type rules struct {
	At                        time.Duration // when the administrator applies it
	None                      bool          // there are no limits
	Share, Carols             int
	Hard                      float64       // 0 for none
	Time, Idle, Notice, Grace time.Duration // the first two are 0 for none
}

// firstPort is the setting start_port_num that comes with the first rules. It tells their versions apart.
const firstPort = 20000

// format returns the settings with this version of the rules.
func (r rules) format(version int) string {
	if r.None {
		return fmt.Sprintf(`{"start_port_num": %d}`, firstPort+version)
	}
	orNone := func(d time.Duration) string { return map[bool]string{true: "none", false: d.String()}[d == 0] }
	hard := `"none"`
	if r.Hard > 0 {
		hard = fmt.Sprint(r.Hard)
	}
	return fmt.Sprintf(`{"start_port_num": %d, "limits": {"*": {"gpus": %d, "hard_gpus": %s, "time": %q, "idle": %q, "notice": "%v", "grace": "%v"}, "carol": {"gpus": %d}}}`,
		firstPort+version, r.Share, hard, orNone(r.Time), orNone(r.Idle), r.Notice, r.Grace, r.Carols)
}

// inForce returns the rules without the drawn values that a cluster without limits does not get.
func (r rules) inForce() rules {
	if r.None {
		return rules{At: r.At, None: true, Grace: settings.DefaultGrace}
	}
	return r
}

func (r rules) shareOf(user string) float64 {
	if r.None {
		return math.Inf(1)
	}
	if user == "carol" {
		return float64(r.Carols)
	}
	return float64(r.Share)
}

// between returns a time from least to most seconds.
func between(rng *rand.Rand, least, most float64) time.Duration {
	return time.Duration((least + rng.Float64()*(most-least)) * float64(time.Second)).Round(time.Millisecond)
}

func oneOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

func drawRules(rng *rand.Rand) rules {
	const s = time.Second
	r := rules{
		Share: oneOf(rng, 1, 2, 2, 2, 3), Carols: oneOf(rng, 0, 2, 4, 8), Time: oneOf(rng, 0, 0, 5*s, 8*s, 12*s), Idle: oneOf(rng, 0, 3*s, 3*s, 4*s, 5*s),
		Notice: oneOf(rng, 2*s, 3*s, 4*s), Grace: oneOf(rng, 2*s, 3*s), // a user's stop gives less grace: see userGrace
	}
	if r.Idle == 0 {
		r.Time = 5 * s
	}
	return r
}

const (
	// rivalFor is how long users and faults act on a cluster.
	rivalFor = 9 * time.Second
	// season is how many schedules run on one cluster, one after the other. Founding it costs half as much as a schedule.
	season = 10
)

// drawPreemption returns the schedule of preemption for a seed.
func drawPreemption(seed uint64) schedule {
	rng := rand.New(rand.NewPCG(seed, 9))
	s := schedule{
		Seed: seed, Archives: true, Clients: 3 + rng.IntN(2), Rules: []rules{drawRules(rng)},
		GPUs:   [][]int{{2, 2, 1}, {2, 1, 1}, {3, 1, 1}, {1, 2, 1}, {2, 1, 1, 1}, {1, 1, 2}, {1, 2, 2}}[(seed-1)/season%7],
		Net:    weather{200 * time.Microsecond, time.Duration(rng.IntN(4000)) * time.Microsecond, oneOf(rng, 0, 0, 0.05), 0.02},
		Engine: time.Duration(1+rng.IntN(40)) * time.Millisecond,
	}
	s.Machines, s.Rules[0].None = len(s.GPUs), rng.IntN(20) == 0
	if rng.IntN(3) == 0 {
		next := drawRules(rng)
		next.At, next.None = between(rng, 2, rivalFor.Seconds()), rng.IntN(3) == 0
		s.Rules = append(s.Rules, next)
	}
	if rng.IntN(3) > 0 {
		step := oneOf(rng, crash.PreemptNoticed, crash.PreemptLooked, crash.PreemptDecided, crash.PreemptStopped)
		if rng.IntN(5) == 0 {
			step = oneOf(rng, crash.RestFreed, crash.QueueDispatched, crash.QueueStarted, crash.LogCommitted)
		}
		s.Faults = append(s.Faults, fault{Kind: crashedAtStep, For: rivalFor + 2*time.Second, Step: step, Nth: oneOf(rng, 1, 1, 1, 2), Down: between(rng, 0.1, 5)})
	}
	const sec = time.Second
	kinds := []likelihood{
		{crashed, 5, 4 * sec}, {beheaded, 6, 4 * sec}, {stopped, 2, 3 * sec}, {transferred, 2, 0},
		{cutOff, 4, 6 * sec}, {deaf, 2, 6 * sec}, {mute, 2, 6 * sec}, {pairCut, 2, 6 * sec}, {reset, 4, 0}, {badWeather, 2, 6 * sec},
		{hung, 2, 6 * sec}, {slowEngine, 2, 6 * sec}, {lying, 2, 0}, {newEngine, 2, 0}, {clockJump, 4, 6 * sec}, {blind, 5, 0},
	}
	for range 1 + rng.IntN(2) {
		f := s.fault(rng, kinds)
		switch f.At = between(rng, 0, rivalFor.Seconds()-1); f.Kind {
		case clockJump:
			f.Nth = oneOf(rng, -60, 60) // see trueTime
		case lying:
			f.Nth = slices.Index(lies(), enginetest.Stop)
		case blind:
			f.At, f.For = f.At/3, rivalFor-f.At/3
		}
		s.Faults = append(s.Faults, f)
	}
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	if seed%3 == 0 {
		s.addMix(rng)
	}
	return s
}

// playSeason runs schedules on one cluster until a promise is broken, and takes them from the list.
func playSeason(t *testing.T, seeds *[]uint64) {
	defer forgiveRaft()
	first := drawPreemption((*seeds)[0])
	*seeds = (*seeds)[1:]
	inWorldAlone(t, 0, func(t *testing.T, w *world) {
		r := newRivalry(newSimulation(w, first))
		r.found()
		for r.playPreemption(); !t.Failed() && len(*seeds) > 0 && ((*seeds)[0]-1)%season > 0; r.playPreemption() {
			next := drawPreemption((*seeds)[0])
			*seeds = (*seeds)[1:]
			r.clear()
			r.setPlan(next)
			r.setSpeeds()
		}
	})
}

// clear removes all containers, and forgets them.
func (r *rivalry) clear() {
	r.removeWorks()
	r.eventually("no container is left", func() bool {
		return ledger.See(r.hosts[0].inside().Log, func(l *ledger.Ledger) bool {
			return !slices.ContainsFunc(l.Nodes(), func(n *ledger.Node) bool { return len(l.Placed(n.Node))+len(n.Observed.Containers) > 0 })
		})
	})
	r.change(func() {
		r.follow()
		r.tenants, r.applied, r.works = nil, nil, nil
		clear(r.spells)
		clear(r.log.promises)
		clear(r.log.claims)
	})
}

// playPreemption runs the schedule, and judges the cluster.
func (r *rivalry) playPreemption() {
	defer r.report()
	r.change(func() { r.rng, r.phase, r.began = rand.New(rand.NewPCG(r.plan.Seed, 10)), phaseBusy, r.now() })
	r.fill()
	var users sync.WaitGroup
	until := time.Now().Add(rivalFor)
	done, cancel := context.WithCancel(context.Background())
	cancel() // they do not go on while something is broken
	for id := range r.plan.Clients {
		u := r.newUser(id)
		users.Go(func() {
			if time.Sleep(between(u.rng, 0.1, 1)); id == r.plan.Clients-1 {
				u.addOne(1, true)
			}
			u.client.run(done, until, u.actions())
		})
	}
	users.Go(r.changeRules)
	r.play()
	users.Wait()
	r.setPhase(phaseQuiet)
	if r.probes.Wait(); r.heal(time.Second) {
		r.judge()
	}
}

// Under limits, random users and faults, containers are stopped only as the rules allow.
func TestSimulationOfPreemption(t *testing.T) {
	t.Parallel()
	for seeds := listSeeds(t, 2); len(seeds) > 0; {
		before := len(seeds)
		if t.Run(fmt.Sprint("from seed ", seeds[0]), func(t *testing.T) { playSeason(t, &seeds) }); len(seeds) == before {
			seeds = seeds[1:] // the flag -run has left it out
		}
	}
}
