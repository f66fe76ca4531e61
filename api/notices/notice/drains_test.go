package notice_test

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
)

func TestADrainWarnsAgainOnlyForANewTimeAndShortlyBefore(t *testing.T) {
	s := newSite(t)
	s.add("nb", "bob", "a", nil)
	order := func(typed string, after time.Duration) (round uint64) {
		s.do(ledger.Command{Drain: &ledger.Drain{Node: "a", By: "ann", Move: &ledger.Deadline{Due: s.now.Add(after + time.Second), Typed: typed}}})
		round = s.Index()
		s.do(ledger.Command{Detain: &ledger.Detain{Placement: "nb", Node: "a", Round: round, Kind: ledger.DrainBlockerRuns}})
		return round
	}
	warning := func(when string) string {
		return "drain nb: nb runs on a, which ann has drained: it will be stopped, moved and restarted in " + when +
			`, and what is only in memory is lost. To choose the moment: "ddocker move nb"`
	}
	order("5h", 5*time.Hour)
	s.wantNews(warning("5 h"))
	order("5h", 5*time.Hour)
	s.wantNews()
	round := order("1h", time.Hour)
	s.wantNews(warning("60 min"))
	s.pass(50 * time.Minute)
	s.wantNews(warning("10 min"))

	for range ledger.MaxEvacuationTries {
		s.wantNews()
		s.do(ledger.Command{Migrate: &ledger.Migrate{Placement: "nb", Container: "id of nb", Candidates: []string{"b"}, Round: round}})
		s.do(ledger.Command{Abort: &ledger.Abort{Placement: "nb", Migration: s.Index(), Why: "the disk is full"}})
	}
	s.wantNews("not-moved nb: nb stays on a, which ann has drained: the disk is full")
	s.do(ledger.Command{Drain: &ledger.Drain{Node: "a", Stay: true}})
	if list := s.list(); len(list) > 0 {
		t.Errorf("after the end of the order: %v", list)
	}
}
