package ledger

import (
	"strings"
	"testing"
	"time"
)

const (
	soundCopy = "deposit p vol=data is=consistent;"
	tornCopy  = "deposit p vol=data is=inconsistent;"
)

func TestAStaleCopyDoesNotFailOver(t *testing.T) {
	hour := strings.Repeat("wait 6; lag p;", 10)
	tooLong := hour + hour + "wait 6; lag p;"
	for name, c := range map[string]struct {
		steps string
		want  Gap
	}{
		"two periods":               {hour + hour, GapNone},
		"more":                      {tooLong, GapStale},
		"on a removed host":         {tooLong + "remove n1", GapStale},
		"renewed":                   {tooLong + soundCopy, GapNone},
		"renewed inconsistently":    {tooLong + tornCopy, GapStale},
		"during an outage":          {hour + "wait 5000", GapNone},
		"after an outage":           {hour + "wait 5000; lag p;" + tornCopy, GapNone},
		"stopped meanwhile":         {"sight p ended;" + tooLong + "sight p; lag p", GapNone},
		"paused meanwhile":          {"sight p paused;" + tooLong + "sight p; lag p", GapNone},
		"one later copy":            {tornCopy, GapNone},
		"two later copies":          {tornCopy + tornCopy, GapOvertaken},
		"and then a consistent one": {tornCopy + tornCopy + soundCopy, GapNone},
	} {
		s := playFailover(t, copiedDB+soundCopy+c.steps)
		gap := s.ledger.ProtectionOf(s.ledger.PlacementOrLost("p"), s.at).Gap
		if result := s.run([]string{"failover", "p"}); gap != c.want || strings.HasPrefix(result, "ok") != (gap == GapNone) {
			t.Errorf("%s: the gap is %q, want %q; the log says %s", name, gap, c.want, result)
		}
		if gap != GapNone {
			s.all("revive p")
		}
	}
}

func TestAnOlderLogFailsOverFromAStaleCopy(t *testing.T) {
	s := playFailover(t, copiedDB+soundCopy+tornCopy+tornCopy)
	s.ledger.level = level23
	if !s.all("failover p").IsFailingOver() {
		t.Error("the entry has another effect than it had")
	}
}

func TestTheFirstCopiesOfAContainerAreRenewedEarly(t *testing.T) {
	s := playFailover(t, copiedDB)
	for _, minutes := range []time.Duration{1, 1, 2, 4, 8, 16, 32, 60, 60} {
		p := s.all(soundCopy)
		if got := periodAfter(p, p.Backup.Copy); got != minutes*time.Minute {
			t.Fatalf("the copy of %v serves for %v, want %d minutes", s.at, got, minutes)
		}
		s.at = s.at.Add(minutes * time.Minute)
	}
}
