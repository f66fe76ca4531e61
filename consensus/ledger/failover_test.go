package ledger

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

// These are steps of script_test.go for the placement p on n1.
const (
	createdWeb = "reserve p web on=n1 cpu=1000 failover; confirm p c;"
	runningWeb = createdWeb + "sight p;"
	copiedWeb  = runningWeb + "entrust p to=n2; deposit p;"
	runningDB  = "reserve p db on=n1 cpu=1000 vol=data failover; confirm p c; made volume data data on=n1; sight p;"
	copiedDB   = runningDB + "backup p 60; entrust p to=n2; deposit p vol=data;"
	copiedJob  = "reserve p run on=n1 cpu=1000 job=run/retries=2 wait failover; confirm p c; begin p on=n1; sight p; entrust p to=n2; deposit p;"
	fullN2     = "reserve filler filler on=n2 cpu=4000;"
)

// playFailover plays steps on three hosts, all of which must succeed.
func playFailover(t *testing.T, steps string) *script {
	t.Helper()
	s := &script{t: t, ledger: New(), at: start()}
	s.ledger.raise(&Raise{Version})
	s.all("register n1 h1 cores=0-3 memory=8; register n2 h2 cores=0-3 memory=8; register n3 h3 cores=0-3 memory=8;" +
		"configure buffer=0:0; observe n1; observe n2; observe n3;" + steps)
	return s
}

// all carries out steps that must succeed, and returns the placement p.
func (s *script) all(steps string) *Placement {
	s.t.Helper()
	for step := range strings.SplitSeq(strings.TrimSuffix(steps, ";"), ";") {
		if result := s.run(strings.Fields(step)); strings.HasPrefix(result, "refused") {
			s.t.Fatalf("%s: %s", step, result)
		}
		consistent(s.t, s.ledger)
	}
	s.ledger = s.restarted()
	return s.ledger.PlacementOrLost("p")
}

func TestTheLogAcceptsAFailoverExactlyIfThereIsNoBlocker(t *testing.T) {
	const attempts = "failover p; abort p; sweep n2; failover p; abort p; sweep n2; failover p; abort p; sweep n2;"
	for steps, want := range map[string]FailoverBlocker{
		copiedWeb:                               FailoverBlockerNone,
		copiedWeb + fullN2:                      FailoverBlockerNone,
		copiedWeb + "rename p shop":             FailoverBlockerNone,
		copiedWeb + "remove n1":                 FailoverBlockerNone,
		copiedDB:                                FailoverBlockerNone,
		copiedDB + "remove n1":                  FailoverBlockerNone,
		copiedJob:                               FailoverBlockerNone,
		copiedWeb + attempts + "wait 1441":      FailoverBlockerNone,
		"reserve p web on=n1; confirm p c":      FailoverBlockerOff,
		createdWeb:                              FailoverBlockerUnstarted,
		createdWeb + "backup p 60":              FailoverBlockerUnstarted,
		runningWeb:                              FailoverBlockerNoStandby,
		copiedWeb + "remove n2":                 FailoverBlockerNoStandby,
		copiedWeb + "backup p 60":               FailoverBlockerNoStandby,
		runningWeb + "entrust p to=n2":          FailoverBlockerCopying,
		runningWeb + "entrust p why=full":       FailoverBlockerFailed,
		copiedWeb + "sight p setup=updated":     FailoverBlockerOutdated,
		copiedWeb + "stop p":                    FailoverBlockerStopped,
		copiedWeb + "remove n1; stop p":         FailoverBlockerStopped,
		copiedWeb + "sight p ended":             FailoverBlockerEnded,
		copiedWeb + "sight p paused":            FailoverBlockerPaused,
		copiedWeb + "sight p paused; sight p":   FailoverBlockerNone,
		copiedWeb + "rest p c on=n1":            FailoverBlockerEnded,
		copiedJob + "rest p c on=n1 exit=0":     FailoverBlockerEnded,
		copiedWeb + "migrate p to=n3":           FailoverBlockerMoving,
		copiedWeb + "remove n1; forget p":       FailoverBlockerGivenUp,
		copiedWeb + "remove n1 left force":      FailoverBlockerLost,
		copiedWeb + "miss n1 root=b p":          FailoverBlockerLost,
		copiedWeb + attempts + "wait 1439":      FailoverBlockerTooOften,
		copiedDB + fullN2:                       FailoverBlockerNoCapacity,
		copiedDB + "drain n2 by=root":           FailoverBlockerNoCapacity,
		copiedDB + "deposit p shared=data":      FailoverBlockerVolume,
		copiedDB + "reserve q q on=n1 vol=data": FailoverBlockerNone,

		copiedJob + "sight p ended; rest p c on=n1 exit=1":                         FailoverBlockerNone, // it waits for its retry
		copiedWeb + "remove n1; reserve q web on=n3":                               FailoverBlockerTied,
		copiedWeb + "register n2 h2 cores=0 memory=8; limit p cpu=2000":            FailoverBlockerUnfit,
		copiedWeb + "reserve q new on=n1 replaces=p":                               FailoverBlockerTied,
		copiedDB + "backup p off; sight p; entrust p to=n2; deposit p shared=data": FailoverBlockerVolume,
	} {
		s := playFailover(t, steps)
		is := s.ledger.ProtectionOf(s.ledger.PlacementOrLost("p"), s.at)
		if estimate := s.ledger.EstimateProtection(s.ledger.PlacementOrLost("p"), s.at); estimate.Blocker != want {
			t.Errorf("%s: the estimate is %+v, want %q", steps, estimate, want)
		}
		result := s.run([]string{"failover", "p"})
		if consistent(t, s.ledger); is.Blocker != want || strings.HasPrefix(result, "ok") != (want == FailoverBlockerNone) {
			t.Errorf("%s: %+v, want %q; the log says %s", steps, is, want, result)
		}
	}
}

