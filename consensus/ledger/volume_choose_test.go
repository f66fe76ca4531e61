package ledger

import (
	"testing"

	"ddocker/protocol"
)

// withExtractedHome returns a cluster in which host b has extracted a point of volume home, which nb mounts on host a.
func withExtractedHome(t *testing.T, isLinked bool) (backedUpCluster, Choice) {
	l := newBackedUpCluster(t)
	l.create("home", labelledDaily)
	l.do(Command{Reserve: &Reserve{Placement: "p", Name: "nb", Owner: "kim", Candidates: []string{"a"}, Volumes: []string{"home"}}})
	l.do(Command{Confirm: &Confirm{Placement: "p", Container: "c1"}})
	l.do(Command{ExtractPoints: &ExtractPoints{Targets: map[string]string{l.copy("home", "1", protocol.Consistent): "b"}}})
	l.do(Command{AdvanceTransfer: &AdvanceTransfer{Volume: "home--kim", Transfer: l.Index(), Node: "b", To: TransferDone, Linked: isLinked}})
	return l, Choice{Owner: "kim", Name: "home", Volume: "home--kim", Replaces: l.Object(Volume, "home").Identity()}
}

func (l backedUpCluster) wantNamed(name VolumeName, volume string, points int) {
	l.t.Helper()
	o := l.OwnVolume("kim", name)
	if o == nil || o.Name != volume || len(l.PointsOf(o)) != points || l.FindVolume(l.AdminVolumeNames(), name) != volume {
		l.t.Fatalf("%s is %+v, want %s with %d points", name, o, volume, points)
	}
}

func TestBackupAndContainersFollowANameThereAndBack(t *testing.T) {
	l, choice := withExtractedHome(t, false)
	l.wantNamed("home", "home", 1)
	for _, kept := range []VolumeName{"home-on-a", "home-on-b"} {
		old := l.OwnVolume("kim", "home")
		choice.Replaces = old.Identity()
		l.do(Command{ChooseVolumes: &ChooseVolumes{Choices: []Choice{choice}}})
		l.wantNamed("home", choice.Volume, 1)
		l.wantNamed(kept, old.Name, 0)
		if p, o := l.Placement("p"), l.Object(Volume, choice.Volume); !p.uses(o) || !l.IsBackupDue(o, start()) {
			t.Errorf("nb mounts %s, and the backup is %+v", p.Volumes, o.Backup)
		}
		choice.Volume = old.Name
	}
}

func TestAnAbortedExtractionChangesNoNameAndLosesNoPoint(t *testing.T) {
	l, choice := withExtractedHome(t, true)
	l.do(Command{AbortTransfer: &AbortTransfer{Volume: choice.Volume, Transfer: l.Index(), Why: "interrupted"}})
	if l.CheckChosen(choice) == nil {
		t.Error("a volume that is being removed can be chosen")
	}
	l.do(Command{AdvanceTransfer: &AdvanceTransfer{Volume: choice.Volume, Transfer: l.Index(), Node: "b", To: TransferDone}})
	if l.wantNamed("home", "home", 1); len(l.Objects(Volume)) != 1 {
		t.Error("the extracted volume has stayed")
	}
}

func TestALinkedRestoreOfADeadHostUsesThePointsUp(t *testing.T) {
	for _, isRemoved := range []bool{false, true} {
		l, choice := withExtractedHome(t, true)
		if isRemoved {
			l.do(Command{Remove: &Remove{Node: "a"}})
		}
		l.do(Command{ChooseVolumes: &ChooseVolumes{Choices: []Choice{choice}, Dead: []string{"a"}}})
		l.wantNamed("home", choice.Volume, 0)
		if l.DisplacedAs("c1") == nil || l.LeftVolume("home") == nil || l.Object(Volume, choice.Volume).Backup == nil {
			t.Errorf("removed %v: nb is %+v, and home %+v", isRemoved, l.Placement("p"), l.Object(Volume, choice.Volume))
		}
	}
}

func TestAChoiceIsRefusedAfterAChangeOfNameOrOwner(t *testing.T) {
	for _, change := range []func(*Choice){func(c *Choice) { c.Replaces = "" }, func(c *Choice) { c.Owner, c.Replaces = "bob", "" }} {
		l, choice := withExtractedHome(t, false)
		if change(&choice); l.chooseVolumes(&ChooseVolumes{Choices: []Choice{choice}}).Refusal == nil {
			t.Errorf("%+v was accepted", choice)
		}
	}
}

func TestUnrelatedVolumesOfOneRestoreGoBackEachByItself(t *testing.T) {
	l, home := withExtractedHome(t, false)
	l.create("notes", labelledDaily)
	l.do(Command{ExtractPoints: &ExtractPoints{Targets: map[string]string{l.copy("notes", "2", protocol.Consistent): "b"}}})
	l.do(Command{AdvanceTransfer: &AdvanceTransfer{Volume: "notes--kim", Transfer: l.Index(), Node: "b", To: TransferDone}})
	notes := Choice{Owner: "kim", Name: "notes", Volume: "notes--kim", Replaces: l.Object(Volume, "notes").Identity()}
	l.do(Command{ChooseVolumes: &ChooseVolumes{Choices: []Choice{home, notes}}})
	if along := l.LeftWith(l.Object(Volume, "home")); len(along) != 1 || along[0].Name != "home" {
		t.Errorf("home goes back with %+v", along)
	}
}
