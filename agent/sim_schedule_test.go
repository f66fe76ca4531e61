package agent

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ddocker/internal/crash"
)

// schedule describes one simulation: the cluster, its clients, and the faults with their times. It
// is plain data, so that a schedule which has found a bug can be kept and repeated.
type schedule struct {
	Seed     uint64
	Machines int
	Clients  int
	Net      weather
	Engine   time.Duration // how long an engine needs for a change
	Faults   []fault       // sorted by At
	// GPUs are the GPUs of each machine, unless the schedule is a general one. Rules are the versions of the limits, in one of preemption.
	GPUs  []int   `json:"Cards,omitempty"`
	Rules []rules `json:",omitempty"`
	// Archives says that hosts archive their ended members at once.
	Archives bool `json:",omitempty"`
	// Mix is set in a mixed schedule of preemption.
	Mix mix `json:",omitempty"`
	// RollsBack says that a schedule of volumes begins with the restore of a volume that is well.
	RollsBack bool `json:",omitempty"`
	// Rescue befalls the host of a container that has a backup, in a schedule of moves, or that of a volume.
	Rescue *fault `json:",omitempty"`
	// Crash befalls the machine that reaches its step, in a schedule of volumes.
	Crash *fault `json:",omitempty"`
	// Finale befalls a machine after all other faults are repaired, in a schedule of copies.
	Finale *fault `json:",omitempty"`
}

// weather is the state of the network.
type weather struct {
	Delay, Jitter time.Duration
	Loss, Twice   float64 // shares of packets that are lost or come twice, 0 to 1
}

// fault is something that goes wrong at At and is over after For. Host and Other are indexes of
// machines.
type fault struct {
	Kind        string
	At, For     time.Duration
	Host, Other int
	Nth         int // which time the step is reached, the clock's jump in minutes, or the engine's lie
	Step        crash.Step
	Down        time.Duration // for how long the machine that dies at Step is away, if less than until the end
}

// The kinds of faults.
const (
	crashed       = "crash"        // kill -9 of an agent, back after For
	beheaded      = "leader kill"  // the same for the leader
	stopped       = "stop"         // SIGTERM, back after For
	crashedAtStep = "crash step"   // kill -9 when the agent does something for the Nth time
	cutOff        = "cut"          // nothing in or out
	deaf          = "deaf"         // nothing in
	mute          = "mute"         // nothing out
	pairCut       = "pair cut"     // nothing between two machines
	scattered     = "scattered"    // nothing between any machines: no quorum
	reset         = "reset"        // the streams between two machines break
	badWeather    = "bad weather"  // packets are late, lost, doubled, or out of order
	starved       = "starved"      // of CPU: all messages and all writes to disks take long
	hung          = "hung engine"  // it answers nothing
	slowEngine    = "slow engine"  // it takes seconds
	lying         = "lying engine" // it carries out a request and answers 500
	newEngine     = "new engine"   // it restarts, and containers keep running
	emptyEngine   = "empty engine" // it starts without its data, and with it after For
	diskFull      = "full disk"
	clockJump     = "clock jump"
	lostDisk      = "lost disk" // the machine is reinstalled, under its name
	left          = "leave"     // and joins again after For
	joined        = "join"      // another machine joins
	transferred   = "transfer"  // of leadership
	drained       = "drain"
	restored      = "restore"      // of a snapshot that is For old
	blind         = "unread cards" // their utilization is unknown; only in schedules of preemption
)

// likelihood says how often a kind of fault is drawn, and how long it lasts at most. Longest is 0
// for faults that are over at once.
type likelihood struct {
	kind    string
	weight  int
	longest time.Duration
}

func likelihoods() []likelihood {
	const s = time.Second
	return []likelihood{
		{crashed, 10, 5 * s}, {beheaded, 10, 5 * s}, {stopped, 3, 3 * s}, {crashedAtStep, 14, 6 * s},
		{cutOff, 5, 8 * s}, {deaf, 4, 8 * s}, {mute, 4, 8 * s}, {pairCut, 4, 8 * s}, {scattered, 2, 8 * s},
		{reset, 6, 0}, {badWeather, 4, 8 * s}, {starved, 2, 12 * s},
		{hung, 5, 15 * s}, {slowEngine, 5, 10 * s}, {lying, 5, 0}, {newEngine, 4, 0}, {emptyEngine, 4, 8 * s},
		{diskFull, 3, 6 * s}, {clockJump, 3, 10 * s},
		{lostDisk, 1, 0}, {left, 2, 0}, {joined, 1, 0}, {transferred, 3, 0}, {drained, 2, 8 * s},
		{restored, 4, 8 * s},
	}
}