func TestAnEstimateCostsTheSameBesideManyVolumesAndALongQueue(t *testing.T) {
	cost := func(others int) float64 {
		s := playFailover(t, copiedDB)
		for i := range others {
			s.all(fmt.Sprintf("reserve q%d q%[1]d on=n1 vol=v%[1]d; reserve w%[1]d w%[1]d on=n1 cpu=4000 wait; confirm w%[1]d c%[1]d", i))
		}
		return testing.AllocsPerRun(5, func() {
			if is := s.ledger.EstimateProtection(s.ledger.Placement("p"), s.at); is.Blocker != FailoverBlockerNone {
				t.Fatalf("%+v", is)
			}
		})
	}
	if few, many := cost(1), cost(20); many > few {
		t.Errorf("%v allocations beside one of each, and %v beside twenty", few, many)
	}
}

func TestAStandbyFindsOnlyItsOwnCopies(t *testing.T) {
	for steps, want := range map[string]int{runningWeb: 0, copiedWeb: 1, copiedDB: 1, copiedWeb + "remove n1": 1, copiedWeb + "sight p ended": 0} {
		if l := playFailover(t, steps).ledger; len(l.CopiedTo("n2")) != want || len(l.CopiedTo("n3")) > 0 {
			t.Errorf("%s: n2 has %v, and n3 has %v", steps, l.CopiedTo("n2"), l.CopiedTo("n3"))
		}
	}
}

func TestABareCopyIsNoBackup(t *testing.T) {
	for _, steps := range []string{copiedWeb, copiedWeb + "remove n1"} {
		s := playFailover(t, steps)
		l := s.ledger
		p := l.PlacementOrLost("p")
		if l.StandbyCopy(p) == nil || l.CopyOf(p) != nil || len(l.BackedUp())+len(l.LastCopies())+len(l.KeptOn("n2")) > 0 {
			t.Errorf("%s: it is %+v", steps, p)
		}
		if _, refusal := l.PlanContainerRestore(&RestoreContainer{Placement: "p", Copy: l.StandbyCopy(p).Index}); refusal == nil {
			t.Errorf("%s: a user can restore it", steps)
		}
	}
}

