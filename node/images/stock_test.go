package images_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/images"
	"ddocker/node/nodetest"
)

// maxCommand is the largest size of a command in the log, in bytes.
const maxCommand = 1 << 20

func TestNamesOfManyImagesArePublishedInPartsThatTheLogTakes(t *testing.T) {
	var imgs []ledger.Image
	for i := range 600 {
		image := ledger.Image{Name: fmt.Sprintf("web:%d", i), ID: "sha256:" + hex64}
		for range i % 127 {
			image.Layers = append(image.Layers, ledger.Layer{Chain: "sha256:" + hex64, Size: 1 << 40})
		}
		imgs = append(imgs, image)
	}
	list := images.SplitForMerge(imgs)
	if n := len(slices.Concat(list...)); n != len(imgs) || len(list) > 20 {
		t.Errorf("%d images in %d parts", n, len(list))
	}
	for _, part := range list {
		data, err := ledger.Encode(ledger.Command{Merge: &ledger.Merge{Node: "id-n1", Images: part}})
		if err != nil || len(data) > maxCommand || len(part) > ledger.MaxMerge {
			t.Errorf("%d images in %d bytes, %v", len(part), len(data), err)
		}
	}
	if images.SplitForMerge(nil) != nil {
		t.Error("nothing has parts")
	}
}

func TestThousandsOfImagesAreReportedInPartsThatTheLogTakes(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		observed := func() ledger.Observe {
			return ledger.See(w.Log.Replica(), func(l *ledger.Ledger) ledger.Observe { return l.Node(h.ID).Observed })
		}
		old := observed().Images[0]
		var all []ledger.Holding
		for i := range 5000 {
			all = append(all, ledger.Holding{ID: fmt.Sprintf("sha256:%064d", i), Names: []string{"a@sha256:" + hex64, "b@sha256:" + hex64}})
		}
		all = append(all, old)

		commands := 0
		h.Replica.Before(func(c ledger.Command) {
			if data, err := ledger.Encode(c); err != nil || len(data) > maxCommand {
				t.Errorf("a command has %d bytes, %v", len(data), err)
			}
			if ledger.FindHolding(observed().Images, old.ID) == nil {
				t.Error("a part has dropped an image")
			}
			commands++
			if commands == 3 { // outdates the last part
				w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "web:1", ID: old.ID, Node: h.ID}}})
			}
		})

		err := h.Images.AmendObservation(w.Context(), func(o *ledger.Observe) { o.Images = all })
		if got := len(observed().Images); err != nil || got != len(all) || commands != 4 {
			t.Errorf("%d images after %d commands, %v", got, commands, err)
		}
	})
}

func TestImagesAreLookedIntoWithNamingFreeAndNotAgainSoonAfterThatFailed(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Blind, h.Slow = true, time.Minute
		h.Crash()
		done := make(chan struct{})
		go func() {
			defer close(done)
			h.Images.Refresh(w.Context())
		}()
		time.Sleep(time.Second)
		began := time.Now()
		if err := h.Images.Naming.Acquire(w.Context()); err != nil || time.Since(began) > 0 || h.Looks.Load() != 1 {
			t.Errorf("%v, after %v, %d looks", err, time.Since(began), h.Looks.Load())
		}
		h.Images.Naming.Release()
		<-done
		h.Images.Refresh(w.Context())
		if n := h.Looks.Load(); n != 1 {
			t.Errorf("%d looks", n)
		}
		time.Sleep(images.LookAgain)
		h.Images.Refresh(w.Context())
		if n := h.Looks.Load(); n != 2 {
			t.Errorf("%d looks after a while", n)
		}
	})
}
