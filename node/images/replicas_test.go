package images_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/image"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestImagesAreCopiedUntilEnoughHostsHaveThem(t *testing.T) {
	nodetest.InWorld(t, 4, func(w *nodetest.World) {
		for _, h := range w.Hosts {
			h.Run()
		}
		id := w.Hosts[2].Publish("web:1", "code")
		w.Within(30*time.Second, "a second host has it", func() bool { return len(w.Holders(id)) == 2 })
		time.Sleep(5 * time.Minute)
		if on := w.Holders(id); len(on) != 2 {
			t.Errorf("it is on %q", on)
		}
		for _, h := range w.Hosts {
			if len(h.Mover.Copies()) > 0 {
				h.WantTag("web:1", id)
			}
		}
	})
}

func TestCopyOfADeadHostIsReplaced(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		w.Hosts[1].Publish("web:1", "code")
		w.Down["id-n2"] = true
		w.Hosts[0].Run()
		time.Sleep(10*time.Minute - time.Second)
		nodetest.WantList(t, "holders while n2 may be rebooting", w.Holders(id), "n1", "n2")
		w.Within(30*time.Second, "another host has it", func() bool { return len(w.Holders(id)) == 3 })
	})
}

func TestHostThatCannotTakeACopyIsPassedOver(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Hosts[1].Disk.Set(1, 1<<40)
		id := w.Hosts[0].Publish("web:1", "code")
		w.Hosts[0].Run()
		w.Within(30*time.Second, "another host has it", func() bool { return len(w.Holders(id)) == 2 })
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n3")
	})
}

func TestFullDiskLosesCopiesButNeverTheLastReplicas(t *testing.T) {
	nodetest.InWorld(t, 4, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		for _, h := range w.Hosts[1:] {
			h.BringImage(id, "web:1")
		}
		w.Hosts[3].Fill()
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2", "n3")
		if len(w.Hosts[3].Tags()) != 1 || len(w.Hosts[3].Mover.Copies()) > 0 {
			t.Errorf("n4 has %v", w.Hosts[3].Tags())
		}
		w.Hosts[0].Fill() // it made the image itself
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2", "n3")
		w.Down["id-n1"] = true
		w.Hosts[2].Replica.Before(func(c ledger.Command) {
			if c.Evict != nil {
				t.Error("the ledger was asked although too few hosts are alive")
			}
		})
		w.Hosts[2].Fill() // two others have it, but one of them is dead
		w.Hosts[2].Replica.Before(nil)
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2", "n3")
		w.Down["id-n1"] = false
		w.Hosts[2].Fill()
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2")
		w.Hosts[1].Fill()
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2")
	})
}

func TestCopyStaysWhereAnotherHostHasItNoMoreButDidNotTell(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		for _, h := range w.Hosts[1:] {
			h.BringImage(id, "web:1")
		}
		if _, err := w.Hosts[1].Docker.RemoveImage(w.Context(), "web:1", false); err != nil {
			t.Fatal(err)
		}
		w.Hosts[2].Fill()
		w.Hosts[2].WantTag("web:1", id)
		w.Hosts[1].BringImage(id, "web:1")
		w.Hosts[2].Fill()
		w.Hosts[2].WantTag("web:1", "")
	})
}

// The ledger may allow two hosts to remove their copies, although one of the copies must stay.
func TestEvictionThatAnotherOvertookIsGivenUp(t *testing.T) {
	nodetest.InWorld(t, 4, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		for _, h := range w.Hosts[1:] {
			h.BringImage(id, "web:1")
		}
		w.Down["id-n2"] = true
		h := w.Hosts[2]
		h.Replica.Before(func(c ledger.Command) {
			if c.Evict != nil {
				w.Propose(ledger.Command{Evict: &ledger.Evict{Node: "id-n4", ID: id}})
			}
		})
		h.Fill()
		h.WantTag("web:1", id)
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2", "n3")
	})
}

