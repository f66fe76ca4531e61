package datasets_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/node/datasets"
	"ddocker/node/nodetest"
	"ddocker/protocol"
	"ddocker/sched"
)

type lab struct {
	*nodetest.World
	n1, n2, n3 *nodetest.Host
}

func inLab(t *testing.T, play func(w lab)) {
	nodetest.InWorld(t, 3, func(w *nodetest.World) { play(lab{w, w.Hosts[0], w.Hosts[1], w.Hosts[2]}) })
}

// run starts only the hosts' work on datasets.
func (w lab) run(hosts ...*nodetest.Host) (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	for _, h := range hosts {
		running.Go(func() { h.RelieveDisks(ctx) })
		running.Go(func() { h.Datasets.Run(ctx) })
		running.Go(func() { h.Replicator.Run(ctx) })
		running.Go(func() { h.WatchSilence(ctx) })
	}
	stop = func() { cancel(); running.Wait() }
	w.Cleanup(stop)
	return stop
}

func (w lab) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func content(name string) map[string]string { return map[string]string{"a": name, "b": "good"} }

// add makes a version on n1, with copies on further hosts.
func (w lab) add(name string, also ...*nodetest.Host) *ledger.Dataset {
	w.Helper()
	d := w.n1.AddDataset(name, content(name))
	w.provide(d, also...)
	return d
}

func (w lab) provide(d *ledger.Dataset, hosts ...*nodetest.Host) {
	w.Helper()
	for _, h := range hosts {
		w.must(h.Datasets.Provide(w.Context(), d.ID, disk.ForImage))
	}
}

func (w lab) has(h *nodetest.Host, id string) bool {
	copies, err := h.Cfg.Datasets.List(w.Context())
	w.must(err)
	return slices.ContainsFunc(copies, func(c dataset.Copy) bool { return c.ID == id })
}

// after checks which hosts' copies count after a time, and that these hosts have them.
func (w lab) after(wait time.Duration, d *ledger.Dataset, want ...string) {
	w.Helper()
	time.Sleep(wait)
	var got []string
	for _, h := range w.Hosts {
		if ledger.See(w.n1.Replica, (*ledger.Ledger).DatasetRecords)[d.ID].IsOn(h.ID) {
			if got = append(got, h.Cfg.Name); !w.has(h, d.ID) {
				w.Errorf("%s lacks its copy of %s", h.Cfg.Name, d.Ref())
			}
		}
	}
	nodetest.WantList(w.T, "holders of "+d.Ref().String(), got, want...)
}

func (w lab) dir(h *nodetest.Host, d *ledger.Dataset) string {
	dir, err := h.Cfg.Datasets.Dir(w.Context(), d.ID)
	w.must(err)
	return dir
}

func (w lab) wipe(h *nodetest.Host) { w.must(os.RemoveAll(h.Disk.Root)) }

// mount makes a container with plain docker that mounts a copy.
func (w lab) mount(h *nodetest.Host, d *ledger.Dataset) string {
	link := engine.DataLink{Placement: "p1", Version: d.ID}
	dir, err := h.Cfg.Datasets.LinkDir(w.Context())
	w.must(errors.Join(err, dataset.NewLinks(h.Cfg.Datasets).Connect(w.Context(), link)))
	return h.Outside("user", `{"Image":"busybox:latest","Cmd":["sleep","600"],"HostConfig":{"Mounts":[{"Type":"bind","Source":"`+filepath.Join(dir, link.Name())+`","Target":"/data"}]}}`)
}

func TestSecondCopyStartsAtOnceOnTheBestHost(t *testing.T) {
	for name, prepare := range map[string]func(lab){
		"it has an earlier version": func(w lab) { w.add("images", w.n3) },
		"it has less data":          func(w lab) { w.add("texts", w.n2) },
		"it has a GPU": func(w lab) {
			r := ledger.See(w.n1.Replica, func(l *ledger.Ledger) ledger.Register { return l.Node(w.n3.ID).Register })
			r.Capacity.GPUs = []sched.GPU{{UUID: "GPU-a", Model: "A100"}}
			w.Propose(ledger.Command{Register: &r})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(w lab) {
				prepare(w)
				w.n3.Disk.Set(12<<30, 100<<30)
				w.run(w.Hosts...)
				w.after(200*time.Millisecond, w.add("images"), "n1", "n3")
			})
		})
	}
}

