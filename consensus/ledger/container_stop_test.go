package ledger

import (
	"fmt"
	"strings"
	"testing"
)

// lives plays scripts for the placement p, and compares a description of it afterwards.
func lives(t *testing.T, level int, describe func(*Placement) string, all map[string][2]string) {
	t.Helper()
	const cluster = "register n1 gpu1 cores=0-3 memory=8; register n2 gpu2 cores=0-3 memory=8; configure buffer=0:0; observe n1; observe n2;"
	for name, life := range all {
		s := &script{t: t, ledger: New(), at: start()}
		s.ledger.raise(&Raise{level})
		for step := range strings.SplitSeq(strings.TrimSuffix(cluster+life[0], ";"), ";") {
			words := strings.Fields(step)
			want := "ok"
			if words[0] == "refused" {
				want, words = "refused", words[1:]
			}
			if result := s.run(words); !strings.HasPrefix(result, want) {
				t.Fatalf("%s: %s: %s", name, step, result)
			}
			consistent(t, s.ledger)
		}
		if got := describe(s.restarted().Placement("p")); got != life[1] {
			t.Errorf("%s: got %q, want %q", name, got, life[1])
		}
	}
}

const (
	plainLife = "reserve p web on=n1 cpu=1000; confirm p c;"
	jobLife   = "reserve p web on=n1 cpu=1000 wait job=web/retries=2; confirm p c; begin p on=n1;"
	restoring = "backup p 60; entrust p to=n2; deposit p; revive p; advanceto p done;"
)

func TestAStopEndsOnlyTheRunThatItNames(t *testing.T) {
	describe := func(p *Placement) string { return fmt.Sprintf("%v, run %d, stopped %v", p.State(), p.Run, p.Stopped) }
	lives(t, 17, describe, map[string][2]string{
		"any container":               {plainLife + "stop p", "holding, run 0, stopped true"},
		"a start begins a run":        {plainLife + "stop p; wake p on=n1; refused stop p", "holding, run 1, stopped false"},
		"also after a rest":           {plainLife + "stop p; rest p c on=n1; wake p on=n1; refused stop p", "holding, run 1, stopped false"},
		"also in the queue":           {plainLife + "rest p c on=n1; wake p on=n1 wait; refused stop p", "waiting, run 1, stopped false"},
		"also from a backup":          {plainLife + restoring + "refused stop p", "resting, run 1, stopped false"},
		"no retry":                    {jobLife + "stop p run=1; rest p c on=n1 exit=1 run=1", "resting, run 1, stopped true"},
		"a retry that is due":         {jobLife + "rest p c on=n1 exit=1 run=1; stop p run=1", "resting, run 1, stopped true"},
		"a retry is a run":            {jobLife + "rest p c on=n1 exit=1 run=1; call p on=n1; refused stop p run=1", "called, run 2, stopped false"},
		"a late rest":                 {jobLife + "rest p c on=n1 exit=1 run=1; call p on=n1; begin p on=n1; rest p c on=n1 exit=1 run=1", "holding, run 2, stopped false"},
		"a late begin":                {jobLife + "rest p c on=n1 exit=1 run=1; call p on=n1; begin p on=n1 run=1", "called, run 2, stopped false"},
		"a job keeps its result":      {jobLife + "rest p c on=n1 exit=0 run=1; stop p run=1", "resting, run 1, stopped false"},
		"a lost job":                  {jobLife + "miss n1 root=b p; stop p run=1; adopt n1 p:c:web", "holding, run 1, stopped true"},
		"a move keeps the run":        {jobLife + "migrate p to=n2; advanceto p done ran; stop p run=1", "called, run 1, stopped true"},
		"a rest from before the move": {jobLife + "migrate p to=n2; advanceto p stopped ran; abort p; rest p c on=n1 exit=1 run=1", "called, run 1, stopped false"},
		"a slow stop before a move":   {jobLife + "stop p run=1; migrate p to=n2; advanceto p done ran", "resting, run 1, stopped true"},
		"a stop during a move":        {jobLife + "migrate p to=n2; advanceto p switched ran; stop p run=1; advanceto p done", "resting, run 1, stopped true"},
		"a move that starts":          {plainLife + "stop p; migrate p to=n2 start; refused stop p; advanceto p done", "called, run 1, stopped false"},
		"a job stays stopped":         {jobLife + "stop p run=1; wake p on=n1", "holding, run 1, stopped true"},
	})
	lives(t, 18, describe, map[string][2]string{
		"a job's stop is taken back": {jobLife + "stop p run=1; wake p on=n1; refused stop p run=1", "holding, run 2, stopped false"},
		"then a move starts it":      {jobLife + "stop p run=1; migrate p to=n2; wake p on=n1; advanceto p done ran", "called, run 2, stopped false"},
	})
}

