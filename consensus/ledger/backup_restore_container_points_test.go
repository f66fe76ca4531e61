package ledger

import (
	"slices"
	"strings"
	"testing"

	"ddocker/protocol"
)

const (
	entrustedDB = runningDB + "backup p 60; entrust p to=n2;"
	runningSide = "reserve q side on=n1 cpu=1000 vol=data failover; confirm q d; sight q;"
)

func (s *script) propose(c Command) string {
	s.t.Helper()
	data, err := Encode(c)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { consistent(s.t, s.ledger) }()
	return s.apply(data)
}

// copyWithData records a pass over a container that mounts the volume data, and over these volumes. It returns the point's number.
func (s *script) copyWithData(id string, with ...string) uint64 {
	p := s.ledger.Placement(id)
	made := &Copy{Named: []MountedVolume{{Name: "data", At: "/data"}}, Setup: p.Seen.Setup, Consistency: protocol.Consistent}
	c := &Deposit{Placement: id, BackupHost: s.ledger.NextStage(p.Backup), Copy: made}
	for _, name := range with {
		c.With = append(c.With, MemberDeposit{Volume: name, Directory: Directory{"n1", name}, Copy: &Copy{Consistency: protocol.Consistent, Group: len(with) - 1}})
	}
	s.propose(Command{Deposit: c})
	return s.ledger.Index()
}

func (s *script) finishRestore(id string, linked bool) *Placement {
	p := s.ledger.Placement(id)
	s.propose(Command{Proceed: &Proceed{Placement: id, Migration: p.Migration.ID, Node: p.Node, To: MigrationArrived, Container: "new-" + id}})
	s.propose(Command{Proceed: &Proceed{Placement: id, Migration: p.Migration.ID, Node: p.Node, To: MigrationDone, Linked: linked}})
	return s.ledger.Placement(id)
}

func TestARestoredVolumeGetsNameAndPointsOnlyAtTheEnd(t *testing.T) {
	for _, steps := range []string{"wait 1", "remove n1", "displace p"} {
		for _, linked := range []bool{false, true} {
			s := playFailover(t, entrustedDB+runningSide)
			s.copyWithData("p", "data")
			owner := s.all(steps + "; revive p; abort p; sweep n2").Owner
			if o := s.ledger.OwnVolume(owner, "data"); o.Name != "data" || s.ledger.CopyOf(o) == nil || len(s.ledger.volumesOf(owner)) != 1 {
				t.Fatalf("%s: after an abort the name means %+v", steps, o)
			}
			s.all("revive p")
			p, l := s.finishRestore("p", linked), s.ledger
			o := l.OwnVolume(owner, "data")
			if o.Home != "n2" || !slices.Equal(p.Volumes, []string{o.Name}) || l.LeftVolume("data") == nil || !l.IsDisplaced("d") {
				t.Errorf("%s: the container mounts %q, and the name means %+v", steps, p.Volumes, o)
			}
			if (l.CopyOf(p) == nil) != linked || (l.CopyOf(o) == nil) != linked {
				t.Errorf("%s, linked %t: the backups are %+v and %+v", steps, linked, p.Backup, o.Backup)
			}
		}
	}
}

func TestContainersThatShareAVolumeFailOverToOneHost(t *testing.T) {
	for _, steps := range []string{"wait 1", "remove n1"} {
		s := playFailover(t, entrustedDB+runningSide+"backup q 60; entrust q to=n3")
		s.copyWithData("p", "data")
		newest := s.copyWithData("q", "data")
		if from := s.all(steps + "; failover p").Migration.Restore.Volumes[0].From; from.Index != newest {
			t.Errorf("%s: the volume comes from %+v", steps, from)
		}
		if result := s.run([]string{"failover", "q"}); !strings.HasPrefix(result, "refused") {
			t.Fatalf("%s: the volume is restored twice: %s", steps, result)
		}
		p := s.finishRestore("p", false)
		s.all("failover q")
		q := s.finishRestore("q", false)
		if old := s.ledger.DisplacedAs("d"); q.Node != p.Node || !slices.Equal(q.Volumes, p.Volumes) || q.Remount != nil || !slices.Equal(old.Volumes, []string{"data"}) {
			t.Errorf("%s: the second container is %+v, and was %+v", steps, q, old)
		}
	}
}

