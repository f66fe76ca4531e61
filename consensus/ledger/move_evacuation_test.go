package ledger

import (
	"reflect"
	"testing"

	"ddocker/sched"
)

func TestTheEndOfAnEvacuationAbortsOnlyWhatHasNotStopped(t *testing.T) {
	l := New()
	must(t, l, Command{Raise: &Raise{To: Version}})
	for _, node := range []string{"a", "b"} {
		must(t, l, Command{Register: &Register{Node: node, Name: node, Capacity: Capacity{Cores: sched.CPUs(0), Memory: 8}}})
	}
	for _, name := range []string{"copied", "stopping", "own", "late"} {
		must(t, l, Command{Reserve: &Reserve{Placement: name, Name: name, Image: "debian", Candidates: []string{"a"}}})
		must(t, l, Command{Confirm: &Confirm{Placement: name, Container: "id of " + name}})
	}
	must(t, l, Command{Drain: &Drain{Node: "a", By: "ann", Move: &Deadline{Due: start().UTC(), Typed: "now"}}})
	order := l.Node("a").Evacuation
	move := func(name string, round uint64) *Migrate {
		return &Migrate{Placement: name, Container: "id of " + name, Candidates: []string{"b"}, Round: round}
	}
	for _, c := range []*Migrate{move("copied", order.Round), move("stopping", order.Round), move("own", 0)} {
		must(t, l, Command{Migrate: c})
		must(t, l, Command{Proceed: &Proceed{Placement: c.Placement, Migration: l.Index(), Node: "b", To: MigrationCopied}})
	}
	must(t, l, Command{Proceed: &Proceed{Placement: "stopping", Migration: l.Placement("stopping").Migration.ID, Node: "a", To: MigrationStopping}})
	must(t, l, Command{Drain: &Drain{Node: "a", By: "bob"}})
	if l = restored(t, l); !reflect.DeepEqual(l.Node("a").Evacuation, order) {
		t.Fatalf("after a plain drain and a snapshot, the order is %+v", l.Node("a").Evacuation)
	}

	must(t, l, Command{Drain: &Drain{Node: "a", Open: true}})
	for name, want := range map[string]bool{"copied": false, "stopping": true, "own": true} {
		if p := l.Placement(name); p.IsMigrating() != want || l.DrainBlockerOf(p) != nil {
			t.Errorf("%s has %+v and %+v", name, p.Migration, l.DrainBlockerOf(p))
		}
	}
	if _, refusal := l.PlanMigration(move("late", order.Round), start()); refusal == nil {
		t.Error("a move of the drain begins after its end")
	}
}
