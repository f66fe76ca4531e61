package ledger

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"ddocker/sched"
)

// consistentGangs fails if a gang holds a part of its places, or has a network without them.
func consistentGangs(t fataler, l *Ledger) {
	t.Helper()
	for job, members := range l.Jobs() {
		if !slices.Equal(members, l.Members(job)) {
			t.Fatalf("the index of jobs has %v for %s", l.members.ids[job], job)
		}
		members = slices.DeleteFunc(members, func(p *Placement) bool { return p.Gang() == nil })
		if !slices.Equal(members, l.gangMembers(job)) {
			t.Fatalf("the index of gangs has %v for %s", l.gangs[job], job)
		}
		hosts, finished, waiting := map[string]bool{}, 0, 0
		for _, p := range members {
			switch {
			case p.Waits():
				waiting++
			case p.HasFinished():
				finished++
			case !p.Rests():
				hosts[p.Node] = true
			}
		}
		if len(hosts) > 0 && members[0].Gang().Outcome == nil && len(hosts)+finished != members[0].Gang().Size {
			t.Fatalf("%s holds places on %v, and does not end", job, hosts)
		}
		if !HasRound(members) && (waiting > 0 && waiting < len(members) || l.Object(Network, JobNetwork(job)) != nil) {
			t.Fatalf("%s has no round, %d members that wait, and the network %v", job, waiting, l.Object(Network, JobNetwork(job)))
		}
	}
	for _, o := range l.Objects(Network) {
		if job, own := strings.CutPrefix(o.Name, jobNetworkPrefix); own && l.gangs[job] == nil {
			t.Fatalf("network %s has outlived its job", o.Name)
		}
	}
}

// gang reads the options nodes=N, net=own|host, mpi, rdma and rank0 of a job.
func (a args) gang(said map[string]string) *Gang {
	if said["nodes"] == "" {
		return nil
	}
	_, mpi := said["mpi"]
	_, rdma := said["rdma"]
	_, rank0 := said["rank0"]
	return &Gang{Size: int(a.number(said["nodes"])), Network: GangNetwork(said["net"]), MPI: mpi, RDMA: rdma, EndsWithRank0: rank0}
}

// gangWaits returns the steps that make a gang of a and b with these options. Both wait on n1, and each needs a whole host.
func gangWaits(options string) string {
	return fmt.Sprintf(`survey n1; survey n2; reserve a g-0 on=n1 cpu=4000 wait job=g/index=1/nodes=2/net=own%[1]s; confirm a ca;
		reserve b g-1 on=n1 cpu=4000 wait job=g/index=2/nodes=2/net=own%[1]s; confirm b cb;`, options)
}

const (
	gangDispatched = `call a on=n1,n2; confirm b cb2 on=n2;`
	gangStarts     = `ready a on=n1; ready b on=n2; begin a on=n1; begin b on=n2;`
	bothWait       = `a is waiting; b is waiting`
	bothRest       = `a is resting; b is resting`
)

