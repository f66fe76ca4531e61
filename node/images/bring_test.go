package images_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/image"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestContainerIsMadeOnAHostWithoutItsImage(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		p, index := h.From("web:1", "box", sched.Request{Host: "n2"})
		if p.ImageID != id {
			t.Errorf("the placement is of image %q", p.ImageID)
		}
		if c := h.Makes(p, index); c.ImageID != id || c.Image != "web:1" {
			t.Errorf("made from %s, %s", c.Image, c.ImageID)
		}
		h.WantTag("web:1", id)
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2")
		if copies := h.Mover.Copies(); len(copies) != 1 || copies[0].ID != id {
			t.Errorf("copies: %v", copies)
		}
	})
}

// An engine does not list an image without a name from which another was made.
func TestHiddenImageGetsItsNameBack(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		h.BringImage(id, "web:1")
		h.Outside("box", `{"Image":"web:1"}`)
		if err := nodetest.Post(w.Context(), h.Docker, "/commit?container=box&repo=child"); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Docker.RemoveImage(w.Context(), "web:1", true); err != nil {
			t.Fatal(err)
		}
		if c := h.Makes(h.From("web:1", "again", sched.Request{Host: "n2"})); c.ImageID != id {
			t.Errorf("made from %s", c.ImageID)
		}
		h.WantTag("web:1", id)
	})
}

func TestImageComesOnceToManyCreates(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		var creates sync.WaitGroup
		for _, name := range []string{"b1", "b2", "b3", "b4"} {
			p, index := h.From("web:1", name, sched.Request{Host: "n2"})
			creates.Go(func() {
				if status, reply, err := h.Realize(w.Context(), p.ID, index, "", nodetest.BodyOf("web:1")); status != host.StatusCreated || err != nil {
					t.Errorf("%d %s %v", status, reply, err)
				}
			})
		}
		creates.Wait()
		nodetest.WantList(t, "containers", h.Has(), "b1", "b2", "b3", "b4")
	})
}

func TestHostThatHasTheImageIsPreferred(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Hosts[2].Publish("web:1", "code")
		for range 8 {
			p, _ := w.Hosts[0].From("web:1", "box", sched.Request{})
			if p.Node != "id-n3" {
				t.Fatalf("placed on %s", p.Node)
			}
			if err := w.Hosts[0].Abandon(w.Context(), p.ID); err != nil {
				t.Fatal(err)
			}
		}
		w.Loads["id-n3"] = sched.Load{CPU: 90}
		if p, _ := w.Hosts[0].From("web:1", "box", sched.Request{}); p.Node == "id-n3" {
			t.Error("a second of waiting outweighs a busy host")
		}
	})
}

func TestImageThatDoesNotFitGoesElsewhere(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Hosts[0].Publish("web:1", "code")
		w.Loads["id-n1"], w.Loads["id-n3"] = sched.Load{CPU: 90}, sched.Load{CPU: 20}
		w.Hosts[1].Disk.Set(1, 1<<30)
		p, index := w.Hosts[0].From("web:1", "box", sched.Request{})
		if p.Node != "id-n2" {
			t.Fatalf("placed on %s", p.Node)
		}
		_, _, err := w.Hosts[1].Realize(w.Context(), p.ID, index, "", nodetest.BodyOf("web:1"))
		nodetest.WantRefusal(t, err, ledger.Busy, "copy image web:1 to host n2: Docker's disk")
		if w.Placement(p.ID) != nil {
			t.Error("the placement is still held")
		}
		if p, _ = w.Hosts[0].From("web:1", "box", sched.Request{}); p.Node != "id-n3" {
			t.Errorf("the next try is on %s", p.Node)
		}
	})
}

