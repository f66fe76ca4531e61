package ledger

import (
	"fmt"
	"testing"
)

func TestAMovedVolumeBecomesACacheWhenItsPlaceholdersAreGone(t *testing.T) {
	for _, level := range []int{24, 25} {
		s := &script{t: t, ledger: twoHosts(t), at: start()}
		s.play(fmt.Sprintf("raise %d; reserve p first on=n1 owner=alice vol=vscode; made volume vscode vscode on=n1; release p", level))
		l := s.ledger
		must(t, l, Command{StartTransfer: &StartTransfer{Volumes: []string{"vscode"}, To: "n2"}})
		for range 3 {
			move := l.Object(Volume, "vscode").Transfer
			must(t, l, Command{AdvanceTransfer: &AdvanceTransfer{Volume: "vscode", Transfer: move.ID, Node: move.Turn(), To: move.Stage.Next()}})
		}
		if l.IsCache("vscode") {
			t.Errorf("level %d: the volume is a cache although gpu1 has a placeholder", level)
		}
		create := mountData("second", "n1")
		create.Volumes, create.Caches = []string{"vscode"}, []string{"vscode"}
		if refusal := l.CheckReserve(create, start()); (refusal != nil) != (level == 25) {
			t.Errorf("level %d: a create on the placeholder gets the refusal %v", level, refusal)
		}

		must(t, l, Command{Unmade: &Unmade{Kind: Volume, Name: "vscode", ID: "vscode", Node: "n1"}})
		promised := l.IsCache("vscode")
		p := must(t, l, Command{Reserve: create})
		isCache := l.Object(Volume, "vscode").Cache && len(l.VolumesAway(p)) == 0
		if want := level == 25; promised != want || isCache != want {
			t.Errorf("level %d: IsCache was %v, and the volume is %+v", level, promised, l.Object(Volume, "vscode"))
		}
		consistent(t, l)
	}
}

func TestBackingOf(t *testing.T) {
	for _, c := range []struct {
		driver, kind, device string
		want                 Backing
	}{
		{"", "", "", BackingDisk},
		{"local", "", "", BackingDisk},
		{"sshfs", "", "/data", BackingPlugin},
		{"local", "none", "/data", BackingDirectory},
		{"local", "overlay", "overlay", BackingOverlay},
		{"local", "nfs4", "/export", BackingMount},
		{"local", "", "//server/share", BackingMount},
		{"local", "tmpfs", "tmpfs", BackingMount},
	} {
		if got := BackingOf(c.driver, map[string]string{"type": c.kind, "device": c.device}); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