func TestTheUsualDelayFollowsTheBackup(t *testing.T) {
	s := playFailover(t, copiedWeb)
	if p := s.all("backup p 60"); p.Failover != 10*time.Minute || p.Bare != nil {
		t.Errorf("with a backup it is %+v", p)
	}
	if p := s.all("backup p off; sight p"); p.Failover != 10*time.Second || p.Bare == nil {
		t.Errorf("without one it is %+v", p)
	}
}

func TestAFailedOverJobWaitsForAnyHostAndUsesNoRetry(t *testing.T) {
	s := playFailover(t, copiedJob+fullN2)
	if result := s.run(strings.Fields("failover p run=7")); !strings.HasPrefix(result, "refused") {
		t.Errorf("for another run: %s", result)
	}
	p := s.all("failover p; advanceto p done new=d; call p on=n3; confirm p e; begin p on=n3; sight p")
	if last := p.LastFailover(); p.Job.Retried != 0 || p.End != nil || last.From != "h1" || last.To != "h3" || last.Started.IsZero() {
		t.Errorf("it is %+v", p)
	}
	if t1, _ := s.ledger.Resolve("c"); t1.Container != "e" {
		t.Errorf("the old ID leads to %+v", t1)
	}
}

func TestAStopDuringAFailoverWins(t *testing.T) {
	for _, steps := range []string{copiedWeb, copiedDB} {
		for _, end := range []string{"advanceto p done new=d", "abort p"} {
			s := playFailover(t, steps)
			if p := s.all("failover p; stop p;" + end); !p.Stopped || p.HasQueueEntry() || p.StopOwed != (p.Node == "n1") {
				t.Errorf("%s %s: it is %+v", steps, end, p)
			}
		}
	}
}

func TestAFailoverWithABackupHoldsItsCapacityAndPrefersAConsistentCopy(t *testing.T) {
	s := playFailover(t, copiedDB+"deposit p vol=data is=consistent; wait 60; deposit p vol=data is="+string(protocol.Inconsistent))
	s.all("failover p")
	if result := s.run(strings.Fields("reserve filler filler on=n2 cpu=4000")); !strings.HasPrefix(result, "refused") {
		t.Errorf("its capacity is given away: %s", result)
	}
	p := s.all("advanceto p done new=d")
	if !p.Dispatched() || !p.LastFailover().Copied.Equal(start()) || len(s.ledger.CopiesOf(p)) != 2 {
		t.Errorf("it is %+v, and %d copies stay", p, len(s.ledger.CopiesOf(p)))
	}
}

func TestAFailoverEndsAlthoughARestoreDisplacesItsContainer(t *testing.T) {
	for _, end := range []string{"advanceto p done", "remove n2"} {
		s := playFailover(t, copiedWeb+"failover p; advanceto p arrived new=d")
		twin := *s.ledger.Placement("p")
		twin.Displaced = true
		s.ledger.replace(&twin)
		if p := s.all(end); p.IsMigrating() {
			t.Errorf("%s: it is %+v", end, p)
		}
	}
}

func TestABackupThatWasSetAsideFailsOverOnceItIsRestored(t *testing.T) {
	s := playFailover(t, copiedDB+"displace p; shelve c on=n1")
	aside := s.ledger.LastCopies()[0].Placement.ID
	if blocker := s.ledger.BlockerOfState(s.ledger.PlacementOrLost(aside)); blocker != FailoverBlockerGivenUp {
		t.Errorf("before its restore it has the blocker %q", blocker)
	}
	if s.all("revive " + aside + "; advanceto " + aside + " done new=d"); !s.ledger.Placement(aside).FailsOver() {
		t.Errorf("it is %+v", s.ledger.Placement(aside))
	}
}

func TestTheNetworksOfAContainerThatWasGivenUpFollowTheirOwner(t *testing.T) {
	s := playFailover(t, "define network front home=n1 owner=kim; reserve p db on=n1 net=front owner=kim; confirm p c;"+
		"backup p 60; entrust p to=n2; deposit p; displace p")
	s.ledger.chownLost(&Chown{From: "kim", To: "lee"}, gift{}, s.at)
	if networks := s.ledger.findLost(s.ledger.LastCopies()[0].Key()).Networks; networks[0].Owner != "lee" {
		t.Errorf("they are %+v", networks)
	}
}
