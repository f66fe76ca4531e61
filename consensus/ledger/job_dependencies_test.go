package ledger

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ddocker/protocol"
)

const (
	chain     = reportWaits + `reserve m mail on=n2 job=mail after=report wait; confirm m cm;`
	anyWaits  = sweepRuns + `reserve r report on=n2 job=report afterany=a wait; confirm r cr; r is waiting;`
	firstDone = `rest a ca on=n1 exit=0;`
	gangRuns  = `reserve a g-0 on=n1 wait job=g/index=1/nodes=2/net=host; confirm a ca; reserve b g-1 on=n2 wait job=g/index=2/nodes=2/net=host; confirm b cb;
		call a on=n1,n2; ready a on=n1; ready b on=n2; begin a on=n1; begin b on=n2;`
)

func describeBlock(l *Ledger, id string) string {
	if b := l.Progress(l.at, nil).Blocked(l.Placement(id)); b != nil {
		return b.String()
	}
	return ""
}

func TestABlockNamesItsRootCauseAtAnyDepth(t *testing.T) {
	for steps, fate := range map[string]string{
		"":                               "",
		"rest b cb on=n1 exit=1":         "has failed",
		"release b":                      "was removed",
		"displace b":                     "was given up",
		"miss n1 root=b b":               "was lost with its host",
		"rest b - quit stop":             "", // it may still be saving its state
		"chown eve kind=container key=b": "was given to another user",
		"rest b - quit stop; rest b cb on=n1 exit=0":  "was stopped",
		"rest b cb on=n1 exit=1; wake b on=n1 wait":   "",
		"miss n1 root=b b; adopt n1 b:cb:a-2 running": "",
	} {
		l := playJobs(t, strings.TrimSuffix(chain+steps, ";"))
		direct, deep := "runs after a-2, which "+fate, "runs after report, which is blocked because a-2 "+fate
		if fate == "" {
			direct, deep = "", ""
		}
		if describeBlock(l, "r") != direct || describeBlock(l, "m") != deep || l.Placement("m").Job.Blocked.IsZero() != (fate == "") {
			t.Errorf("after %q: report %q, mail %q since %v", steps, describeBlock(l, "r"), describeBlock(l, "m"), l.Placement("m").Job.Blocked)
		}
	}
}

func TestAGangBlocksOnlyWhenItsRoundIsOver(t *testing.T) {
	const waits = gangRuns + `reserve r report on=n2 job=report after=g wait; confirm r cr; rest b cb on=n2 exit=1`
	for steps, want := range map[string]string{
		"":                                      "",
		"; rest a ca on=n1 exit=143":            "runs after g, which has failed",
		"; rest a ca on=n1 exit=143; release b": "runs after g, which was removed",
	} {
		if got := describeBlock(playJobs(t, waits+steps), "r"); got != want {
			t.Errorf("after %q it %q", steps, got)
		}
	}
}

func TestAfterAnyWaitsUntilAllMembersHaveEndedInAnyWay(t *testing.T) {
	for name, steps := range map[string]string{
		"a failure":      `rest b cb on=n1 exit=1`,
		"a stop":         `rest b - quit stop;` + barred + `; rest b cb on=n1 exit=143`,
		"a removal":      `release b`,
		"giving up":      `displace b`,
		"a loss":         `miss n1 root=b b`,
		"a timely retry": `rest b cb on=n1 exit=1; wake b on=n1;` + barred + `; rest b cb on=n1 exit=1`,
	} {
		t.Run(name, func(t *testing.T) { playJobs(t, anyWaits+firstDone+barred+";"+steps+"; call r on=n2") })
	}
	playJobs(t, reportWaits+firstDone+`reserve m mail on=n2 job=mail afterany=report wait; confirm m cm; call m on=n2 ! must wait; rest b cb on=n1 exit=1; call m on=n2`)
	playJobs(t, sweepRuns+firstDone+`rest b cb on=n1 exit=1; reserve r report on=n2 job=report afterany=a wait; r is called`)
	playJobs(t, gangRuns+`reserve r report on=n2 job=report afterany=g wait; confirm r cr; expect a; halt a stopped;
		rest a ca on=n1 exit=143; wait 600; rest b cb on=n2 exit=137;`+barred+`; wait 31; call r on=n2`)
}

