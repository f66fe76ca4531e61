package ledger

import "testing"

func TestANewVersionIsPrivateBeforeItsBuildHasEnded(t *testing.T) {
	rebuilt := Holding{ID: "sha256:02", Names: []string{"app:1"}}
	for store, holdings := range map[string][]Holding{
		"overlay2":   {{ID: "sha256:01"}, rebuilt},
		"containerd": {rebuilt},
	} {
		l := twoHosts(t)
		l.level = Version
		must(t, l, Command{NameImage: &NameImage{Image: Image{Name: "app:1", ID: "sha256:01", Owner: "alice", Node: "n1", Registry: true}}}) // it was pushed
		wantPrivate := func(when string) {
			if l.ImageContents(rebuilt.ID, "bob").IsReadBy("bob", Member) {
				t.Errorf("with %s, bob reads the new version %s", store, when)
			}
		}

		must(t, l, Command{Observe: &Observe{Node: "n1", Seen: l.Index(), Images: holdings}})
		wantPrivate("once its host has listed it")

		// The agent has died, and publishes what it finds at its next start.
		must(t, l, Command{Merge: &Merge{Node: "n1", Images: []Image{{Name: "app:1", ID: rebuilt.ID}}}})
		wantPrivate("after a crash")
		if owner := l.Image("app:1").Owner; owner != "alice" {
			t.Errorf("with %s, the name belongs to %q", store, owner)
		}
	}
}

func TestABuildOverATagOfAPublicImageIsPrivateAtOnce(t *testing.T) {
	l := twoHosts(t)
	l.level = Version
	must(t, l, Command{NameImage: &NameImage{Image: Image{Name: "env:1", ID: "sha256:01", Owner: "alice", Node: "n1"}}})
	must(t, l, Command{RecordImage: &RecordImage{ID: "sha256:01", Public: true}})

	must(t, l, Command{Observe: &Observe{Node: "n1", Seen: l.Index(), Images: []Holding{{ID: "sha256:01"}, {ID: "sha256:02", Names: []string{"env:1"}}}}})
	if l.ImageContents("sha256:02", "bob").IsReadBy("bob", Member) {
		t.Error("bob reads the new version")
	}
}
