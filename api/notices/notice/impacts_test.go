package notice_test

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestASweepThatIgnoresItsGPUsMakesOneNotice(t *testing.T) {
	const size = 100
	s := newSite(t)
	for index := 1; index <= size; index++ {
		s.add(protocol.MemberName("lr", index), "bob", "a", &ledger.Job{Name: "lr", Index: index})
	}
	for index := 1; index <= size; index++ {
		s.pass(ledger.UnusedAfter + time.Minute)
		s.do(ledger.Command{ReportUnused: &ledger.ReportUnused{Node: "a", Placement: protocol.MemberName("lr", index)}})
	}

	const want = `job lr holds a GPU that it has not used in 15 min of computing. See "ddocker why lr-1"`
	if got := s.list(); len(got) != 1 || got[0].Event != protocol.NoticeGPUUnused || got[0].Text.String() != want {
		t.Errorf("bob is told %v", got)
	}
}