func TestARestartPolicyIsOwedUntilTheHolderHasGivenItBack(t *testing.T) {
	const (
		rested = plainLife + "rest p c on=n1 restart=always;"
		woken  = rested + "wake p on=n1;"
		back   = "policy p c on=n1 restart=always returned run=1;"
	)
	owed := func(p *Placement) string { return p.Restart }
	lives(t, 17, owed, map[string][2]string{
		"a grant":                     {woken, "always"},
		"a start from the queue":      {rested + "wake p on=n1 wait; call p on=n1; begin p on=n1", "always"},
		"a start with plain docker":   {rested + "wake p on=n1 runs", "always"},
		"a return with its host":      {rested + "miss n1 root=b p; adopt n1 p:c:web running", "always"},
		"an empty rest":               {woken + "rest p c on=n1", "always"},
		"the confirmation":            {woken + back, ""},
		"one that comes after a rest": {woken + "rest p c on=n1 restart=always;" + back, "always"},
		"one of an earlier run":       {woken + "rest p c on=n1 restart=always; wake p on=n1;" + back, "always"},
		"one that meets a freeze":     {woken + "migrate p to=n2; advanceto p stopping ran restart=always;" + back, "always"},
		"an update":                   {rested + "policy p c on=n1 restart=on-failure:3", "on-failure:3"},
		"an update to none":           {rested + "policy p c on=n1", ""},
		"that of a former container":  {rested + "policy p b on=n1", "always"},
	})
	lives(t, 16, owed, map[string][2]string{"a grant below level 17": {woken, ""}})
}

func TestBelowLevel17NothingHasANumberAndAnArrivalStays(t *testing.T) {
	describe := func(p *Placement) string { return fmt.Sprintf("%v, run %d", p.State(), p.Run) }
	lives(t, 16, describe, map[string][2]string{
		"a job":      {jobLife + "migrate p to=n2 start; advanceto p done ran", "called, run 0"},
		"an arrival": {plainLife + "migrate p to=n2; advanceto p arrived ran; refused abort p", "holding, run 0"},
	})
}

func TestAStopDuringAPreemptionKeepsAJobOutOfTheQueue(t *testing.T) {
	for _, level := range []int{16, Version} {
		s := &script{t: t, ledger: New(), at: start()}
		s.ledger.raise(&Raise{level})
		for step := range strings.SplitSeq("register n1 gpu1 cores=0-3 memory=8; configure buffer=0:0; observe n1;"+strings.TrimSuffix(jobLife, ";"), ";") {
			s.run(strings.Fields(step))
		}
		l := s.ledger
		l.setPreemption("p", &Preemption{Stage: StageStopping, For: "other", At: s.at})
		run := l.Placement("p").Run
		rest := Command{Rest: &Rest{Placement: "p", Node: "n1", Container: "c", Run: run}}
		stop := Command{Stop: &Stop{Placement: "p", Run: run}}
		if level == 16 {
			stop = Command{Rest: &Rest{Placement: "p", Quit: true, Stop: true}}
		}
		for _, c := range []Command{stop, rest} {
			data, _ := Encode(c)
			if result := l.Apply(l.Index()+1, s.at, data); result.Refusal != nil {
				t.Fatal(result.Refusal)
			}
		}
		if p := l.Placement("p"); p.State() != StateResting || !p.Stopped {
			t.Errorf("at level %d the job is %v, stopped: %v", level, p.State(), p.Stopped)
		}
	}
}