func TestCopyUsedByAContainerStays(t *testing.T) {
	nodetest.InWorld(t, 4, func(w *nodetest.World) {
		id := w.Hosts[0].Publish("web:1", "code")
		for _, h := range w.Hosts[1:] {
			h.BringImage(id, "web:1")
		}
		h := w.Hosts[3]
		p, index := h.From("web:1", "box", sched.Request{Host: "n4"})
		h.Fill()
		h.Makes(p, index)
		h.Fill()
		w.Hosts[2].Outside("mine", `{"Image":"web:1"}`) // which the ledger has not heard of
		w.Hosts[2].Fill()
		w.Hosts[2].WantTag("web:1", id)
		nodetest.WantList(t, "holders", w.Holders(id), "n1", "n2", "n3", "n4")
	})
}

func TestCopyThatWasNotUsedForLongestGoesFirst(t *testing.T) {
	nodetest.InWorld(t, 4, func(w *nodetest.World) {
		old, fresh := w.Hosts[0].Publish("old:1", "old"), w.Hosts[0].Publish("fresh:1", "fresh")
		for _, h := range w.Hosts[1:] {
			h.BringImage(old, "old:1")
			h.BringImage(fresh, "fresh:1")
		}
		h := w.Hosts[3]
		time.Sleep(time.Hour)
		h.Mover.Used(old)
		h.Disk.Set(14, 100) // one byte above the limit for images
		h.Cfg.Room.Relieve(w.Context())
		h.WantTag("old:1", old)
		h.WantTag("fresh:1", "")
	})
}

func TestUnusedImagesAreCopiedOnlyWhileThereIsPlenty(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		from, to := w.Hosts[0], w.Hosts[1]
		var asked atomic.Int32
		w.Asking = func(context.Context, string) error { asked.Add(1); return nil }
		a, b, c := from.Publish("a:1", "a"), from.Publish("b:1", "b"), from.Publish("c:1", "c")
		to.Disk.Set(10<<30, 100<<30)
		if err := to.Images.Bring(w.Context(), a, "a:1", disk.ForReplica, nil); !image.IsNoSpace(err) {
			t.Errorf("an unasked copy above the limit: %v", err)
		}
		to.Disk.Set(300<<10, 1000<<10)
		from.Run()
		time.Sleep(time.Minute)
		entries := w.Log.Len()
		time.Sleep(8 * time.Minute)
		if asked.Load() > 5 || w.Log.Len() != entries {
			t.Errorf("%d requests and %d log entries at rest", asked.Load(), w.Log.Len()-entries)
		}
		from.WantWarnings()
		nodetest.WantList(t, "uncopied", from.Replicator.ListUncopied()[disk.ForUnused], "a:1", "b:1", "c:1")
		from.Makes(from.From("b:1", "box", sched.Request{Host: "n1"}))
		w.Within(10*time.Second, "the used image is copied", func() bool { return len(w.Holders(b)) == 2 })
		nodetest.WantList(t, "holders", w.Holders(a), "n1")
		to.Disk.Set(50<<30, 100<<30)
		w.Within(3*time.Minute, "all are copied", func() bool { return len(w.Holders(a))+len(w.Holders(c)) == 4 })
	})
}

func TestHostEvictsAsSoonAsItIsFull(t *testing.T) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) {
		w.Propose(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
		spare, used := w.Hosts[0].Publish("a:1", "a"), w.Hosts[0].Publish("b:1", "b")
		for _, h := range w.Hosts[1:] {
			h.BringImage(spare, "a:1")
			h.BringImage(used, "b:1")
		}
		h := w.Hosts[2]
		h.Makes(h.From("b:1", "box", sched.Request{Host: "n3"}))
		h.Run()
		h.Disk.Set(1, 1<<40)
		w.Within(10*time.Second, "the spare copy goes", func() bool { return len(w.Holders(spare)) == 2 })
		time.Sleep(2 * time.Minute)
		entries := w.Log.Len()
		time.Sleep(3 * time.Minute)
		if more := w.Log.Len() - entries; more > 0 {
			t.Errorf("%d log entries at rest", more)
		}
	})
}