func TestCopyIsMadeAgain(t *testing.T) {
	for name, play := range map[string]func(lab, *ledger.Dataset){
		"removed": func(w lab, d *ledger.Dataset) {
			w.Propose(ledger.Command{Remove: &ledger.Remove{Node: w.n2.ID}})
			w.after(time.Second, d, "n1", "n3")
		},
		"drained": func(w lab, d *ledger.Dataset) {
			w.Propose(ledger.Command{Drain: &ledger.Drain{Node: w.n1.ID}})
			w.after(time.Second, d, "n1", "n2", "n3")
		},
		"full": func(w lab, d *ledger.Dataset) {
			w.n2.Disk.Set(0, 100<<30)
			w.Propose(ledger.Command{ReportDisk: &ledger.ReportDisk{Node: w.n2.ID, Shortage: protocol.ShortOfSpace}})
			w.after(70*time.Second, d, "n1", "n3")
		},
		"down": func(w lab, d *ledger.Dataset) {
			w.Die(w.n1.ID)
			w.after(9*time.Minute, d, "n1", "n2")
			w.after(2*time.Minute, d, "n1", "n2", "n3")
		},
		"wiped, and without room": func(w lab, d *ledger.Dataset) {
			w.wipe(w.n2)
			w.n2.Disk.Set(0, 100<<30)
			w.after(70*time.Second, d, "n1", "n3")
			if f := w.n2.Datasets.Fetches(); len(f) != 1 || !f[0].NoSpace {
				w.Errorf("n2 shows %+v", f)
			}
		},
		"damaged": func(w lab, d *ledger.Dataset) {
			file := filepath.Join(w.dir(w.n2, d), "a")
			w.must(os.Remove(file))
			if err := w.n2.Datasets.Check(w.Context(), d.ID); !errors.Is(err, dataset.ErrDamaged) {
				w.Fatal(err)
			}
			w.after(time.Second, d, "n1", "n2")
			_, err := os.Stat(file)
			w.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(w lab) {
				d := w.add("images")
				w.run(w.Hosts...)
				w.after(65*time.Second, d, "n1", "n2")
				play(w, d)
			})
		})
	}
}

func TestDamageIsRepairedWhenTheAgentStarts(t *testing.T) {
	inLab(t, func(w lab) {
		d := w.add("images", w.n2)
		file := filepath.Join(w.dir(w.n2, d), "a")
		w.must(os.Remove(file))
		w.run(w.n2)
		w.after(time.Second, d, "n1", "n2")
		_, err := os.Stat(file)
		w.must(err)
	})
}

func TestCopyCountsAgainWhenItsDiskReturns(t *testing.T) {
	inLab(t, func(w lab) {
		d := w.add("images")
		w.Die(w.n3.ID)
		aside := filepath.Join(w.TempDir(), "aside")
		w.must(os.Rename(w.n1.Disk.Root, aside))
		w.run(w.n1)
		w.after(time.Second, d)
		w.wipe(w.n1)
		w.must(os.Rename(aside, w.n1.Disk.Root))
		w.after(70*time.Second, d, "n1", "n2")
	})
}

func TestDamagedLastCopyStaysUntilItsVersionIsRemoved(t *testing.T) {
	inLab(t, func(w lab) {
		d := w.add("images")
		file := filepath.Join(w.dir(w.n1, d), "a")
		w.must(os.Remove(file))
		w.must(os.WriteFile(file, []byte("IMAGES"), 0o644))
		time.Sleep(8 * 24 * time.Hour)
		w.Die(w.n2.ID)
		w.Die(w.n3.ID)
		w.n1.Disk.Set(0, 100<<30)
		w.run(w.n1)
		w.after(62*time.Minute, d)
		err := w.n1.Datasets.Provide(w.Context(), d.ID, disk.ForImage)
		if err == nil || !strings.Contains(err.Error(), "damaged on host n1") || !w.has(w.n1, d.ID) {
			t.Fatalf("%v; the copy stays: %t", err, w.has(w.n1, d.ID))
		}
		w.Propose(ledger.Command{RemoveDataset: &ledger.RemoveDataset{IDs: []string{d.ID}}})
		w.Within(time.Second, "the copy is deleted", func() bool { return !w.has(w.n1, d.ID) })
	})
}

func TestRemovedVersionIsDeletedButNotUnderARunningContainer(t *testing.T) {
	inLab(t, func(w lab) {
		d := w.add("images", w.n2, w.n3)
		container := w.mount(w.n2, d)
		w.n2.Start(container)
		w.run(w.n1, w.n2)
		w.Propose(ledger.Command{RemoveDataset: &ledger.RemoveDataset{IDs: []string{d.ID}}})
		w.after(time.Second, d, "n2", "n3")
		w.must(nodetest.Post(w.Context(), w.n2.Docker, "/containers/"+container+"/kill"))
		w.run(w.n3)
		w.after(time.Minute, d)
		if w.has(w.n1, d.ID) || w.has(w.n2, d.ID) || w.has(w.n3, d.ID) {
			t.Error("a copy is left")
		}
	})
}

func TestUnknownCopyStaysUnlessItIsADuplicate(t *testing.T) {
	inLab(t, func(w lab) {
		for _, name := range []string{"lost", "repeated"} {
			draft := w.n1.DraftDataset(name, content(name))
			_, err := draft.Commit(w.Context(), name)
			w.must(err)
			draft.Close()
		}
		w.add("repeated")
		w.run(w.n1)
		if time.Sleep(61 * time.Minute); !w.has(w.n1, "lost") || w.has(w.n1, "repeated") {
			t.Fatal("only the copy whose files a known version has should be deleted")
		}
		nodetest.WantList(t, "unknown", w.n1.Datasets.ListUnknown(w.Context()), "lost (8B) in "+w.dir(w.n1, &ledger.Dataset{ID: "lost"}))
	})
}