func TestAGangHoldsAllItsPlacesOrNone(t *testing.T) {
	for name, steps := range map[string]string{
		"one host has no room":        `reserve x x on=n2 cpu=1000 ! needed by; call a on=n1 ! needs free resources on 2 hosts;` + bothWait,
		"only rank 0 is called":       `call b on=n1,n2 ! is not queued`,
		"a member is missing":         `release b; call a on=n1,n2 ! must wait; reserve x x on=n1 cpu=4000; x is holding`,
		"a host cannot take part":     `survey n2 unable=old; call a on=n1,n2 ! needs free resources; reserve x x on=n1 cpu=4000`,
		"a member cannot be made":     `call a on=n1,n2; release b on=n2;` + bothWait + `; call a on=n1,n2 ! needs free resources; wait 2; call a on=n1,n2`,
		"a member cannot start":       gangDispatched + `ready a on=n1; rest b cb2 on=n2 why=no;` + bothRest,
		"a member takes too long":     `call a on=n1,n2; halt b again;` + bothWait,
		"that is said too late":       gangDispatched + gangStarts + `halt b again; rest a ca on=n1 exit=0; rest b cb2 on=n2 exit=0; reserve r r on=n1 job=r after=g wait; r is called`,
		"a stop before the start":     `call a on=n1,n2; halt a stopped;` + bothRest + `; wake b on=n1 wait;` + bothWait,
		"a stop in line":              `rest b - quit stop;` + bothRest,
		"its owner is removed":        `rest a - quit;` + bothRest,
		"a host is removed early":     gangDispatched + `remove n2; a is waiting; call a on=n1 ! must wait`,
		"a start of one member":       `halt a stopped; wake a on=n1 ! only with the other members`,
		"a start while others end":    gangDispatched + gangStarts + `rest a ca on=n1 exit=1; wake a on=n1 wait ! some still run`,
		"a start without a member":    `halt a stopped; release b; wake a on=n1 wait ! is missing its member of rank 1`,
		"a move of one member":        `move b to=n2 ! moves only with its job`,
		"other terms under its name":  `release b; reserve b g-1 on=n1 wait job=g/index=2/nodes=3/net=own ! is in use; reserve b g-1 on=n1 wait job=g/index=2 ! is in use`,
		"its network is only for it":  gangDispatched + `reserve x x on=n1 net=ddocker.job.g ! only for the members; define network ddocker.job.h home=n1 ! only for the members`,
		"no subnet is free":           `survey n1 taken=172.16.0.0/12; call a on=n1,n2;` + bothRest,
		"a lost member was replaced":  `miss n1 root=b b; reserve c g-1 on=n2 wait job=g/index=2/nodes=2/net=own; adopt n1 b:cb:other fresh; b is resting; c is waiting`,
		"hosts are kept only for one": `arrange a host=n1 more=n2 until=60 away; reserve x x on=n2 cpu=1000 ! reserved for; reserve x x on=n2 cpu=1000 time=30`,
	} {
		t.Run(name, func(t *testing.T) { playJobs(t, gangWaits("")+steps) })
	}
}

func TestTheOutcomeOfARoundIsTheFirstThingThatEndsIt(t *testing.T) {
	const aEnds, bFails = `rest a ca on=n1 exit=143`, `rest b cb2 on=n2 exit=1;`
	for name, c := range map[string]struct{ options, steps, want string }{
		"all finish":             {"", `rest b cb2 on=n2 exit=0; a is holding; rest a ca on=n1 exit=0`, "resting &{done 0 <nil>}"},
		"one fails":              {"", bFails + aEnds, "resting &{failed 1 <nil>}"},
		"the other rests first":  {"", `halt b failed;` + aEnds + ";" + bFails + "line", "resting &{failed 1 <nil>}"},
		"one is removed":         {"/retries=1", `release b;` + aEnds, "resting &{gone 1 <nil>}"},
		"one is lost for good":   {"/retries=1", `remove n2;` + aEnds, "resting &{gone 1 <nil>}"},
		"one is lost, and back":  {"/retries=1", `miss n2 root=b b;` + aEnds + `; adopt n2 b:cb2:g-1 running;` + bFails + "line", "waiting <nil>"},
		"a retry":                {"/retries=1", bFails + aEnds, "waiting <nil>"},
		"no retry is left":       {"/retries=1", bFails + aEnds + `; wait 1; call a on=n1,n2;` + gangStarts + bFails + aEnds, "resting &{failed 1 <nil>}"},
		"a stop after a failure": {"/retries=1", bFails + `rest b - quit stop;` + aEnds, "resting &{failed 1 <nil>}"},
		"rank 0 of MPI finishes": {"/mpi", `rest a ca on=n1 exit=0;` + bFails + "line", "resting &{done 0 <nil>}"},
		"a driver finishes":      {"/rank0/retries=1", `rest a ca on=n1 exit=0;` + bFails + "line", "resting &{done 0 <nil>}"},
		"a driver fails":         {"/rank0", `rest a ca on=n1 exit=1; rest b cb2 on=n2 exit=0`, "resting &{failed 0 <nil>}"},
		"its worker finishes":    {"/rank0", `rest b cb2 on=n2 exit=0; a is holding; rest a ca on=n1 exit=0`, "resting &{done 0 <nil>}"},
		"its worker fails":       {"/rank0", bFails + aEnds, "resting &{failed 1 <nil>}"},
		"an sshd of MPI ends":    {"/mpi", `rest b cb2 on=n2 exit=0;` + aEnds, "resting &{failed 1 <nil>}"},
	} {
		t.Run(name, func(t *testing.T) {
			a := playJobs(t, gangWaits(c.options)+gangDispatched+gangStarts+c.steps).Placement("a")
			if got := fmt.Sprint(a.State(), " ", a.Gang().Outcome); got != c.want {
				t.Errorf("a is %s, want %s", got, c.want)
			}
		})
	}
}