func TestAJobThatHasRunWaitsForNoOther(t *testing.T) {
	l := playJobs(t, anyWaits+firstDone+`rest b cb on=n1 exit=1; call r on=n2; begin r on=n2; wake b on=n1;
		rest r cr on=n2 exit=1; wake r on=n2 wait; call r on=n2; rest r cr on=n2 why=broken`)
	if p := l.Placement("r"); p.End != nil || !p.HasRun() || playJobs(t, anyWaits+"wait 1").Placement("r").HasRun() {
		t.Errorf("after a failed start it is %+v", p)
	}
}

func TestAnUnblockedJobWaitsOnlyForMembersThatAreUnderWay(t *testing.T) {
	playJobs(t, reportWaits+`rest a ca on=n1 exit=1; unblock r; wake a on=n1;`+barred+`; rest b cb on=n1 exit=1; call r on=n2`)
	playJobs(t, chain+`release b; unblock m; call m on=n2;`+barred)
	const two = sweepRuns + firstDone + `release b; reserve c a-2 on=n1 job=a/index=2 wait; confirm c cc; begin c on=n1; rest c cc on=n1 exit=1;
		reserve r r-1 on=n2 job=r/index=1 after=a wait; confirm r cr; reserve s r-2 on=n2 job=r/index=2 after=a wait; confirm s cs;`
	playJobs(t, two+`unblock s;`+barred+`; call s on=n2`)
	playJobs(t, two+`unblock s all; call r on=n2; call s on=n2`)
	playJobs(t, sweepRuns+`reserve g g-0 on=n1 wait job=g/index=1/nodes=2/net=host after=a; confirm g cg;
		reserve h g-1 on=n2 wait job=g/index=2/nodes=2/net=host after=a; confirm h ch; release a; release b; call g on=n1,n2 ! must wait; unblock h; call g on=n1,n2`)
}

func TestAJobMayRunAfterOneMemberButNotAfterItself(t *testing.T) {
	playJobs(t, sweepRuns+`reserve r report on=n2 job=report after=a-2 afterany=a wait; confirm r cr; rest b cb on=n1 exit=0;`+barred+`; rest a ca on=n1 exit=1; call r on=n2`)
	playJobs(t, sweepRuns+`reserve r report on=n2 job=report after=a-2 owner=eve wait ! you have no other job`)
	playJobs(t, chain+`release a; release b; reserve c a on=n1 job=a afterany=mail wait ! which waits for a job named a`)
}

func TestNoPruneTakesAJobBeforeItsDependentHasRun(t *testing.T) {
	for steps, isKept := range map[string]bool{
		`rest b cb on=n1 exit=1`:                              true,
		`rest b cb on=n1 exit=0`:                              true,
		`rest b cb on=n1 exit=0; call r on=n2; begin r on=n2`: false,
		`rest b cb on=n1 exit=1; rest r - quit stop`:          false,
	} {
		l := playJobs(t, reportWaits+firstDone+steps)
		if kept := l.Unfinished(); slices.Contains(kept, l.Placement("a")) != isKept || slices.Contains(kept, l.Placement("b")) != isKept {
			t.Errorf("after %q, %d placements are kept", steps, len(kept))
		}
	}
}