// under is how long clients and faults act on a cluster.
const under = 12 * time.Second

// changesMembers reports whether the fault adds or removes a machine, or its data. A schedule has at most
// one of these, because they take a while.
func changesMembers(kind string) bool {
	return kind == lostDisk || kind == left || kind == joined || kind == emptyEngine
}

// ofMembers reports whether a step is only reached when a machine joins or leaves, or the voters
// change.
func ofMembers(s crash.Step) bool {
	way, _, _ := strings.Cut(string(s), ".")
	return way == "join" || way == "leave" || way == "vote"
}

// ofMoves reports whether a step is only reached when the files of a container or a volume travel.
func ofMoves(s crash.Step) bool {
	way, _, _ := strings.Cut(string(s), ".")
	return slices.Contains([]string{"migrate", "backup", "shelve", "transfer", "lend", "freeze"}, way)
}

func ofArchive(s crash.Step) bool { return strings.HasPrefix(string(s), "archive.") }

// draw returns the schedule for a seed.
func draw(seed uint64) schedule {
	rng := rand.New(rand.NewPCG(seed, 7))
	s := schedule{
		Seed: seed, Archives: true, Machines: []int{3, 3, 3, 3, 3, 3, 4, 4, 5, 6}[rng.IntN(10)], Clients: 3,
		Net:    weather{200 * time.Microsecond, time.Duration(rng.IntN(4000)) * time.Microsecond, []float64{0, 0, 0.05}[rng.IntN(3)], 0.02},
		Engine: time.Duration(1+rng.IntN(40)) * time.Millisecond,
	}
	members := false
	for range 3 + rng.IntN(4) {
		f := s.fault(rng, likelihoods())
		if changesMembers(f.Kind) || ofMembers(f.Step) {
			if members {
				continue
			}
			members = true
		}
		s.Faults = append(s.Faults, f)
		if ofMembers(f.Step) { // the step is only reached if a machine leaves
			s.Faults = append(s.Faults, fault{Kind: left, At: f.At + time.Second/10, Host: f.Host, Other: f.Other})
		}
	}
	slices.SortStableFunc(s.Faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	s.addArchiveCrash(under/2, under/2, crash.ArchiveLinked, crash.ArchiveStored, crash.ArchiveRemoved, crash.ArchiveDropped)
	return s
}

func (s *schedule) fault(rng *rand.Rand, all []likelihood) fault {
	sum := 0
	for _, l := range all {
		sum += l.weight
	}
	at := rng.IntN(sum)
	i := 0
	for ; at >= all[i].weight; i++ {
		at -= all[i].weight
	}
	f := fault{Kind: all[i].kind, At: time.Duration(rng.Int64N(int64(under))), Host: rng.IntN(s.Machines)}
	f.Other = (f.Host + 1 + rng.IntN(s.Machines-1)) % s.Machines
	if all[i].longest > 0 {
		f.For = time.Second/2 + time.Duration(rng.Int64N(int64(all[i].longest)))
	}
	switch f.Kind {
	case clockJump:
		f.Nth = rng.IntN(240) - 120
	case crashedAtStep:
		f.Nth = 1 + rng.IntN(3)
		steps := slices.DeleteFunc(crash.Steps(), ofArchive) // see addArchiveCrash
		f.Step = steps[rng.IntN(len(steps))]
		for ofMembers(f.Step) && rng.IntN(3) > 0 || strings.HasPrefix(string(f.Step), "preempt.") || ofMoves(f.Step) { // the first take a while, the others have their own families
			f.Step = steps[rng.IntN(len(steps))]
		}
		if ofMembers(f.Step) {
			f.Nth = 1
		}
	case lying:
		f.Nth = rng.IntN(6)
	}
	return f
}