func TestTheSuccessOfADriverCountsAlsoIfItIsRecordedLast(t *testing.T) {
	const aFinishes, bFails = `rest a ca on=n1 exit=0;`, `rest b cb2 on=n2 exit=1;`
	const reportRuns = `call r on=n2`
	for name, c := range map[string]struct{ options, steps, want string }{
		"after its worker's end":  {"/rank0", bFails + aFinishes + reportRuns, "resting &{done 0 <nil>}"},
		"after its worker's halt": {"/rank0", `halt b failed;` + aFinishes + bFails + reportRuns, "resting &{done 0 <nil>}"},
		"with a retry left":       {"/rank0/retries=1", bFails + aFinishes + reportRuns, "resting &{done 0 <nil>}"},
		"a user has stopped it":   {"/rank0", bFails + `halt a stopped;` + aFinishes + barred, "resting &{failed 1 <nil>}"},
		"it is no driver":         {"", bFails + aFinishes + barred, "resting &{failed 1 <nil>}"},
	} {
		t.Run(name, func(t *testing.T) {
			const report = `reserve r report on=n2 job=report after=g wait; confirm r cr;`
			a := playJobs(t, gangWaits(c.options)+report+gangDispatched+gangStarts+c.steps).Placement("a")
			if got := fmt.Sprint(a.State(), " ", a.Gang().Outcome); got != c.want {
				t.Errorf("a is %s, want %s", got, c.want)
			}
		})
	}
}

func TestAFailureStandsIfTheDriverWasInterruptedOrTheLogIsOld(t *testing.T) {
	for _, c := range []struct {
		level int
		cause Cause
	}{{Version, CauseEngine}, {35, ""}} {
		l := playJobs(t, gangWaits("/rank0")+gangDispatched+gangStarts+`rest b cb2 on=n2 exit=1`)
		l.level = c.level
		a := l.Placement("a")
		must(t, l, Command{Rest: &Rest{Placement: a.ID, Node: a.Node, Container: a.Container, Run: a.Run, Woke: a.Woke, End: &End{Cause: c.cause}}})
		if a = l.Placement("a"); !a.Rests() || a.Gang().Outcome.Kind != OutcomeFailed {
			t.Errorf("%+v: a is %s with %v", c, a.State(), a.Gang().Outcome)
		}
	}
}

func TestAJobAfterAGangNeedsOneRoundInWhichAllFinish(t *testing.T) {
	const again = `wait 1; call a on=n1,n2;` + gangStarts
	playJobs(t, gangWaits("/retries=2")+`reserve r report on=n2 job=report after=g wait; confirm r cr;`+gangDispatched+gangStarts+
		`rest a ca on=n1 exit=0; rest b cb2 on=n2 exit=1;`+again+`rest b cb2 on=n2 exit=0; rest a ca on=n1 exit=1;`+barred+";"+
		again+`rest a ca on=n1 exit=0;`+barred+`; rest b cb2 on=n2 exit=0; call r on=n2`)
}