// Each episode begins and ends with a member that runs on host N as container C. O is another host, and X a new container.
func TestAJobHasNotEndedWhateverInterruptsIt(t *testing.T) {
	const again, backup = "; call p on=N; begin p on=N", "sight p; backup p 60; entrust p to=O; deposit p;"
	const stages = "migrate p to=O; advanceto p copied; advanceto p stopping ran; advanceto p stopped ran; advanceto p switched ran;"
	episodes := []string{
		"rest p C on=N exit=1" + again,
		"rest p C on=N exit=1; call p on=N; rest p C on=N again why=busy" + again,
		"stopping p; rest p C on=N exit=0" + again,
		stages + "advanceto p arrived new=X; advanceto p done new=X; begin p on=N",
		stages + "abort p; begin p on=N",
		"confirm p X",
		backup + "revive p; advanceto p arrived new=X; advanceto p done new=X; wait 5; wake p on=N",
		backup + "revive p; abort p",
		backup + "failover p; advanceto p done new=X; begin p on=N",
		"sight p; sight p ended interrupted; begin p on=N",
	}
	played := map[string]bool{}
	for seed := range uint64(60) {
		rng, s := rand.New(rand.NewPCG(seed, 0)), &script{t: t, ledger: New(), at: start()}
		s.ledger.raise(&Raise{Version})
		play := func(steps string) (err error) {
			for step := range strings.SplitSeq(steps, ";") {
				if words := strings.Fields(step); words[0] == "stopping" {
					s.ledger.setPreemption("p", &Preemption{Stage: StageStopping, For: "s", At: s.at})
				} else if result := s.run(words); strings.HasPrefix(result, "refused") {
					err = fmt.Errorf("%s: %s", step, result)
				}
			}
			return err
		}
		play(`register n1 gpu1 cores=0-3 memory=8; register n2 gpu2 cores=0-3 memory=8; register n3 gpu3 cores=0-3 memory=8; register n4 gpu4 cores=0-3 memory=8;
			configure buffer=0:0; observe n1; observe n2; observe n3; observe n4; reserve p fit on=n1 job=fit/retries=9 failover wait; confirm p c; begin p on=n1;
			reserve s strict on=n1 job=strict after=fit wait; confirm s cs; reserve y any on=n1 job=any afterany=fit wait; confirm y cy`)
		for round := range 3 {
			episode := episodes[rng.IntN(len(episodes))]
			for step := range strings.SplitSeq(episode, ";") {
				p := s.ledger.Placement("p")
				step = strings.NewReplacer("N", p.Node, "C", p.Container, "O", fmt.Sprint("n", round+2), "X", fmt.Sprint("c", round)).Replace(step)
				if err := play(step); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				l := s.ledger
				state := l.Progress(l.at, nil).StateOf(l.Placement("p"))
				if state != protocol.JobWaits && state != protocol.JobRuns || describeBlock(l, "s") != "" || l.Gate().Blocker(l.Placement("y")) != QueueBlockerAfter {
					t.Fatalf("seed %d: after %q of %q, the job is %s", seed, step, episode, state)
				}
			}
			played[episode] = true
			play("wait 3600")
		}
	}
	if len(played) != len(episodes) {
		t.Errorf("only %d episodes were played", len(played))
	}
}

func TestAJobThatIsBackWithoutItsPlaceWaitsForItsHoldersReport(t *testing.T) {
	const back = `reserve a a on=n1 cpu=4000 job=a wait; confirm a ca; begin a on=n1; miss n1 root=b a; reserve full full on=n1 cpu=4000; adopt n1 a:ca:a; a is resting`
	for steps, want := range map[string]protocol.JobState{"": protocol.JobWaits, "; rest a ca on=n1 exit=1": protocol.JobFailed} {
		l := playJobs(t, back+steps)
		if got := l.Progress(start(), nil).StateOf(l.Placement("a")); got != want {
			t.Errorf("after %q it is %s, want %s", steps, got, want)
		}
		if l.Progress(start().Add(2*settleTime), nil).StateOf(l.Placement("a")) == protocol.JobWaits {
			t.Errorf("after %q it never ends", steps)
		}
	}
}

func TestAJobIsNotKeptForTheDependentOfAnotherUsersFormerJob(t *testing.T) {
	l := playJobs(t, reportWaits+`release a; release b; reserve c a on=n1 job=a owner=eve wait; confirm c cc; begin c on=n1; rest c cc on=n1 exit=1`)
	if slices.Contains(l.Unfinished(), l.Placement("c")) {
		t.Error("no prune takes eve's job")
	}
}

func TestTheStateOfALostMemberDoesNotDependOnItself(t *testing.T) {
	s := playFailover(t, `reserve p run on=n1 cpu=1000 job=run wait failover; confirm p c; begin p on=n1; sight p; backup p 60; entrust p to=n2; deposit p;
		reserve r report on=n3 job=report afterany=run wait; confirm r cr; reserve x x on=n2 cpu=1000;
		reserve w large on=n2 cpu=4000 wait; confirm w cw; arrange w host=n2 until=60; remove n1`)
	if l := s.ledger; l.Gate().Blocker(l.Placement("r")) != QueueBlockerAfter {
		t.Error("a job starts although the one before it may still fail over")
	}
}
