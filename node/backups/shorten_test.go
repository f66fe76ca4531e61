package backups

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

func TestOnlyPointsThatHelpGiveWay(t *testing.T) {
	l, now := ledger.New(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	do := func(c ledger.Command) {
		data, _ := ledger.Encode(c)
		if refusal := l.Apply(l.Index()+1, now, data).Refusal; refusal != nil {
			t.Fatal(refusal)
		}
	}
	do(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	for _, name := range []string{"a", "b"} {
		do(ledger.Command{Register: &ledger.Register{Node: name, Name: name, Capacity: ledger.Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 64 << 30}}})
	}
	backUp := func(name string, written ...int64) (points []uint64) {
		do(ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Candidates: []string{"a"}, Backup: time.Hour, Keep: 9}})
		do(ledger.Command{Confirm: &ledger.Confirm{Placement: name, Container: name}})
		do(ledger.Command{Entrust: &ledger.Entrust{Placement: name, Node: "a", BackupHost: "b"}})
		for _, sum := range written {
			now = now.Add(time.Hour)
			do(ledger.Command{Deposit: &ledger.Deposit{Placement: name, BackupHost: l.NextStage(l.Placement(name).Backup), Copy: &ledger.Copy{Bytes: 100, Written: sum}}})
			points = append(points, l.Index())
		}
		return points
	}
	backUp("idle", 100, 100)
	busy := backUp("busy", 100, 100, 130, 140)
	for lack, want := range map[int64]uint64{1: busy[0], 40: busy[0], 41: 0} {
		if got := choosePoint(l, "b", lack); got != want {
			t.Errorf("for %d bytes: point %d, want %d", lack, got, want)
		}
	}
}
