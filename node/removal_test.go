package node_test

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestNameTakenAwayGoesOnEveryHostAlsoOneThatWasAway(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		w.Hosts[1].Publish("web:1", "code")
		index := w.Unname("web:1", false)
		removed, err := w.Hosts[0].Images.SettleImages(w.Context(), index)
		if err != nil || len(removed) < 2 || removed[0].Untagged != "web:1" || removed[1].Deleted != id {
			t.Errorf("%v, %v", removed, err)
		}
		nodetest.WantList(t, "left to do on n1", w.Hosts[0].Pending())
		nodetest.WantList(t, "left to do on n2", w.Hosts[1].Pending(), "web:1")
		w.Hosts[1].Crash()
		w.Hosts[1].Look()
		nodetest.WantList(t, "left to do on n2", w.Hosts[1].Pending())
		if w.Hosts[1].Tags()["web:1"] != "" || w.Named("web:1") != "" || len(w.Holders(id)) > 0 {
			t.Error("the image is back")
		}
	})
}

// An engine would remove the image with its last name. So there is nothing to do here until the other
// image arrives, or is gone itself.
func TestANameThatWentToAnotherImageIsWaitedForInPeace(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[1]
		old := h.Publish("web:1", "code")
		w.Hosts[0].Publish("web:2", "newer code")
		w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "web:1", ID: w.Named("web:2"), Node: "id-n1"}, Was: old}})
		peace := func(when string) {
			t.Helper()
			h.Look()
			if h.WantTag("web:1", old); h.Images.NamesUnsettled() {
				t.Errorf("%s it reconciles again and again", when)
			}
		}
		peace("as long as the other is elsewhere")
		w.Unname("web:1", false)
		peace("when the name is taken away from all")
	})
}

func TestNameTakenByForceLeavesTheImageToItsContainers(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		p, index := h.From("web:1", "box", sched.Request{})
		c := h.Makes(p, index)
		if err := h.TwinStart(c.ID); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Images.SettleImages(w.Context(), w.Unname("web:1", true)); err != nil {
			t.Fatal(err)
		}
		if h.Tags()["web:1"] != "" {
			t.Error("the name is still there")
		}
		nodetest.WantList(t, "holders", w.Holders(id), "n1")
		nodetest.WantList(t, "left to do", h.Pending())
	})
}

func TestImageOfAContainerMadeWithPlainDockerIsInUse(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		h.Outside("mine", `{"Image":"web:1"}`)
		h.Look()
		if got := h.Known().Containers[0].ImageID; got != id {
			t.Errorf("mine is made from %q", got)
		}
		_, _, err := w.Log.Replica().Propose(w.Context(), ledger.Command{Unname: &ledger.Unname{Name: "web:1", ID: id}})
		nodetest.WantRefusal(t, ledger.RefusalIn(err), ledger.Conflict, "container mine on host n1 is using")
	})
}

func TestImageRemovedWithPlainDockerOnItsOnlyHostLosesItsName(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Publish("web:1", "code")
		if _, err := h.Docker.RemoveImage(w.Context(), "web:1", false); err != nil {
			t.Fatal(err)
		}
		h.Look()
		if w.Named("web:1") != "" {
			t.Error("the cluster names an image that nobody has")
		}
		h.WantWarnings(`msg="the last copy of an image was removed from its host: its name is gone from the cluster" name=web:1`)
	})
}

func TestNamesThatDoNotEndUnaskedAreNotWarnedOf(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Publish("two:1", "on two hosts")
		w.Hosts[1].Publish("two:1", "on two hosts")
		h.Publish("gone:1", "removed with ddocker")
		if _, err := h.Docker.RemoveImage(w.Context(), "two:1", false); err != nil {
			t.Fatal(err)
		}
		w.Unname("gone:1", false)
		for range 2 {
			h.Look()
		}
		if len(h.Tags()) != 1 {
			t.Errorf("n1 has %v", h.Tags())
		}
		h.WantWarnings()
	})
}

func TestImageThatOthersWereCommittedFromGoesWithThemWithoutAWord(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Publish("web:1", "code")
		box := h.Outside("box", `{"Image":"web:1"}`)
		if status, reply, err := h.Docker.Commit(w.Context(), "", "container=box&repo=child&tag=1", nil); status != host.StatusCreated || err != nil {
			t.Fatalf("%d %s %v", status, reply, err)
		}
		if err := h.Docker.Remove(w.Context(), box, false, true); err != nil {
			t.Fatal(err)
		}
		h.Look()
		for _, name := range []string{"web:1", "child:1"} {
			if _, err := h.Images.SettleImages(w.Context(), w.Unname(name, false)); err != nil {
				t.Fatal(err)
			}
		}
		if len(h.Tags()) != 1 {
			t.Errorf("n1 has %v", h.Tags())
		}
		h.WantWarnings()
	})
}