func TestPublishOutlastsAnElectionAndLeavesNothingIfRefused(t *testing.T) {
	inLab(t, func(w lab) {
		w.n1.Replica.Cut(true)
		time.AfterFunc(20*time.Second, func() { w.n1.Replica.Cut(false) })
		w.after(0, w.add("images"), "n1")
		draft := w.n2.DraftDataset("images", content("other"))
		defer draft.Close()
		_, err := w.n2.Datasets.Publish(w.Context(), draft, ledger.AddDataset{ID: "refused", Name: "images", Owner: "bob"})
		if nodetest.WantRefusal(t, err, ledger.Conflict, "another user"); w.has(w.n2, "refused") {
			t.Error("the copy is left")
		}
	})
}

func TestFetchEvictsTheOldestSpareCopyOnlyIfThatHelps(t *testing.T) {
	inLab(t, func(w lab) {
		const unit = 256 << 10
		add := func(name string, units int, also ...*nodetest.Host) *ledger.Dataset {
			time.Sleep(time.Second)
			d := w.n1.AddDataset(name, map[string]string{"a": strings.Repeat(name[:1], units*unit)})
			w.provide(d, also...)
			return d
		}
		second, old, recent := add("second", 1, w.n3), add("old", 1, w.n2, w.n3), add("recent", 1, w.n2, w.n3)
		oldDir := w.dir(w.n3, old)
		w.n3.Disk.Before = func() {
			free := int64(5<<30 + unit/2)
			if _, err := os.Stat(oldDir); err != nil {
				free += unit
			}
			w.n3.Disk.Set(free, 100<<30)
		}
		if err := w.n3.Datasets.Provide(w.Context(), add("huge", 3).ID, disk.ForImage); !errors.Is(err, dataset.ErrNoSpace) {
			t.Fatal(err)
		}
		w.after(0, old, "n1", "n2", "n3")
		add("needed", 1, w.n3)
		w.after(0, second, "n1", "n3")
		w.after(0, old, "n1", "n2")
		w.after(0, recent, "n1", "n2", "n3")
	})
}

func TestShortDiskEvictsOnlyWhatOthersConfirm(t *testing.T) {
	inLab(t, func(w lab) {
		scarce := w.add("scarce", w.n2, w.n3)
		w.wipe(w.n2)
		spare := w.add("spare", w.n2, w.n3)
		w.n3.Disk.Set(6<<30, 100<<30)
		w.must(w.n3.Cfg.Disks.Locate(w.Context()))
		w.run(w.n3)
		w.after(5*time.Second, spare, "n1", "n2", "n3") // its container may be about to start
		w.after(time.Minute, spare, "n1", "n2")
		w.after(0, scarce, "n1", "n3")
	})
}

// deleteSpare returns the hosts that keep a version when all are dismantled.
func (w lab) deleteSpare(d *ledger.Dataset) (holders []string) {
	for _, h := range w.Hosts {
		said, err := datasets.DeleteSpare(w.Context(), h.Cfg.Datasets, h.Docker, h.Cfg.DatasetsFile)
		if w.must(err); w.has(h, d.ID) {
			if holders = append(holders, h.Cfg.Name); !strings.Contains(said, w.dir(h, d)) {
				w.Errorf("%s says %q", h.Cfg.Name, said)
			}
		}
	}
	return holders
}

func TestDismantleKeepsTwoCopiesAndMountedOnes(t *testing.T) {
	inLab(t, func(w lab) {
		spare, mounted := w.add("spare", w.n2, w.n3), w.add("mounted", w.n2, w.n3)
		w.mount(w.n3, mounted)
		work := func() { defer w.run(w.Hosts...)(); time.Sleep(time.Second) }
		work()
		time.Sleep(2 * time.Hour)
		nodetest.WantList(t, "long after the agents' end", w.deleteSpare(spare), "n1", "n2", "n3")
		work()
		nodetest.WantList(t, "spare", w.deleteSpare(spare), "n1", "n2")
		nodetest.WantList(t, "mounted", w.deleteSpare(mounted), "n1", "n2", "n3")
	})
}

func TestLeaveNeverDeletesTheLastCopy(t *testing.T) {
	inLab(t, func(w lab) {
		d := w.add("images", w.n2)
		w.wipe(w.n2)
		nodetest.WantRefusal(t, w.n1.Datasets.PrepareLeave(w.Context(), false), ledger.Conflict, "images@1")
		w.provide(d, w.n2)
		for _, h := range w.Hosts[:2] {
			w.must(h.Datasets.PrepareLeave(w.Context(), true))
		}
		for _, h := range w.Hosts[:2] {
			w.Propose(ledger.Command{Drain: &ledger.Drain{Node: h.ID, By: "root" + ledger.LeaveSuffix}})
			h.Datasets.NoteLeft()
		}
		nodetest.WantList(t, "holders", w.deleteSpare(d), "n2")
	})
}
