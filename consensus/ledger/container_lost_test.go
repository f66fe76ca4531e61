package ledger

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// withThings returns a script in which alice has a container, a volume, a network and an image on gpu2.
func withThings(t *testing.T) *script {
	t.Helper()
	s := &script{t: t, ledger: New(), at: start()}
	s.play(`raise 12; register n1 gpu1 cores=0-3 memory=8; register n2 gpu2 cores=0-3 memory=8; configure buffer=0:0; observe n1; observe n2
		miss n2 root=a; name app:1 aa on=n2 owner=alice; define network front home=n2 owner=alice; made network front e1 on=n2
		reserve p web on=n2 owner=alice cores=1 port=80/tcp vol=data net=front project=shop; confirm p c; made volume data data on=n2`)
	return s
}

// play runs commands that must succeed, each followed by a restart of the replica.
func (s *script) play(steps string) {
	s.t.Helper()
	for step := range strings.SplitSeq(strings.ReplaceAll(steps, "\n", ";"), ";") {
		if result := s.run(strings.Fields(step)); !strings.HasPrefix(result, "ok") {
			s.t.Fatalf("%s: %s", step, result)
		}
		consistent(s.t, s.ledger)
		s.ledger = s.restarted()
	}
}

func (s *script) wantRefused(step string, words ...string) {
	s.t.Helper()
	got := s.run(strings.Fields(step))
	for _, word := range append(words, "refused") {
		if !strings.Contains(got, word) {
			s.t.Errorf("%s: %q lacks %q", step, got, word)
		}
	}
}

func TestWhatWasLostComesBackAsItWas(t *testing.T) {
	for name, c := range map[string]struct{ away, back, node, where string }{
		"empty engine": {"miss n2 root=b p vol=data net=front; observe n2; settle n2", "miss n2 root=a", "n2", "is missing on host gpu2"},
		"removed host": {"remove n2", "register n3 gpu2 cores=0-3 memory=8", "n3", "gpu2, which is no longer in the cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			s := withThings(t)
			was := *s.ledger.Placement("p")
			s.play(c.away)
			if l := s.ledger; l.NameTaken("web") != nil || !l.Has("web", Lost) || l.Image("app:1") != nil {
				t.Fatalf("while it is away:\n%s", state(l))
			}
			s.wantRefused("reserve q other on=n1 owner=alice vol=data", c.where, "docker volume rm data")
			s.wantRefused("define volume data home=n1 owner=alice", c.where)
			s.play(strings.ReplaceAll(c.back+"; observe N outsider=c:web has=aa,app:1; adopt N p:c:web vol=data net=front; merge N has=aa,app:1", "N", c.node))
			l := s.ledger
			if was.Node = c.node; l.Placement("p") == nil || fmt.Sprint(*l.Placement("p")) != fmt.Sprint(was) {
				t.Errorf("the placement is %+v, want %+v", l.Placement("p"), was)
			}
			for _, o := range []*Object{l.Object(Volume, "data"), l.Object(Network, "front")} {
				if o == nil || o.Owner != "alice" || l.Anchor(o) != c.node || len(o.On) != 1 {
					t.Errorf("an object is %+v", o)
				}
			}
			if i := l.Image("app:1"); i == nil || i.Owner != "alice" || l.Object(Project, "shop") == nil {
				t.Errorf("the image is %+v, the project %+v", i, l.Object(Project, "shop"))
			}
			if len(l.lost)+len(l.lostObjects)+len(l.lostImages)+len(l.Node(c.node).Observed.Containers) > 0 {
				t.Errorf("records are left:\n%s", state(l))
			}
		})
	}
}

func TestWhatComesBackTakesNothingFromOthers(t *testing.T) {
	s := withThings(t)
	s.play(`miss n2 root=b p vol=data net=front; giveup data owner=alice; define network front home=n1 owner=bob; made network front e2 on=n1
		reserve q web on=n2 owner=bob cores=1 port=80/tcp; reserve r db on=n1 owner=bob vol=data; confirm r d
		miss n2 root=a; adopt n2 p:c:web vol=data net=front`)
	if s.ledger.Placement("p") != nil {
		t.Fatal("the container was adopted under a name that is taken")
	}
	s.play("adopt n2 p:c:web-c vol=data net=front")
	l := s.ledger
	if p := l.Placement("p"); p.Owner != "alice" || !p.Rests() || len(p.Grant.Ports)+len(p.Volumes)+len(p.Networks) > 0 {
		t.Errorf("the placement is %+v", p)
	}
	if l.Object(Volume, "data").Owner != "bob" || len(l.Object(Network, "front").On) != 1 {
		t.Errorf("bob's things have changed:\n%s", state(l))
	}
	s.wantRefused("reserve s joins on=n2 owner=bob net=front", "another network or volume of the same name")
	s.play("release r; undefine volume data data; adopt n2 vol=data")
	if o := s.ledger.Object(Volume, "data"); o == nil || o.Owner != "alice" || o.Home != "n2" {
		t.Errorf("when the name is free again, the volume is %+v", o)
	}
}