func TestOnlyHostWithoutSpaceIsTriedAgain(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[0].Publish("web:1", "code")
		w.Hosts[1].Disk.Set(1, 1<<30)
		for range 2 {
			p, index := w.Hosts[0].From("web:1", "box", sched.Request{Host: "n2"})
			_, _, err := w.Hosts[1].Realize(w.Context(), p.ID, index, "", nodetest.BodyOf("web:1"))
			nodetest.WantRefusal(t, err, ledger.Busy, "to host n2: Docker's disk")
		}
	})
}

func TestImageOfAHostThatDiedMeanwhileIsRefusedClearly(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		p, index := h.From("web:1", "box", sched.Request{Host: "n2"})
		w.Down["id-n1"] = true
		_, _, err := h.Realize(w.Context(), p.ID, index, "", nodetest.BodyOf("web:1"))
		if err == nil || !nodetest.Contains(err.Error(), "copy image web:1 to host n2: ") || !nodetest.Contains(err.Error(), `host n1, which does not answer: see "ddocker nodes"`) {
			t.Errorf("got %v", err)
		}
		if w.Placement(p.ID) != nil {
			t.Error("the placement is still held")
		}
		nodetest.WantList(t, "containers", h.Has())
	})
}

func TestHolderThatHasItNoMoreIsNamed(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		if _, err := w.Hosts[0].Docker.RemoveImage(w.Context(), id, true); err != nil {
			t.Fatal(err)
		}
		err := w.Hosts[1].Images.Bring(w.Context(), id, "web:1", disk.ForImage, nil)
		if err == nil || !nodetest.Contains(err.Error(), "copy image web:1 to host n2: no host could provide image") || !nodetest.Contains(err.Error(), "host n1: ") {
			t.Errorf("got %v", err)
		}
	})
}

func TestNamesakeStaysAndTheClustersImageIsUsed(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		own := h.Publish("web:1", "other")
		if got := w.Named("web:1"); got != id {
			t.Fatalf("web:1 is %s", got)
		}
		p, index := h.From("web:1", "box", sched.Request{Host: "n2"})
		if c := h.Makes(p, index); c.ImageID != id {
			t.Errorf("made from %s", c.ImageID)
		}
		h.WantTag("web:1", own)
		p, index = h.From("web:1@n2", "dox", sched.Request{Host: "n1"})
		if c := w.Hosts[0].Makes(p, index); c.ImageID != own {
			t.Errorf("web:1@n2 on n1 is %s, want %s", c.ImageID, own)
		}
		w.Hosts[0].WantTag("web:1", id)
	})
}

func TestOwnTagsOfAJoiningHostArePublishedOrMerged(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		same := w.Hosts[0].Publish("web:1", "code")
		h := w.Add("n2")
		own := h.Publish("own:1", "mine")
		if h.Publish("web:1", "code") != same {
			t.Fatal("one content is two images")
		}
		if w.Named("own:1") != own || w.Named("web:1") != same {
			t.Error("names are not the cluster's")
		}
		nodetest.WantList(t, "holders", w.Holders(same), "n1", "n2")
		layers := ledger.See(w.Log.Replica(), func(l *ledger.Ledger) []ledger.Layer { return l.Image("own:1").Layers })
		if len(layers) != 2 {
			t.Errorf("layers of own:1: %v", layers)
		}
		w.Hosts[0].Look()
		if n := len(w.Hosts[0].Tags()); n != 2 {
			t.Errorf("n1 has %d names, of images that it does not have", n)
		}
	})
}

// A name is removed while its image is on its way.
func TestImageWhoseNameGoesWhileItComesIsNotKept(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		var once sync.Once
		h.Replica.Before(func(c ledger.Command) {
			if c.Observe != nil || c.Amend != nil {
				once.Do(func() { w.Unname("web:1", false) })
			}
		})
		err := h.Images.Bring(w.Context(), id, "web:1", disk.ForImage, nil)
		nodetest.WantRefusal(t, err, ledger.Unknown, "No such image: web:1")
		for range 2 {
			h.Look()
		}
		if tags := h.Tags(); len(tags) != 1 {
			t.Errorf("n2 has %v", tags)
		}
		nodetest.WantList(t, "removals", h.Pending())
		if w.Named("web:1") != "" {
			t.Error("the name is back")
		}
	})
}