func TestANewerPointOfAVolumeWinsUnlessItWouldMixMoments(t *testing.T) {
	for _, c := range []struct {
		inside       string
		exact, newer bool
	}{{"vol=data", false, true}, {"vol=data", true, false}, {"vol=data vol=" + strings.Repeat("a", 64), false, false}} {
		s := playFailover(t, entrustedDB+runningSide+"backup q 60; entrust q to=n3; deposit p "+c.inside)
		newest := s.copyWithData("q", "data")
		plan, refusal := s.ledger.PlanContainerRestore(&RestoreContainer{Placement: "p", Exact: c.exact})
		if refusal != nil || (plan.Volumes[0].From.Index == newest) != c.newer {
			t.Errorf("%+v: %+v, %v", c, plan, refusal)
		}
	}
}

func TestAVolumeWithoutAPointStaysEmptyOnlyOnRequest(t *testing.T) {
	s := playFailover(t, entrustedDB)
	restore := RestoreContainer{Placement: "p", Copy: s.copyWithData("p")}
	if is := s.ledger.ProtectionOf(s.ledger.Placement("p"), s.at); is.Blocker != FailoverBlockerVolume {
		t.Errorf("the protection is %+v", is)
	}
	if result := s.propose(Command{RestoreContainer: &restore}); !strings.Contains(result, `"ddocker start --from-backup db --empty-volumes"`) {
		t.Fatal(result)
	}
	restore.AllowEmpty = true
	s.propose(Command{RestoreContainer: &restore})
	if p := s.finishRestore("p", false); !p.uses(s.ledger.OwnVolume(p.Owner, "data")) || s.ledger.LeftVolume("data") == nil {
		t.Errorf("the container mounts %q", p.Volumes)
	}
}

func TestAStaleVolumeDoesNotFailOverWithAFreshContainer(t *testing.T) {
	s := playFailover(t, entrustedDB)
	s.copyWithData("p", "data")
	for _, want := range []FailoverBlocker{FailoverBlockerNone, FailoverBlockerNone, FailoverBlockerStale} {
		s.all("wait 59")
		s.copyWithData("p")
		if is := s.ledger.ProtectionOf(s.ledger.Placement("p"), s.at); is.Blocker != want {
			t.Errorf("at %v: %+v, want %q", s.at, is, want)
		}
	}
}

func TestAnEmptyPointDoesNotFailOverInPlaceOfOneWithFiles(t *testing.T) {
	s := playFailover(t, entrustedDB)
	s.copyWithData("p", "data")
	s.all("wait 1")
	s.copyWithData("p", "data")
	l, p := s.ledger, s.ledger.Placement("p")
	for _, b := range []*Backup{p.Backup, l.Object(Volume, "data").Backup} {
		points := b.Points()
		points[0].Consistency, points[1].Empty = protocol.Inconsistent, true
		b.setPoints(points)
	}
	if is := l.EstimateProtection(p, s.at); is.Blocker != FailoverBlockerOvertaken {
		t.Errorf("the protection is %+v", is)
	}
}

func TestARestoreDoesNotSplitAGroup(t *testing.T) {
	s := playFailover(t, entrustedDB+"reserve q writer on=n1 vol=data vol=wal; confirm q d; made volume wal wal on=n1; backup q 60")
	s.copyWithData("p", "data", "wal")
	if result := s.run([]string{"revive", "p"}); !strings.Contains(result, "together with volume wal") {
		t.Error(result)
	}
}