// manyHosts returns a ledger with hosts n0, n1, ... that have 8 bytes of memory each.
func manyHosts(n int) *Ledger {
	l := New()
	l.raise(&Raise{Version})
	l.configure(withBuffer(0))
	for i := range n {
		node := fmt.Sprint("n", i)
		l.register(&Register{Node: node, Name: node, Speaks: Version, Capacity: Capacity{Cores: sched.CPUs(0, 1), Memory: 8}})
		l.observe(&Observe{Node: node})
		l.survey(&Survey{Node: node})
	}
	return l
}

func member(job string, rank int, g Gang, node string) *Reserve {
	id := fmt.Sprint(job, rank)
	return &Reserve{Placement: id, Name: id, Image: "debian", Request: sched.Request{Memory: 5}, Candidates: []string{node}, Wait: true, Job: &Job{Name: job, Index: rank + 1, Retries: 1, Gang: &g}}
}

func TestTheNetworkOfAGangHasAnAddressAndABlockForEachMember(t *testing.T) {
	for _, size := range []int{1, 4, 5, 8, 33, 64} {
		l := manyHosts(size)
		for rank := range size {
			must(t, l, Command{Reserve: member("g", rank, Gang{Size: size, Network: GangOwnNetwork}, "n0")})
			must(t, l, Command{Confirm: &Confirm{Placement: fmt.Sprint("g", rank), Container: fmt.Sprint("c", rank)}})
		}
		must(t, l, Command{Dispatch: &Dispatch{Placement: "g0", Candidates: l.NodeIDs()}})
		consistent(t, l)
		consistentSpans(t, l)
		for _, p := range l.gangMembers("g") {
			if e := p.Endpoint(JobNetwork("g")); e == nil || len(e.Addresses) != 1 || l.Object(Network, e.Network).Span.BlockOf(p.Node) == NoBlock {
				t.Fatalf("of %d members, %s has %v", size, p.ID, e)
			}
		}
	}
}

func TestMembersYieldForOneThatFewerHostsMayTake(t *testing.T) {
	for level, wantStart := range map[int]bool{22: false, 23: true} {
		l, g := manyHosts(4), Gang{Size: 3}
		l.survey(&Survey{Node: "n2", Userspace: true})
		l.level = level
		for rank, node := range []string{"n0", "n1", "n0"} {
			c := member("g", rank, g, node)
			if rank == 2 {
				c.Request.Only = []sched.Rule{{Words: "its engine", Hosts: []string{"n0", "n1"}}}
			}
			must(t, l, Command{Reserve: c})
			must(t, l, Command{Confirm: &Confirm{Placement: c.Placement, Container: fmt.Sprint("c", rank)}})
		}
		first := l.Placement("g0")
		if capacity := l.CountFitting(first, l.at, func(string) bool { return true }); (capacity == g.Size) != wantStart {
			t.Errorf("level %d: %d members find a host", level, capacity)
		}
		if !wantStart {
			continue
		}
		must(t, l, Command{Dispatch: &Dispatch{Placement: first.ID, Candidates: l.NodeIDs()}})
		consistent(t, l)
		for rank, want := range []string{"n3", "n1", "n0"} { // only one member is preempted, to the fast host
			if p := l.Peers(first)[rank]; !p.Dispatched() || p.Node != want {
				t.Errorf("rank %d is %v on %s, want it dispatched to %s", rank, p.State(), p.Node, want)
			}
		}
	}
}

func TestAGangTakesSlowHostsLastAndIsRefusedIfTooFewCouldTakeIt(t *testing.T) {
	l, g := manyHosts(3), Gang{Size: 2, Network: GangOwnNetwork}
	l.survey(&Survey{Node: "n0", Userspace: true, RDMA: true})
	for rank := range 2 {
		must(t, l, Command{Reserve: member("g", rank, g, "n0")})
		must(t, l, Command{Confirm: &Confirm{Placement: fmt.Sprint("g", rank), Container: fmt.Sprint("c", rank)}})
	}
	if must(t, l, Command{Dispatch: &Dispatch{Placement: "g0", Candidates: l.NodeIDs()}}); len(l.GangsOn("n0")) > 0 {
		t.Error("it has the slow host")
	}
	l.survey(&Survey{Node: "n2", Unable: "it is rootless"})
	for g, want := range map[Gang]string{
		{Size: 2}:                           "",
		{Size: 3}:                           "only 2 could ever take a member: n2: it cannot join multi-host networks: it is rootless",
		{Size: 3, Network: GangHostNetwork}: "",
		{Size: 4, Network: GangHostNetwork}: "only 3 could ever take a member: the cluster has no more",
		{Size: 2, RDMA: true}:               "n1: it has no active RDMA port",
	} {
		if got := l.CheckGang(member("h", 0, g, "n0")); (got == nil) != (want == "") || got != nil && !strings.Contains(got.Message, want) {
			t.Errorf("%+v: %v, want %q", g, got, want)
		}
	}
}