// A name is removed between the look at the ledger and the tag.
func TestNameThatGoesWhileItIsGivenGoesHereToo(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		if err := h.Images.Bring(w.Context(), id, "web:1", disk.ForImage, nil); err != nil {
			t.Fatal(err)
		}
		w.Unname("web:1", false) // as if before the tag: n2 had already reported the image
		nodetest.WantList(t, "removals", h.Pending(), "web:1")
		h.Look()
		nodetest.WantList(t, "removals", h.Pending())
		if h.Tags()["web:1"] != "" || w.Named("web:1") != "" {
			t.Error("the name is back")
		}
	})
}

// The image is removed after it was reported to the cluster and before it gets its name.
func TestHostThatToldOfAnImageTooEarlyLooksAgain(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		h.Replica.Before(func(c ledger.Command) {
			if c.Observe != nil || c.Amend != nil {
				h.Docker.RemoveImage(w.Context(), id, true)
			}
		})
		if err := h.Images.Bring(w.Context(), id, "", disk.ForImage, nil); err == nil {
			t.Fatal("an image that is gone was named")
		}
		if len(h.Wake) != 1 {
			t.Error("no reconciliation is due")
		}
	})
}

func TestContainerDoesNotWaitForOtherImages(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		p, index := h.Reserve("box", sched.Request{})
		if err := h.Images.Naming.Acquire(w.Context()); err != nil { // as a long removal does
			t.Fatal(err)
		}
		h.Makes(p, index)
		h.Images.Naming.Release()
	})
}

func TestContainerWaitsForAnEvictionOfItsImageOnly(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		end := h.Images.BeginEviction(id)
		h.Create("other", sched.Request{})
		p, index := h.From("web:1", "box", sched.Request{})
		var making sync.WaitGroup
		making.Go(func() { h.Realize(w.Context(), p.ID, index, "", nodetest.BodyOf("web:1")) })
		synctest.Wait()
		nodetest.WantList(t, "containers", h.Has(), "other")
		end()
		making.Wait()
		nodetest.WantList(t, "containers", h.Has(), "box", "other")
	})
}

func TestImageThatDoesNotComeInTimeIsNotWaitedForForEver(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[0].Publish("web:1", "code")
		h := w.Hosts[1]
		p, index := h.From("web:1", "box", sched.Request{Host: "n2"})
		if err := h.Images.Naming.Acquire(w.Context()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		_, _, err := h.Realize(w.Context(), p.ID, index, "", nodetest.BodyOf("web:1"))
		if err == nil || !nodetest.Contains(err.Error(), "it did not arrive within 5m0s") || time.Since(began) > images.BringAtLeast+time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		h.Images.Naming.Release()
		if w.Placement(p.ID) != nil {
			t.Error("the placement is still held")
		}
	})
}

// A host that was unreachable still has the image that was removed.
func TestNameThatWasTakenAwayIsNotFoundByAsking(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Hosts[1].Publish("web:1", "code")
		w.Unname("web:1", false)
		c := w.Ask("box", sched.Request{})
		c.Image = "web:1"
		_, _, err := w.Hosts[0].Place(w.Context(), c)
		nodetest.WantRefusal(t, err, ledger.Unknown, "No such image: web:1")
	})
}

func TestImageThatIsHereOnlyGetsItsName(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "web:2", ID: id, Node: h.ID}}})
		told := 0
		if err := h.Images.Bring(w.Context(), id, "web:2", disk.ForImage, func(p image.Progress) {
			if p.Status == image.StatusDownloading {
				told++
			}
		}); err != nil || told > 0 {
			t.Errorf("%v, %d", err, told)
		}
		h.WantTag("web:2", id)
	})
}
