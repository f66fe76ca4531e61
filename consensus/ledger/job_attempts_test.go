package ledger

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestAMemberListsEachAttempt(t *testing.T) {
	const (
		runs  = `reserve a a on=n1 job=a wait; confirm a ca; begin a on=n1;`
		fails = runs + `rest a ca on=n1 exit=1;`
	)
	for what, c := range map[string]struct{ steps, want string }{
		"while it runs":           {runs, "gpu1:runs"},
		"a run that ends at once": {`reserve a a on=n1 job=a wait; confirm a ca; rest a ca on=n1 exit=1;`, "gpu1:1"},
		"moved after its end":     {fails + `migrate a to=n2; advanceto a done new=cb;`, "gpu1:1"},
		"started again by hand":   {fails + `wake a on=n1; rest a ca on=n1 exit=0;`, "gpu1:1 gpu1:0"},
		"retried on another host": {fails + `migrate a to=n2; advanceto a done new=cb; wake a on=n2 wait fresh; call a on=n2; begin a on=n2;`, "gpu1:1 gpu2:runs"},
	} {
		t.Run(what, func(t *testing.T) {
			l := playJobs(t, strings.TrimSuffix(c.steps, ";"))
			var got []string
			for _, a := range l.AttemptsOf(l.Placement("a")) {
				if a.ExitCode == nil {
					got = append(got, a.Host+":runs")
				} else {
					got = append(got, fmt.Sprint(a.Host, ":", *a.ExitCode))
				}
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestTheOldestAttemptsKeepOnlyTheirTime(t *testing.T) {
	l := playJobs(t, `reserve a a on=n1 job=a wait; confirm a ca`)
	p := *l.Placement("a")
	for i := range maxAttempts + 3 {
		p.Woke = start().Add(time.Duration(i) * time.Hour)
		l.endAttempt(&p, &End{At: p.Woke.Add(time.Minute)}, CausePreempted)
	}

	m := protocol.Member{Attempts: p.Job.Attempts, Unlisted: p.Job.Unlisted}
	if got := m.RunTime(time.Time{}); len(m.Attempts) != maxAttempts || got != (maxAttempts+3)*time.Minute {
		t.Errorf("%d attempts have run for %s", len(m.Attempts), got)
	}
}

// Releases before level 34 have stored no setup, and those before 36 no attempts.
func TestAnOlderRunKeepsItsRecordWhenItMoves(t *testing.T) {
	s := &script{t: t}
	s.ledger = playJobs(t, `register n1 gpu1 cores=0-3 memory=8 card=g0:Xp; register n2 gpu2 cores=0-3 memory=8 card=g1:A100;
		reserve a a on=n1 job=a gpu=Xp wait; confirm a ca; begin a on=n1; rest a ca on=n1 exit=1`)
	l := s.ledger
	s.at = l.at
	job := l.Placement("a").Job
	job.Setup, job.Attempts = nil, nil
	setup, attempts := l.SetupOf(l.Placement("a")), l.AttemptsOf(l.Placement("a"))

	s.run(strings.Fields("migrate a to=n2 gpu=A100"))
	s.run(strings.Fields("advanceto a done new=cb"))
	l = s.ledger
	p := l.Placement("a")
	if p.Node != "n2" || setup.Host != "gpu1" || len(attempts) != 1 || !reflect.DeepEqual(l.SetupOf(p), setup) || !reflect.DeepEqual(l.AttemptsOf(p), attempts) {
		t.Errorf("on %s, %+v and %+v have become %+v and %+v", p.Node, setup, attempts, l.SetupOf(p), l.AttemptsOf(p))
	}
}

func TestAnAttemptThatIsLostWithItsHostCounts(t *testing.T) {
	const backedUp = "reserve p run on=n1 cpu=1000 job=run/retries=2 wait failover; confirm p c; begin p on=n1; sight p; backup p 60; wait 30; entrust p to=n2; deposit p;"
	for steps, want := range map[string]time.Duration{
		"wait 5; failover p;":             35 * time.Minute,
		"wait 5000; remove n1; revive p;": 30 * time.Minute,
	} {
		s := playFailover(t, backedUp+steps+"advanceto p done new=d")
		attempts := s.ledger.AttemptsOf(s.ledger.Placement("p"))
		if first := attempts[0]; first.Length().Round(time.Minute) != want || first.Cause != causeLost || first.ExitCode != nil {
			t.Errorf("after %q there are %+v", steps, attempts)
		}
	}
}

func TestALostRunFromBeforeLevel36KeepsItsHost(t *testing.T) {
	s := playFailover(t, copiedJob+"wait 5")
	job := s.ledger.Placement("p").Job
	job.Setup, job.Attempts = nil, nil

	p := s.all("failover p; advanceto p done new=d")
	if attempts := s.ledger.AttemptsOf(p); len(attempts) != 1 || attempts[0].Host != "h1" || attempts[0].Length() < 5*time.Minute {
		t.Errorf("there are %+v", attempts)
	}
}
