package ledger

import (
	"bytes"
	"testing"
	"time"
)

func readsImage(l *Ledger, user, name string) bool {
	return l.ImageContents(l.Image(name).ID, user).IsReadBy(user, Member)
}

func TestAnUpgradeClosesTheImagesThatNoColleagueUses(t *testing.T) {
	for _, visibility := range []string{"all", "own"} {
		l := twoHosts(t)
		l.level, l.settings.Visibility = 35, visibility
		for _, i := range []Image{
			{Name: "unused:1", ID: "sha256:01", Owner: "alice", Node: "n1"},
			{Name: "tag:1", ID: "sha256:01", Owner: "bob"},
			{Name: "used:1", ID: "sha256:02", Owner: "alice", Node: "n1"},
			{Name: "shared:1", ID: "sha256:03", Owner: "alice", Node: "n1"},
			{Name: "roots:1", ID: "sha256:04", Owner: "root", Node: "n1"},
			{Name: "ubuntu:24.04", ID: "sha256:05", Owner: "alice", Node: "n1", Registry: true},
			{Name: "firm/tool:1", ID: "sha256:06", Owner: "alice", Node: "n1", Registry: true},
			{Name: "base:1", ID: "sha256:07", Owner: "alice", Node: "n1", Layers: []Layer{{Chain: "a"}}},
			{Name: "code.ddocker/bob:0123456789abcdef", ID: "sha256:08", Owner: "bob", Node: "n1", Layers: []Layer{{Chain: "a"}, {Chain: "b"}}},
		} {
			must(t, l, Command{NameImage: &NameImage{Image: i}})
		}
		must(t, l, Command{ShareImage: &ShareImage{Names: []string{"shared:1"}, ID: "sha256:03", Shared: true}})
		l.lost = []LostEntry{
			{Placement: Placement{ID: "a", Owner: "alice", ImageID: "sha256:01"}},
			{Placement: Placement{ID: "b", Owner: "root", ImageID: "sha256:01"}},
			{Placement: Placement{ID: "c", Owner: "bob", ImageID: "sha256:02"}},
			{Placement: Placement{ID: "d", Owner: "bob", ImageID: "sha256:08", Image: "code.ddocker/bob:0123456789abcdef"}},
		}

		l.RaiseInMemory(time.Time{})
		var stored bytes.Buffer
		if _, err := l.Snapshot().WriteTo(&stored); err != nil {
			t.Fatal(err)
		}
		if err := l.Restore(&stored); err != nil {
			t.Fatal(err)
		}

		wasOpen := visibility == "all"
		for name, want := range map[string]bool{
			"unused:1": false, "tag:1": false, "used:1": wasOpen, "shared:1": true, "roots:1": true, "ubuntu:24.04": true, "firm/tool:1": false, "base:1": wasOpen,
		} {
			if got := readsImage(l, "bob", name); got != want {
				t.Errorf("visibility %s: bob reads %s: %v", visibility, name, got)
			}
		}
		if readsImage(l, "carol", "code.ddocker/bob:0123456789abcdef") {
			t.Errorf("visibility %s: carol reads bob's code", visibility)
		}
	}
}

func TestAnUpgradeSharesNoNameOfAPublicImage(t *testing.T) {
	l := twoHosts(t)
	l.level = 35
	must(t, l, Command{NameImage: &NameImage{Image: Image{Name: "ubuntu:24.04", ID: "sha256:01", Owner: "alice", Node: "n1", Registry: true}}})
	must(t, l, Command{NameImage: &NameImage{Image: Image{Name: "env:1", ID: "sha256:01", Owner: "alice"}}})
	l.lost = []LostEntry{{Placement: Placement{ID: "a", Owner: "bob", ImageID: "sha256:01"}}}
	l.RaiseInMemory(time.Time{})

	must(t, l, Command{NameImage: &NameImage{Image: Image{Name: "env:1", ID: "sha256:02", Owner: "alice", Node: "n1"}, Was: "sha256:01"}})
	if readsImage(l, "bob", "env:1") || !readsImage(l, "bob", "ubuntu:24.04") {
		t.Errorf("the names are %+v and %+v", l.Image("env:1"), l.Image("ubuntu:24.04"))
	}
}

func TestANameThatANodeKeepsDoesNotOpenItsImage(t *testing.T) {
	l := twoHosts(t)
	l.RaiseInMemory(time.Time{})
	must(t, l, Command{NameImage: &NameImage{Image: Image{Name: "env:1", ID: "sha256:01", Owner: "alice", Node: "n1"}}})
	must(t, l, Command{Unname: &Unname{Name: "env:1", ID: "sha256:01"}})
	must(t, l, Command{NameImage: &NameImage{Image: Image{Name: "env:1", ID: "sha256:01", Node: "n1"}}})
	if !readsImage(l, "alice", "env:1") || readsImage(l, "bob", "env:1") {
		t.Errorf("the name is %+v", l.Image("env:1"))
	}
}
