package create_test

import (
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// withListed plays with a reservation on a host whose engine has listed its image. No event arrives.
func withListed(t *testing.T, play func(h *nodetest.Host, p *ledger.Placement, index uint64)) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.BringImage(w.Hosts[1].Publish("web:1", "code"), "web:1")
		h.Images.SetWatched(true)
		h.Look()
		p, index := h.From("web:1", "box", sched.Request{Host: h.ID})
		if !h.Images.SeemsProvided(p) {
			w.Fatal("the list is not used")
		}
		play(h, p, index)
	})
}

func TestAnImageThatWasRemovedUnnoticedIsFetchedAgain(t *testing.T) {
	withListed(t, func(h *nodetest.Host, p *ledger.Placement, index uint64) {
		if _, err := h.Docker.RemoveImage(h.W.Context(), "web:1", false); err != nil {
			h.W.Fatal(err)
		}
		h.Makes(p, index)
		h.WantTag("web:1", p.ImageID)
	})
}

func TestANameThatMovedUnnoticedGivesNoContainerOfAnotherImage(t *testing.T) {
	withListed(t, func(h *nodetest.Host, p *ledger.Placement, index uint64) {
		h.Twin.AddLayered("web:1", []byte("other"))
		_, _, err := h.Realize(h.W.Context(), p.ID, index, "", nodetest.BodyOf("web:1"))
		nodetest.WantRefusal(h.W.T, err, ledger.Busy, "another image")
		nodetest.WantList(h.W.T, "containers", h.Has())
		if c := h.Makes(h.From("web:1", "box", sched.Request{Host: h.ID})); c.ImageID != p.ImageID {
			h.W.Errorf("the next try has image %s", c.ImageID)
		}
	})
}

func TestTheListOfImagesIsNotUsedAfterAChange(t *testing.T) {
	for name, change := range map[string]func(*nodetest.Host){
		"an event":  func(h *nodetest.Host) { h.Docker.TagImage(h.W.Context(), nodetest.Busybox, "web:1") },
		"a restart": func(h *nodetest.Host) { h.Twin.Restart() },
		"a hang":    func(h *nodetest.Host) { h.Twin.Hang() },
	} {
		withListed(t, func(h *nodetest.Host, p *ledger.Placement, _ uint64) {
			h.RunBackground()
			h.StockOf()
			change(h)
			if synctest.Wait(); h.Images.SeemsProvided(p) {
				h.W.Error("it is used after", name)
			}
			h.Twin.Unhang()
		})
	}
}

func TestTheMembersOfASweepShareOneLookAtTheImageStore(t *testing.T) {
	withListed(t, func(h *nodetest.Host, p *ledger.Placement, _ uint64) {
		member := *p
		member.Job = &ledger.Job{Name: "lr", Index: 2}
		count := func() int {
			h.Twin.TakeTally()
			for range 3 {
				if !h.Images.SeemsProvided(&member) {
					h.W.Fatal("the list is not used")
				}
			}
			return h.Twin.TakeTally()["GET /images/{ref...}"].Calls
		}
		atOnce := count()
		time.Sleep(time.Second)
		if later := count(); atOnce != 0 || later != 1 {
			h.W.Errorf("the store is asked %d times right after its answer, and %d times later", atOnce, later)
		}
	})
}