func TestRemovalsAreDoneByARunningAgentWithoutBeingAsked(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[1]
		w.Hosts[0].Publish("web:1", "code")
		h.Publish("web:1", "code")
		h.Run()
		time.Sleep(5 * time.Second)
		w.Unname("web:1", false)
		w.Within(15*time.Second, "the name is taken away", func() bool { return len(h.Pending()) == 0 })
	})
}

func TestNameThatAHostNeverGaveIsTakenAwayThere(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		w.Hosts[1].Publish("x:1", "code")
		w.Hosts[1].Look()
		w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "web:2", ID: id, Node: "id-n1"}}})
		w.Unname("web:2", false)
		nodetest.WantList(t, "left to do", w.Hosts[1].Pending(), "web:2")
		w.Hosts[1].Look()
		nodetest.WantList(t, "left to do", w.Hosts[1].Pending())
	})
}

func TestEngineThatForOnceDoesNotTellWhatItsImagesAreLosesNoName(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		h.Blind = true
		time.Sleep(2 * time.Minute) // until the remembered identities expire
		h.Look()
		if w.Named("web:1") != id {
			t.Error("the name is lost")
		}
		h.Crash()
		h.Look()
		if w.Named("web:1") != id {
			t.Error("the name is lost by an agent that knows nothing yet")
		}
		nodetest.WantList(t, "holders", w.Holders(id), "n1")
	})
}

func TestAgentThatNeverLearntOfItsImagesDoesNotTellThatThereAreNone(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		w.Propose(ledger.Command{Observe: &ledger.Observe{Node: h.ID, Seen: uint64(w.Log.Len()) + 1}})
		h.Blind = true
		h.Crash()
		if err := h.Reconcile(w.Context()); err == nil {
			t.Error("it reports that there are none")
		}
	})
}

func TestImageWithoutATagIsNotLostToAnEngineThatForOnceDoesNotTell(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		h.Publish("web:1", "newer") // takes the tag
		h.Blind = true
		h.Crash()
		time.Sleep(2 * time.Minute)
		h.Look()
		nodetest.WantList(t, "holders", w.Holders(id), "n1")
	})
}

func TestImageOfAContainerThatWasAskedForByNameIsInUse(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		if p := h.Asked("box", "web:1"); w.Placement(p).ImageID != id {
			t.Errorf("made from %q", w.Placement(p).ImageID)
		}
		_, _, err := w.Log.Replica().Propose(w.Context(), ledger.Command{Unname: &ledger.Unname{Name: "web:1", ID: id}})
		nodetest.WantRefusal(t, ledger.RefusalIn(err), ledger.Conflict, "container box on host n1 is using")
	})
}

// An older ddocker did not record from which image a container was created.
func TestLedgerLearnsWhatOlderContainersWereMadeFrom(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		c := w.Ask("box", sched.Request{})
		c.Candidates = []string{h.ID}
		w.Propose(ledger.Command{Reserve: &c})
		made := h.Outside("box", `{"Image":"web:1","Labels":{"ddocker.placement":"`+c.Placement+`"}}`)
		w.Propose(ledger.Command{Confirm: &ledger.Confirm{Placement: c.Placement, Container: made}})
		h.Look()
		if got := w.Placement(c.Placement).ImageID; got != id {
			t.Errorf("in the ledger, it was created from %q", got)
		}
		before := w.Log.Len()
		h.Look()
		if w.Log.Len() != before {
			t.Error("it is recorded again and again")
		}
	})
}

func TestNameOfAnImageWhoseContainerNobodyKnewOfComesBack(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		h.Outside("mine", `{"Image":"web:1"}`) // which the ledger has not heard of
		for range 2 {
			if _, err := h.Images.SettleImages(w.Context(), uint64(w.Log.Len())); err != nil {
				t.Fatal(err)
			}
			if w.Named("web:1") == id {
				w.Unname("web:1", false)
			}
		}
		h.Look()
		h.WantTag("web:1", id)
		if w.Named("web:1") != id {
			t.Error("the name is gone")
		}
		nodetest.WantList(t, "left to do", h.Pending())
		nodetest.WantList(t, "containers", h.Has(), "mine")
	})
}

func TestRemovalIsReportedThoughAReconciliationCameFirst(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Publish("old:1", "other code")
		id := h.Publish("web:1", "code")
		w.Unname("old:1", false)
		h.Look()
		index := w.Unname("web:1", false)
		h.Look()
		removed, err := h.Images.SettleImages(w.Context(), index)
		if err != nil || len(removed) < 2 || removed[0].Untagged != "web:1" || removed[1].Deleted != id {
			t.Errorf("%v, %v", removed, err)
		}
	})
}
