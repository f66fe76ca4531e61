package images_test

import (
	"fmt"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/images"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestCodeIsRemovedAfterAWeekWithoutContainers(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		const unused, used, other = "code.ddocker/bob:0000000000000001", "code.ddocker/bob:0000000000000002", "code.ddocker/bob:latest"
		h := w.Hosts[0]
		h.Publish(unused, "a")
		usedID, otherID := h.Publish(used, "b"), h.Publish(other, "c")
		var cache images.CodeCache
		now := time.Now()
		pass := func(d time.Duration, left ...string) {
			t.Helper()
			now = now.Add(d)
			if err := h.Images.ExpireCode(w.Context(), &cache, now); err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, name := range []string{unused, used} {
				if w.Named(name) != "" {
					names = append(names, name)
				}
			}
			nodetest.WantList(t, "images", names, left...)
		}
		pass(0, unused, used)
		w.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "p", Name: "job", Image: used, ImageID: usedID, Request: sched.Request{}, Candidates: []string{h.ID}}})
		pass(images.CodeLife-time.Minute, unused, used)
		w.Propose(ledger.Command{Release: &ledger.Release{Placement: "p"}})
		pass(time.Minute, used)
		h.Look()
		h.WantTag(unused, "")
		pass(images.CodeLife-time.Minute, used)
		pass(time.Minute)
		h.Look()
		h.WantTag(other, otherID)
	})
}

func TestCodeGoesWithItsLastContainer(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		w.Propose(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
		h := w.Hosts[0]
		name := func(i int) string { return fmt.Sprintf("code.ddocker/bob:%016d", i) }
		var containers []string
		for i := range 7 {
			time.Sleep(time.Second)
			h.Publish(name(i), name(i))
			if i > 0 { // the first submit has not created its container yet
				p, index := h.From(name(i), fmt.Sprint("job", i), sched.Request{Host: "n1"})
				h.Makes(p, index)
				containers = append(containers, w.Placement(p.ID).Container)
			}
		}
		want := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			for _, h := range w.Hosts {
				got, tags := "", h.Tags()
				for i := range 7 {
					if tags[name(i)] != "" {
						got += fmt.Sprint(i)
					}
				}
				if got != want {
					t.Fatalf("%s has the code %q, want %q", h.ID, got, want)
				}
			}
		}
		h.Run()
		w.Hosts[1].Run()
		want(time.Minute, "0123456")
		for _, id := range containers[1:] {
			if err := h.Docker.Remove(w.Context(), id, true, false); err != nil {
				t.Fatal(err)
			}
		}
		want(8*time.Second, "013456")

		planned := ledger.See(h.Replica, func(l *ledger.Ledger) *ledger.Image { return l.Image(name(3)) })
		w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: planned.Name, ID: planned.ID}, Renew: true}})
		_, _, err := h.Replica.Propose(w.Context(), ledger.Command{Unname: &ledger.Unname{Name: planned.Name, ID: planned.ID, Created: planned.Created}})
		nodetest.WantRefusal(t, err, ledger.Unknown, "No such image")
		w.Hosts[1].Disk.Set(1, 1<<40)
		want(10*time.Second, "013")
		want(images.SubmitPatience+time.Minute, "1")
	})
}

func TestCachedCodeGoesWithALargeBase(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		const base, code = "packages.ddocker/bob:1", "code.ddocker/bob:0000000000000001"
		h, layers := w.Hosts[0], []ledger.Layer{{Chain: "packages", Size: 189e6}, {Chain: "code", Size: 1000}}
		for i, name := range []string{base, code} {
			w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: name, ID: "sha256:" + name, Node: h.ID, Layers: layers[:i+1]}}})
		}

		var cache images.CodeCache
		now := time.Now()
		isCachedAfter := func(d time.Duration) bool {
			now = now.Add(d)
			if err := h.Images.ExpireCode(w.Context(), &cache, now); err != nil {
				t.Fatal(err)
			}
			return w.Named(code) != ""
		}
		if !isCachedAfter(0) || !isCachedAfter(2*images.SubmitPatience) {
			t.Fatal("the code is not cached")
		}
		w.Propose(ledger.Command{Unname: &ledger.Unname{Name: base, ID: "sha256:" + base}})
		if isCachedAfter(time.Second) {
			t.Error("the code still keeps the layers of its base")
		}
	})
}

func TestABacklogOfCodeWaitsForTheEngine(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		for i := range 10 {
			h.Publish(fmt.Sprintf("code.ddocker/bob:%016d", i), fmt.Sprint(i))
		}

		var cache images.CodeCache
		now := time.Now()
		wantPending := func(after time.Duration, want int) {
			t.Helper()
			now = now.Add(after)
			err := h.Images.ExpireCode(w.Context(), &cache, now)
			if got := ledger.See(h.Replica, func(l *ledger.Ledger) int { return len(l.Removals(h.ID)) }); got != want || err != nil {
				t.Fatalf("the engine has %d removals before it, want %d: %v", got, want, err)
			}
		}
		wantPending(0, 0)
		wantPending(images.CodeLife, 4)
		wantPending(time.Second, 4)
		h.Look()
		wantPending(time.Second, 4)
		wantPending(time.Minute, 6) // removals that are stuck do not stop the others for good
	})
}