func TestAContainerWhoseRemovalWasNotSeenIsRememberedButNotListed(t *testing.T) {
	s := withThings(t)
	s.play("confirm p d; release p unseen on=n2") // it was recreated
	if l := s.ledger; len(l.Records(Lost)) > 0 || len(l.RememberedPlacements()) != 1 || l.Expired("p") {
		t.Fatalf("it is listed, forgotten or expired:\n%s", state(l))
	}
	if s.play("release p on=n2"); len(s.ledger.RememberedPlacements()) > 0 {
		t.Error("it is remembered after its removal was seen")
	}
}

func TestAnImageThatWasRemovedFromItsEngineLosesItsOwner(t *testing.T) {
	s := withThings(t)
	s.play("observe n2; settle n2 removed; observe n2 has=aa,app:1; merge n2 has=aa,app:1")
	if i := s.ledger.Image("app:1"); i.Owner != "" {
		t.Errorf("what root has pulled belongs to %s", i.Owner)
	}
}

func TestWhatIsGivenAwayWhileItIsLostComesBackToTheNewOwner(t *testing.T) {
	s := withThings(t)
	s.play(`remove n2; chown bob from=alice; register n3 gpu2 cores=0-3 memory=8; observe n3 has=aa,app:1
		adopt n3 p:c:web vol=data net=front; merge n3 has=aa,app:1`)
	if has := s.ledger.Belongings("bob"); len(has) != 4 {
		t.Errorf("bob has %v", has)
	}
}

func TestACacheOutlivesItsHome(t *testing.T) {
	s := withThings(t)
	for _, node := range []string{"n2", "n1"} {
		must(t, s.ledger, Command{Reserve: &Reserve{Placement: node, Name: node, Owner: "alice", Candidates: []string{node}, Volumes: []string{"pip"}, Caches: []string{"pip"}}})
		s.play("made volume pip pip on=" + node)
	}
	s.play("remove n2; register n3 gpu2; adopt n3 vol=pip")
	if o := s.ledger.Object(Volume, "pip"); o == nil || o.Owner != "alice" || o.Home != "n1" || len(o.On) != 2 {
		t.Errorf("the cache is %+v", o)
	}
}

func TestALostCacheStopsNoUserAndKeepsItsOwner(t *testing.T) {
	s := withThings(t)
	reserve := func(node, owner string) {
		must(t, s.ledger, Command{Reserve: &Reserve{Placement: node, Name: node, Owner: owner, Candidates: []string{node}, Volumes: []string{"pip"}, Caches: []string{"pip"}}})
	}
	reserve("n2", "alice")
	s.play("made volume pip pip on=n2; remove n2")
	s.wantRefused("reserve q other on=n1 owner=bob vol=pip", "no longer in the cluster")
	reserve("n1", "bob")
	if o := s.ledger.Object(Volume, "pip"); o.Owner != "alice" {
		t.Errorf("the cache is %+v", o)
	}
}

func TestAnAbsentContainerFromOutsideIsGivenAwayWithTheRest(t *testing.T) {
	s := withThings(t)
	s.play(`observe n1 outsider=o1:old; chown carol kind=container key=o1; observe n1; chown dave from=carol kind=volume
		chown bob from=carol; observe n1 outsider=o1:old`)
	if has := s.ledger.Belongings("bob"); len(has) != 1 {
		t.Errorf("bob has %v", has)
	}
}

func TestRecordsThatAreNotListedAreForgottenFirst(t *testing.T) {
	odd := func(i *int) bool { return *i%2 == 1 }
	for most, want := range map[int][]int{5: {0, 1, 2, 3, 4}, 4: {0, 2, 3, 4}, 2: {2, 4}} {
		if got := bounded([]int{0, 1, 2, 3, 4}, most, odd); !slices.Equal(got, want) {
			t.Errorf("%d are %v, want %v", most, got, want)
		}
	}
}

func TestAnImageThatAHostNeverRemovedComesBackWithItsOwner(t *testing.T) {
	for between, want := range map[string]string{"observe n1": "alice", "chown bob from=alice": "bob"} {
		s := withThings(t)
		s.play("unname app:1 aa; " + between + "; remove n2; register n3 gpu2 cores=0-3 memory=8; observe n3 has=aa,app:1; merge n3 has=aa,app:1")
		if i := s.ledger.Image("app:1"); i == nil || i.Owner != want {
			t.Errorf("after %q the image is %+v, want it to be of %s", between, i, want)
		}
	}
}

func TestLostVolumesAreFoundByNameAfterEachChange(t *testing.T) {
	l := New()
	var all []LostObject
	for i := range maxLostObjects + 1 {
		all = append(all, LostObject{Object: Object{Kind: Volume, Name: fmt.Sprint("v", i)}})
	}
	l.addLostObjects(all)
	l.dropLostObjects([]LostRef{all[1].Ref()})
	l.forgetVolume(&ForgetVolume{Name: "v2"})
	for i, o := range all {
		if got := l.LostVolume(o.Object.Name); got == nil != (i <= 2) || got != nil && got.Object.Name != o.Object.Name {
			t.Fatalf("%s is found as %+v", o.Object.Name, got)
		}
	}
}