func TestNoGangHoldsAPartOfItsPlacesAfterAnyHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := manyHosts(3)
		g := Gang{Size: rapid.IntRange(1, 3).Draw(t, "size"), Network: GangOwnNetwork, MPI: rapid.Bool().Draw(t, "mpi")}
		for range 80 {
			data, err := Encode(drawGangStep(t, l, g))
			if err != nil {
				t.Fatal(err)
			}
			applyChecked(t, l, l.Index()+1, start(), data)
			consistent(t, l)
			consistentSpans(t, l)
		}
	})
}

// drawGangStep mostly draws what a member's holder would do next, and otherwise any command of a placement's life.
func drawGangStep(t *rapid.T, l *Ledger, g Gang) Command {
	rank, node := rapid.IntRange(0, g.Size-1).Draw(t, "rank"), fmt.Sprint("n", rapid.IntRange(0, 2).Draw(t, "node"))
	id := fmt.Sprint("g", rank)
	flag := func(name string) bool { return rapid.Bool().Draw(t, name) }
	p := l.Placement(id)
	lost := slices.IndexFunc(l.lost, func(lost LostEntry) bool { return lost.Placement.ID == id && lost.Placement.IsMade() })
	switch {
	case p == nil && lost >= 0:
		was := l.lost[lost].Placement
		return Command{Adopt: &Adopt{Node: was.Node, Containers: []Returned{{ContainerRef: ContainerRef{id, was.Container}, Name: id, Running: flag("running"), Fresh: flag("fresh")}}}}
	case p == nil:
		return Command{Reserve: member("g", rank, g, node)}
	case rapid.IntRange(0, 4).Draw(t, "usual") == 4:
		return rapid.SampledFrom([]Command{
			{Rest: &Rest{Placement: id, Node: p.Node, Container: p.Container, Again: flag("again"), Why: "no"}},
			{Rest: &Rest{Placement: id, Quit: true, Stop: flag("stop")}},
			{Halt: &Halt{Placement: id, Woke: p.Woke, Kind: rapid.SampledFrom([]OutcomeKind{OutcomeAgain, OutcomeFailed, OutcomeSilent}).Draw(t, "kind")}},
			{Wake: &Wake{Placement: id, Node: p.Node, Runs: true}},
			{Release: &Release{Placement: id, Node: p.Node, Unseen: flag("unseen")}},
			{Remove: &Remove{Node: node}},
		}).Draw(t, "command")
	case !p.IsMade():
		return Command{Confirm: &Confirm{Placement: id, Node: p.Node, Container: fmt.Sprint("c", l.Index())}}
	case p.Waits():
		return Command{Dispatch: &Dispatch{Placement: "g0", Candidates: l.NodeIDs()}}
	case p.Rests():
		return Command{Wake: &Wake{Placement: id, Node: p.Node, Wait: true}}
	case !p.Gang().IsLaunched():
		return Command{Ready: &Ready{Placement: id, Node: p.Node, Woke: p.Woke}}
	case p.Dispatched():
		return Command{Begin: &Begin{Placement: id, Node: p.Node}}
	}
	return Command{Rest: &Rest{Placement: id, Node: p.Node, Container: p.Container, Woke: p.Woke, End: &End{Code: rapid.IntRange(0, 1).Draw(t, "code")}}}
}
